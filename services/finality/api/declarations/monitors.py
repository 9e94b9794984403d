"""The declarations of the operations that create, show and edit the monitor of a series."""

from typing import Annotated

import msgspec

from finality.api.declarations.operation import Wait, documented, operation
from finality.formats.if_version import IfVersion
from finality.formats.moment import Moment

MAX_LENGTHS = {"cron": 4_000, "zone": 64, "deadline": 32, "grace": 32, "run_time": 32, "split_by": 512}
MAX_LENGTHS |= {"every": 32, "after_within": 32}
MAX_UPSTREAM = 8
MAX_METRICS = 64
_Name = Annotated[str, documented(minLength=1, maxLength=512)]
_Cron = Annotated[str, documented(maxLength=MAX_LENGTHS["cron"])]
_Zone = Annotated[str, documented(maxLength=MAX_LENGTHS["zone"])]
_Duration = Annotated[str, documented(maxLength=MAX_LENGTHS["deadline"])]
_SplitBy = Annotated[str, documented(maxLength=MAX_LENGTHS["split_by"])]
_After = Annotated[list[str], documented(maxItems=MAX_UPSTREAM)]
_Metrics = Annotated[dict[str, str], documented(maxProperties=MAX_METRICS)]


class PastMiss(msgspec.Struct, kw_only=True):
    """A past run or an empty slot that the contract would have reported.

    `what` is the reason in words. It consists of `member`, which has the run's `splitBy` labels, and of the two
    `wordings` `what` and `detail`, each a list of texts and times.
    """

    time: str
    what: str
    member: str = ""
    state: str = ""
    wordings: dict[str, list[str | Moment]] = {}


class OfferedSplit(msgspec.Struct, kw_only=True):
    """A label, such as host, whose values each run in every slot. finding: a sentence that names them."""

    label: str
    finding: str


class Terms(msgspec.Struct, kw_only=True):
    """An applied contract in sentences. text: its YAML without default values.

    notices: every term except the owner, description, runbook and severity. blind_spots: what it cannot notice.
    is_editable: it selects exactly the given series, so a monitor can change it.
    """

    version: str
    text: str
    notices: list[str]
    blind_spots: list[str]
    schedule: str
    is_editable: bool
    offered_split: OfferedSplit | None


class Monitor(msgspec.Struct, kw_only=True):
    """A contract for one series, with the destinations of its alerts. text: the contract's YAML.

    cron, every: at most one is set. schedule: any form of schedule, in words. notices: sentences on every term.
    blind_spots: on what it cannot notice, and what to add. audience: on who is notified. history: on what it would
    have reported in the last 30 days. misses: the newest five of those. remarks: further advice. offered_run_time,
    offered_metrics, offered_split: what past runs suggest in addition. changes: what an update changes.
    interval: that of `every` or `successEvery`. after: the tenant's upstream series. after_within: how old their runs
    may be, if that is the same for all. current_version: that of the applied contract together with the destinations,
    for `if_version`.
    """

    tenant: str
    series: str
    contract: str
    version: str
    text: str
    cron: str
    every: str
    zone: str
    deadline: str
    next_run: str
    has_run: bool
    notices: list[str]
    blind_spots: list[str]
    history: str
    misses: list[PastMiss]
    remarks: list[str]
    notify: list[str]
    audience: str
    allowed_channels: list[str]
    allowed_domains: list[str]
    is_applied: bool = False
    schedule: str = ""
    grace: str = ""
    run_time: str = ""
    metrics: dict[str, str] = {}
    split_by: list[str] = []
    offered_run_time: str = ""
    offered_metrics: dict[str, str] = {}
    offered_split: OfferedSplit | None = None
    changes: list[str] = []
    warnings: list[str] = []
    interval: str = ""
    after: list[str] = []
    after_within: str = ""
    current_version: str = ""


@operation("/monitors/terms", "reader")
def show_terms(tenant: str, contract: _Name, series: Annotated[str, documented(maxLength=512)] = "") -> Terms:
    """Describes an applied contract. With a series, it also considers how that series runs."""


@operation("/monitors/propose", "reader", is_heavy=True)
def propose_monitor(
    tenant: str,
    name: _Name,
    *,
    cron: _Cron = "",
    zone: _Zone = "",
    deadline: _Duration = "",
    notify: list[str] | None = None,
    grace: _Duration = "",
    run_time: _Duration = "",
    metrics: _Metrics | None = None,
    split_by: _SplitBy = "",
    update: bool = False,
    every: _Duration = "",
    after: _After | None = None,
    after_within: _Duration = "",
) -> Monitor:
    """Proposes a contract and destinations for a series. Omitted values are derived, and nothing changes.

    With update, it proposes a change to the series' own contract: omitted values are kept, and notify replaces the
    destinations. The value none removes the schedule, the deadline, the run time, a metric's bound or the split.

    every is an interval in place of cron. after lists all upstream series, each of which must have succeeded at most
    after_within before a run starts, by default 1d.
    """


@operation("/monitors/apply", "operator", is_heavy=True)
def apply_monitor(
    tenant: str,
    name: _Name,
    *,
    cron: _Cron = "",
    zone: _Zone = "",
    deadline: _Duration = "",
    notify: list[str] | None = None,
    version: str = "",
    wait: Wait = 30,
    grace: _Duration = "",
    run_time: _Duration = "",
    metrics: _Metrics | None = None,
    split_by: _SplitBy = "",
    update: bool = False,
    every: _Duration = "",
    after: _After | None = None,
    after_within: _Duration = "",
    if_version: IfVersion = None,
) -> Monitor:
    """Applies the proposed contract and destinations. With a version, only that contract is applied."""

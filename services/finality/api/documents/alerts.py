"""The API's documents about job alerts and silences."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from finality.formats.if_version import IfVersion
from finality.formats.moment import Moment


class AlertedJob(msgspec.Struct, kw_only=True):
    """One of the worst failing jobs of a job alert.

    `owed` and `got` have the expected and actual values of the job's first unmet requirements, and `lacks` is the total
    number of unmet requirements. `text` gives further detail, such as a probe's response. `error` is the line of
    `message` that describes the failure, and `miss` describes the value that missed its requirement.

    The texts have their times in UTC. `wordings` has each text with a time as a list of texts and times, by the name of
    its field. `what_earlier` is `what` in the past tense, if that differs.
    """

    job: str
    owed: dict[str, str]
    got: dict[str, str]
    lacks: int
    since: str
    attempts: int | None
    proof: str = ""
    text: str = ""
    name: str = ""
    series: str = ""
    message: str = ""
    url: str = ""
    what: str = ""
    error: str = ""
    state: str = ""
    miss: str = ""
    host: str = ""
    instance: str = ""
    what_earlier: str = ""
    wordings: dict[str, list[str | Moment]] = {}


class UncheckedRun(msgspec.Struct, order=True):
    """A run that was scheduled for the time `slot`, and whose report may have been lost."""

    slot: str
    series: str


class Acknowledged(msgspec.Struct, kw_only=True):
    """Who acknowledged an alert, and when."""

    owner: str
    at: str
    comment: str


class AcknowledgementAsked(msgspec.Struct, forbid_unknown_fields=True):
    """A request to acknowledge or close an alert."""

    comment: Annotated[str, msgspec.Meta(max_length=200)] = ""
    if_version: IfVersion = None


class SilenceAsked(msgspec.Struct, forbid_unknown_fields=True, kw_only=True):
    """A request for a silence that starts now. Give an alert's ID, a contract, a series, its owner or labels."""

    tenant: Annotated[str, msgspec.Meta(min_length=1, max_length=200)]
    reason: Annotated[str, msgspec.Meta(min_length=1, max_length=200)]
    minutes: Annotated[int, msgspec.Meta(ge=1, le=30 * 24 * 60)]
    contract: Annotated[str, msgspec.Meta(max_length=200)] = ""
    series: Annotated[str, msgspec.Meta(max_length=256)] = ""
    alert: Annotated[str, msgspec.Meta(max_length=200)] = ""
    series_owner: Annotated[str, msgspec.Meta(max_length=100)] = ""
    labels: dict[str, str] = {}


class JobAlert(msgspec.Struct, kw_only=True):
    """A job alert. It covers one problem of a contract or a series, or one incident (docs/monitor/ALERTS.md).

    - `jobs`: the number of its jobs.
    - `silence`: the ID of the silence that covers it now, or "".
    - `series`: set if the alert is grouped by series.
    - `summary`: whether it represents many series that failed together.
    - `root`: the run that caused its misses.
    - `affected`: the first 50 of its failing series.
    - `merged_into`: the ID of the alert that is sent in its place.
    - `owner`, `description`, `runbook`: those of its first series.
    - `labels`: those that all of its runs have.
    - `recovered`: when its jobs recovered, if it stays open to prevent flapping or for a related series.
    - `closes`: when it will then close, unless a job fails again. It is omitted while that series is failing.
    - `ended`, `why`: when and why it ended, if it has.
    - `dismissal`: the operator, excuse, pause, retirement or removal that closed it.
    - `failed_for`: if it has ended with a recovery, how long its jobs had been failing, worded as in notifications.
    - `is_root_ok`: the root has recovered, but a run that followed from it has not.
    - `unchecked_runs`: up to 500 of the runs that an outage left not judged, if the alert was requested by its ID.
    - `version`: it changes with the acknowledgement, and when the alert reopens or gains another series' problem.
    """

    id: str
    cause: str
    tenant: str
    contract: str
    jobs: int
    opened: str
    silence: str
    worst: list[AlertedJob]
    series: str = ""
    summary: bool = False
    acknowledged: Acknowledged | None = None
    title: str = ""
    root: AlertedJob | None = None
    error: str = ""
    affected: list[str] = []
    affected_count: int = 0
    notified: list[str] = []
    closable: bool = False
    merged_into: str = ""
    owner: str = ""
    description: str = ""
    runbook: str = ""
    severity: str = ""
    labels: dict[str, str] = {}
    recovered: str = ""
    closes: str = ""
    ended: str = ""
    why: Literal["", "recovered", "aged", "closed"] = ""
    dismissal: str = ""
    failed_for: str = ""
    is_root_ok: bool = False
    unchecked_runs: list[UncheckedRun] = []
    version: str = ""


class SilenceRow(msgspec.Struct, kw_only=True):
    """A current or future silence.

    `tenant` and `contract` are patterns. `every`, `zone` and `lasts` give the schedule and duration of a recurring
    silence, and are otherwise "". `series` is the only series that it covers, or "" for all. `advice` recommends a
    repeating pause if the silence covers scheduled runs.
    """

    id: str
    tenant: str
    contract: str
    reason: str
    owner: str
    every: str
    zone: str
    begins: str
    ends: str
    lasts: str
    is_on: bool
    series: str = ""
    alert: str = ""
    series_owner: str = ""
    labels: dict[str, str] = {}
    advice: str = ""

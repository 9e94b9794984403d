"""The documents of objectives and reports, as the API and `finality report --json` return them."""

from __future__ import annotations

from typing import Literal

import msgspec

__all__ = [
    "AmendedRun",
    "Burn",
    "Compliance",
    "ComplianceDay",
    "ComplianceReport",
    "ExcusedRun",
    "LogPosition",
    "NotifiedMisses",
    "ObjectivePeriod",
    "ObjectiveStatus",
    "ReportScope",
    "ReportedPause",
    "RunCounts",
    "UncoveredRuns",
    "UnjudgedSlot",
    "Verdict",
]

Verdict = Literal["met", "missed", "incomplete", "no runs", "no objective"]


class Burn(msgspec.Struct, kw_only=True):
    """How fast a recent window uses the error budget. A `rate` of 1 would use exactly all of it; null if no run ended.
    firing: the window raises the alert."""

    window: str
    met: int
    missed: int
    rate: float | None
    threshold: float
    firing: bool


class ObjectiveStatus(msgspec.Struct, kw_only=True):
    """An objective over its rolling window. target, attained: in percent; `attained` is null if no run counts.

    budget: the number of these runs that may miss. remaining: the unused share of it, which is negative once the
    objective is missed. expected: the runs that the schedule has in a whole window. The budget is sized for at least
    that many.
    """

    tenant: str
    contract: str
    target: float
    over: str
    met: int
    missed: int
    attained: float | None
    budget: float
    remaining: float | None
    burns: list[Burn]
    expected: int | None = None


class ComplianceDay(msgspec.Struct, kw_only=True):
    """The runs that count on one day in UTC."""

    day: str
    met: int
    missed: int


class RunCounts(msgspec.Struct, kw_only=True, frozen=True):
    """Each run of a contract is in exactly one of these categories."""

    met: int = 0
    repaired: int = 0
    missed: int = 0
    excused: int = 0
    cancelled: int = 0
    open: int = 0
    not_judged: int = 0

    @property
    def total(self) -> int:
        """The number of all runs."""
        return sum(msgspec.structs.astuple(self))


class ObjectivePeriod(msgspec.Struct, kw_only=True):
    """A part of the period with the objective that was in force, or with null if there was none."""

    since: str
    until: str
    target: float | None
    met: int
    missed: int


class AmendedRun(msgspec.Struct, kw_only=True):
    """An amendment, with the outcomes before and after it. `sender` and `arrived` are "" if it does not record them."""

    job: str
    partition: int
    index: int
    before: str
    after: str
    attempts: int
    certified: str
    sender: str = ""
    arrived: str = ""


class ExcusedRun(msgspec.Struct, kw_only=True):
    """Who excused a miss, when and why."""

    job: str
    by: str
    at: str
    reason: str


class ReportedPause(msgspec.Struct, kw_only=True):
    """A time in which a series was paused or retired. `until` is "" while a retirement lasts."""

    series: str
    kind: str
    since: str
    until: str
    by: str
    reason: str


class UnjudgedSlot(msgspec.Struct, kw_only=True):
    """An empty slot that fell into an outage or has not been checked, and the number of runs that it lacks."""

    slot: str
    runs: int


class NotifiedMisses(msgspec.Struct, kw_only=True, frozen=True):
    """`misses` includes those that were repaired later. `unknown` ones have no receipt, or it has expired.

    `not_notified` counts the others by reason. The times are from a miss until the first receiver heard of it.
    """

    misses: int = 0
    notified: int = 0
    unknown: int = 0
    not_notified: dict[str, int] = {}
    median_s: float | None = None
    p95_s: float | None = None
    longest_s: float | None = None


class Compliance(msgspec.Struct, kw_only=True):
    """One contract in a period. `version` is applied now, or "" after a removal. `target` is its last objective then.

    `met` includes the repaired runs, and `missed` the excused ones; `runs` has them apart. `outcomes` and
    `first_outcomes` count the runs that have ended or are open beyond a time limit (OPEN). `undecided` runs can make
    the verdict incomplete. `expected` is the number of scheduled runs. `amended` counts the amendments, of which
    `amendments` lists up to 1,000.
    """

    tenant: str
    contract: str
    version: str
    target: float | None
    outcomes: dict[str, int]
    met: int
    missed: int
    attained: float | None
    budget: float | None
    remaining: float | None
    verdict: Verdict
    days: list[ComplianceDay]
    runs: RunCounts = RunCounts()
    first_outcomes: dict[str, int] = {}
    undecided: int = 0
    expected: int | None = None
    objectives: list[ObjectivePeriod] = []
    amended: int = 0
    amendments: list[AmendedRun] = []
    excuses: list[ExcusedRun] = []
    pauses: list[ReportedPause] = []
    unjudged_slots: list[UnjudgedSlot] = []
    notifications: NotifiedMisses = msgspec.field(default_factory=NotifiedMisses)


class UncoveredRuns(msgspec.Struct, kw_only=True):
    """The runs of a tenant that no contract selected."""

    tenant: str
    runs: int
    outcomes: dict[str, int]


class LogPosition(msgspec.Struct, kw_only=True):
    """The last entry of a partition that the report covers, and its chain hash."""

    partition: int
    index: int
    chain: str


class ReportScope(msgspec.Struct, kw_only=True, frozen=True):
    """What a report covers. Null stands for all tenants, and "" for all contracts."""

    tenants: list[str] | None = None
    contract: str = ""

    def covers(self, tenant: str, contract: str) -> bool:
        """Whether a contract belongs in the report."""
        return (self.tenants is None or tenant in self.tenants) and self.contract in ("", contract)


class ComplianceReport(msgspec.Struct, kw_only=True):
    """The runs whose slot or first ending is from `since` until before `until`.

    `history_since` is when the oldest job in the index was certified, or "" if it has none. `complete_since` is the
    time before which retention has removed runs, or "". `is_unknown` says that no contract with the requested name or
    tenant exists or counts in the period. `last_command` has the epoch and number of the last change of a contract.
    `checksum` reveals edits of the file, but is not a signature.
    """

    site: str
    since: str
    until: str
    history_since: str
    contracts: list[Compliance]
    without_contract: list[UncoveredRuns] = []
    scope: ReportScope = ReportScope()
    is_unknown: bool = False
    made: str = ""
    complete_since: str = ""
    positions: list[LogPosition] = []
    last_command: tuple[int, int] = (1, 0)
    checksum: str = ""

"""The documents of objectives and reports, as the API and `finality report --json` return them."""

from __future__ import annotations

from typing import Literal

import msgspec

Verdict = Literal["met", "missed", "incomplete", "no runs", "no objective"]


class Burn(msgspec.Struct, kw_only=True):
    """The rate at which an objective's error budget was used in a recent window.

    A `rate` of 1 would use exactly the whole budget. It is null if no run ended in the window. `firing` is true if this
    window triggers the alert.
    """

    window: str
    met: int
    missed: int
    rate: float | None
    threshold: float
    firing: bool


class ObjectiveStatus(msgspec.Struct, kw_only=True):
    """The status of a contract's objective over its rolling window.

    - `target`, `attained`: percentages. `attained` is null if no run counts towards the objective.
    - `budget`: the error budget, which is the number of runs in the window that may miss.
    - `remaining`: the unused share of the budget, which is negative once the objective is missed.
    - `expected`: the number of scheduled runs in a whole window. The budget is sized for at least that many runs.
    - `since`, `until`: the window in which `met` and `missed` were counted, without `until`.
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
    since: str = ""
    until: str = ""


class ComplianceDay(msgspec.Struct, kw_only=True):
    """The number of runs that met and that missed a contract on one day in UTC."""

    day: str
    met: int
    missed: int


class RunCounts(msgspec.Struct, kw_only=True, frozen=True):
    """The number of a contract's runs in each category of a compliance report. Each run is in exactly one category."""

    met: int = 0
    repaired: int = 0
    missed: int = 0
    excused: int = 0
    cancelled: int = 0
    open: int = 0
    not_judged: int = 0

    @property
    def total(self) -> int:
        """The total number of runs in all categories."""
        return sum(msgspec.structs.astuple(self))


class ObjectivePeriod(msgspec.Struct, kw_only=True):
    """A part of a report's period during which one objective applied. `target` is null if there was no objective."""

    since: str
    until: str
    target: float | None
    met: int
    missed: int


class AmendedRun(msgspec.Struct, kw_only=True):
    """An amendment of a run's outcome, with the outcomes before and after it.

    `sender` and `arrived` are "" if the amendment does not record them.
    """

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
    """A period in which a series was paused or retired. `until` is "" while the series is still retired."""

    series: str
    kind: str
    since: str
    until: str
    by: str
    reason: str


class UnjudgedSlot(msgspec.Struct, kw_only=True):
    """A scheduled time whose missing runs were not judged, because of an outage or because it has not been checked.

    `runs` is the number of missing runs.
    """

    slot: str
    runs: int


class NotifiedMisses(msgspec.Struct, kw_only=True, frozen=True):
    """Statistics on whether and how quickly receivers were notified of a contract's misses.

    `misses` includes the misses that were repaired later. `unknown` counts the misses whose notification receipt is
    missing or has expired. `not_notified` counts the misses without a notification, by reason. The durations are
    measured from a miss until the first receiver was notified.
    """

    misses: int = 0
    notified: int = 0
    unknown: int = 0
    not_notified: dict[str, int] = {}
    median_s: float | None = None
    p95_s: float | None = None
    longest_s: float | None = None


class Compliance(msgspec.Struct, kw_only=True):
    """One contract's results in the period of a compliance report.

    - `version`: the version that is applied now, or "" if the contract was removed.
    - `target`: the contract's last objective in the period.
    - `met`, `missed`: `met` includes the repaired runs, and `missed` the excused ones. `runs` counts them separately.
    - `outcomes`, `first_outcomes`: the number of runs that have ended or are open beyond a time limit (OPEN).
    - `undecided`: the number of runs without a known result, which can make the verdict incomplete.
    - `expected`: the number of scheduled runs.
    - `amended`: the number of amendments, of which `amendments` lists up to 1,000.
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


class ExplainedCompliance(msgspec.Struct, kw_only=True):
    """One contract's row of a report, with the sentence that says why its verdict is incomplete, or "".

    `contract` is null if it had neither runs nor an objective. `made` is the time of the report.
    """

    contract: Compliance | None
    verdict_note: str
    made: str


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
    """The tenants and the contract that a report covers. Null means all tenants, and "" means all contracts."""

    tenants: list[str] | None = None
    contract: str = ""

    def covers(self, tenant: str, contract: str) -> bool:
        """Whether a contract belongs in the report."""
        return (self.tenants is None or tenant in self.tenants) and self.contract in ("", contract)


class ReportedAlias(msgspec.Struct, kw_only=True):
    """A former name of a series, whose runs the report counts under the current one."""

    tenant: str
    name: str
    series: str


class ComplianceReport(msgspec.Struct, kw_only=True):
    """A compliance report of the runs in a period.

    A run is included if its scheduled time or first ending is at or after `since` and before `until`.

    - `history_since`: when the oldest job in the job index was certified, or "" if the index is empty.
    - `complete_since`: the time before which retention has removed runs, or "".
    - `is_unknown`: true if no contract with the requested name or tenant exists or counts in the period.
    - `last_command`: the epoch and number of the last contract change.
    - `aliases`: the former names of series when the report was made.
    - `checksum`: reveals edits of the file, but is not a signature.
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
    aliases: list[ReportedAlias] = []
    checksum: str = ""

"""The ground truth: what really happens at the company. All times are seconds since the Unix epoch."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from datetime import UTC, datetime
from math import inf
from typing import NamedTuple

from promises.receivers import Receiver, usual_receivers
from promises.terms import ContractTerms

TENANTS = ("acme", "beta")
OPEN_PHASES = ("PENDING", "RUNNING", "PAUSED", "RETRYING", "CANCELLING", "UNKNOWN")


def iso(time):
    return datetime.fromtimestamp(time, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclass(eq=False)
class Series:
    """A job that the company runs. `channel` is canonical, openlineage, topic, ping or exec."""

    tenant: str
    name: str
    channel: str
    terms: ContractTerms
    is_recurring: bool = True
    is_named: bool = True  # Otherwise its events have neither a series nor a name.
    owners: list[tuple[float, str]] = field(default_factory=list)  # each change of its owner, with the time
    pauses: list[list[float]] = field(default_factory=list)  # the start and the end of each

    @property
    def key(self):
        return self.tenant, self.name

    def owners_between(self, since, until):
        """Return every owner that the series had in this period. An empty string means no owner."""
        earlier = [owner for at, owner in self.owners if at <= since]
        first = earlier[-1] if earlier else "" if self.owners else self.terms.owner
        return {first, *(owner for at, owner in self.owners if since < at <= until)}


@dataclass(eq=False)
class Report:
    """One report about an attempt. `kind` is start, end or a phase. The sender holds it back for `delay` seconds."""

    kind: str
    at: float
    delay: float = 0.0
    copies: int = 1
    delivered: float | None = None  # when Finality first acknowledged it
    is_lost: bool = False  # It was acknowledged by a cluster that was lost before it had been replicated.

    @property
    def arrived(self):
        """The time at which Finality received the report, or infinity if it is undelivered or lost."""
        return inf if self.delivered is None or self.is_lost else self.delivered


class Intent(NamedTuple):
    """The result that a story built an attempt to have, so that the judge need not evaluate the contract."""

    breaks: str = ""  # the term that it breaks, apart from its ending and its time limit
    limit: float = inf  # when it exceeds its time limit, if it is still open
    wait: float = 0.0  # how long after its end the broken term can be known


@dataclass(eq=False)
class Attempt:
    """One attempt of a run.

    `ending` is succeeded, failed, retrying, killed, skipped, inconclusive, continued or hung.

    `started_by` is scheduler, action (a compensation), operator (`jobs rerun`) or person (in the job's own system).
    """

    start: float
    seconds: float
    ending: str
    metrics: dict
    started_by: str = "scheduler"
    variables: dict = field(default_factory=dict)  # the environment that the executor gave it
    key: str = ""
    reports: list[Report] = field(default_factory=list)
    intent: Intent | None = None
    error: str = ""  # the error line that notifications must quote
    output: str = ""  # its whole output, which ends with the error line
    details: dict = field(default_factory=dict)  # further fields of its canonical events
    continues: str = ""  # If it has a new ID, this is the earlier ID of its run that it names.

    def __post_init__(self):
        self.reports = [Report("start", self.start), Report("end", self.end)][: 1 if self.ending == "hung" else 2]

    @property
    def end(self):
        return self.start + self.seconds

    def arrival(self, kind):
        """Return when Finality received the first report of this kind, or infinity."""
        return min((report.arrived for report in self.reports if report.kind == kind), default=inf)


class Dismissal(NamedTuple):
    """An operator's action after which a miss needs no attention.

    It is an excuse, a pause, a retirement, a closed alert or a removed contract.
    """

    at: float
    kind: str
    is_certain: bool = True  # Otherwise the promises do not specify whether it applies to this run.


@dataclass(eq=False)
class SimulatedRun:
    """A run that was due at the company. If it has no attempts, it never started.

    `trigger` is scheduled, manual, push, unscheduled, backfill, import, or late if it started after its grace period.
    """

    id: str
    series: Series
    due: float
    attempts: list[Attempt]
    instance: str = "prod"
    host: str = "worker-1"
    trigger: str = "scheduled"
    upstream: SimulatedRun | None = None
    predates_contract: bool = False
    version: ContractTerms | None = None  # the contract that it started under, if its series' contract changes
    labels: dict = field(default_factory=dict)
    interval_end: float = inf  # when the rolling interval that it was started for ended
    names_slot: bool = True  # Its canonical events include the scheduled time.
    rerun_endings: tuple[str, ...] = ()  # how its first reruns end. Further ones succeed.
    actions: list[float] = field(default_factory=list)  # when Finality started an automatic action for it
    rerun_requests: list[float] = field(default_factory=list)  # when an operator requested a rerun
    approvals: list[float] = field(default_factory=list)
    dismissals: list[Dismissal] = field(default_factory=list)
    closed_at: float = inf  # when an operator closed it while it was open
    released_at: float = 0.0  # when its quarantine ended
    timer_held_until: float = 0.0  # A run that is overdue at its release waits a minute for its ending.
    redacted_at: float = inf
    exemption: str = ""  # the name of the exemption that allows several results for it

    @property
    def terms(self):
        return self.version or self.series.terms

    def can_recover(self, other):
        """Whether this run can recover the other. A push bypasses the scheduler, so it recovers no missed slot."""
        return self.trigger != "push" or bool(other.started_by("scheduler"))

    @property
    def has_slot(self):
        return self.terms.grace is not None and self.trigger == "scheduled"

    @property
    def slot(self):
        """When the grace period began. An interval's run is `due` when it starts, which can be within that period."""
        return min(self.due, self.interval_end)

    @property
    def series_key(self):
        """The tenant and the name of the run's series."""
        return self.series.tenant, self.series.name

    @property
    def member(self):
        """The part of the run's series that fails and recovers independently: its instance and perhaps its host."""
        return self.series_key, self.instance, self.host if "splitBy" in self.terms.spec else ""

    def started_by(self, *who):
        return [attempt for attempt in self.attempts if attempt.started_by in who]

    def shares_member(self, other):
        """Whether two runs may belong to the same member.

        An empty slot, or a run whose contract has no `splitBy`, matches several members.
        """
        if self.series_key != other.series_key:
            return False
        if not (self.started_by("scheduler") and other.started_by("scheduler")):
            is_per_instance = any("instance" in run.terms.spec.get("selector", ()) for run in (self, other))
            return self.instance == other.instance or not is_per_instance
        hosts = {self.member[2], other.member[2]} - {""}
        return self.instance == other.instance and len(hosts) <= 1


@dataclass
class Fault:
    """A period in which something is broken. `target` is a service or a receiver.

    `kind` is stop, pause, second-validator, kafka, redis, receiver-503, lost-response, source, switchover, failover, or
    jump for days on which the whole company is shut down.
    """

    kind: str
    target: str
    begin: float
    end: float

    @property
    def stops_site(self):
        """Whether the fault delays outcomes or notifications. A stopped executor delays neither."""
        is_stopped = self.kind in ("stop", "pause") and self.target != "executor"
        return is_stopped or self.kind in ("kafka", "redis", "switchover", "failover", "jump")

    @property
    def stops_intake(self):
        return self.kind in ("kafka", "switchover", "failover", "jump") or self.target in ("serve", "api")


@dataclass
class Silence:
    """A silence, which covers the runs of a tenant that match all of its filters.

    A silence on one `alert` may cover any miss of the tenant, because the company cannot know which misses joined it.
    """

    tenant: str
    begin: float
    end: float
    contract: str = ""
    series: str = ""
    owner: str = ""
    alert: str = ""

    def may_cover(self, run):
        is_owned = not self.owner or self.owner in run.series.owners_between(run.due, self.end)
        is_named = self.contract in ("", run.terms.name) and self.series in ("", run.series.name)
        return self.tenant == run.series.tenant and is_named and is_owned

    def covers(self, run):
        is_owned = not self.owner or run.series.owners_between(run.due, self.end) == {self.owner}
        return self.may_cover(run) and is_owned and not self.alert


class AlertOperation(NamedTuple):
    """An operator's action on an alert. `kind` is close, acknowledge or withdraw."""

    at: float
    kind: str
    alert: str


@dataclass
class Company:
    """The ground truth of a day or a story. `quiet` is the setting `alerts.quiet`.

    On a day, each job is due once in each `period` from `begin` to `end`. A story has the period 0.
    """

    seed: int | str
    begin: float
    end: float
    period: int
    is_calm: bool
    quiet: str = ""
    series: list[Series] = field(default_factory=list)
    runs: list[SimulatedRun] = field(default_factory=list)
    faults: list[Fault] = field(default_factory=list)
    silences: list[Silence] = field(default_factory=list)
    rollouts: list[ContractTerms] = field(default_factory=list)
    receivers: list[Receiver] = field(default_factory=usual_receivers)
    alert_operations: list[AlertOperation] = field(default_factory=list)
    action_pauses: list[tuple[float, float]] = field(default_factory=list)
    # when a contract changed, and how
    contract_changes: list[tuple[float, ContractTerms, str]] = field(default_factory=list)
    retention: float = inf  # of the job index
    error_count: int = 0  # how many error messages its jobs have written
    fold_switched_at: float = -inf  # when the site's switch from fold version 4 was certainly in effect
    summary: tuple | None = None  # the `SummaryPlan` of a story
    channel_tenant: str = ""  # This tenant has no receiver, but only a Slack channel that it is allowed to use.

    def predates_fold_switch(self, run):
        """Whether the site may have first seen a run under fold version 4."""
        return min([run.due, *(attempt.start for attempt in run.attempts)]) < self.fold_switched_at

    @property
    def unit(self):
        """The time unit in seconds. Durations and limits are multiples of it, so a day can be played at any speed."""
        return self.period / 60

    def run_of(self, key, series="", at=inf):
        """Return the run that a job key referred to at a given time, or None.

        The key of a missed slot contains the contract and the time. If each series must fill the slot, the key also has
        a suffix.
        """
        if not key:  # An absent upstream run has no key, and neither has a script that has not reported yet.
            return None
        missed = re.fullmatch(r"(\w+)/\w+/(?:expected/\w+/|\w+/\w+/expected:)(.+)@([^~]+)(~\w+)?", key)
        if missed is None:
            users = [run for run in self.runs if any(attempt.key == key for attempt in run.attempts)]
            return next((run for run in reversed(users) if run.due <= at), users[0] if users else None)
        tenant, contract, slot, suffix = missed.groups()
        time = datetime.fromisoformat(slot).timestamp()
        slotted = [run for run in self.runs if run.has_slot]
        if not self.period:  # In a story, an interval that has a run has no slot, unless the run was reported late.
            slotted = [run for run in slotted if not (run.terms.is_rolling and _is_reported_in_time(run))]
        slotted.sort(key=lambda run: bool(run.started_by("scheduler")))  # An empty slot wins within a minute.
        near = [run for run in slotted if 0 <= run.slot - time < 60]  # The key has no seconds.
        near += [run for run in slotted if abs(run.due - time) < self.period / 2]  # An interval's slot can drift.
        near += [run for run in slotted if not self.period and _is_early_for(run, time)]
        near += [run for run in slotted if self._follows_lost_run(run) and 0 < time - run.due < run.terms.period]
        candidates = (run for run in near if not (suffix and series) or run.series.name == series)
        return next((run for run in candidates if (run.series.tenant, run.terms.name) == (tenant, contract)), None)

    def _follows_lost_run(self, run):
        """Whether an empty interval started during an intake outage. The site then counts it from a later time."""
        started_at = run.due - run.terms.period
        is_in_gap = any(fault.stops_intake and fault.begin <= started_at <= fault.end for fault in self.faults)
        return run.terms.is_rolling and not run.started_by("scheduler") and is_in_gap


def _is_reported_in_time(run):
    reports = [report for attempt in run.started_by("scheduler") for report in attempt.reports]
    return any(report.at + report.delay <= run.slot + run.terms.grace for report in reports)


def _is_early_for(run, minute):
    """Whether an interval's run started up to a grace period before a slot in this minute."""
    return run.terms.is_rolling and run.started_by("scheduler") and 0 < minute - run.due <= run.terms.grace

"""What really happens at the company. All times are seconds since the Unix epoch."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from datetime import UTC, datetime

from promises.terms import Terms

TENANTS = ("acme", "beta")
# For each receiver: its tenant, and the team whose contracts it wants, or "" for all of them.
RECEIVERS = {"acme": ("acme", ""), "analytics": ("acme", "analytics"), "beta": ("beta", "")}


def iso(time):
    return datetime.fromtimestamp(time, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclass(eq=False)
class Series:
    """A job that the company runs. channel: canonical, openlineage, topic, ping or exec."""

    tenant: str
    name: str
    channel: str
    terms: Terms
    is_recurring: bool = True


@dataclass(eq=False)
class Report:
    """One message about an attempt. kind: start or end. delay: how long the job's own system holds it back."""

    kind: str
    at: float
    delay: float = 0.0
    copies: int = 1
    delivered: float | None = None  # when Finality first acknowledged it
    is_lost: bool = False  # It was acknowledged by a cluster that was lost before it had been replicated.


@dataclass(eq=False)
class Attempt:
    """ending: succeeded, failed, retrying, killed, skipped or hung. started_by: scheduler, action or operator."""

    start: float
    seconds: float
    ending: str
    metrics: dict
    started_by: str = "scheduler"
    variables: dict = field(default_factory=dict)  # the environment that the executor gave it
    key: str = ""
    reports: list[Report] = field(default_factory=list)

    def __post_init__(self):
        self.reports = [Report("start", self.start), Report("end", self.end)][: 1 if self.ending == "hung" else 2]

    @property
    def end(self):
        return self.start + self.seconds


@dataclass(eq=False)
class Run:
    """A piece of work that was due. Without attempts, it never started. trigger: scheduled, backfill or import."""

    id: str
    series: Series
    due: float
    attempts: list[Attempt]
    instance: str = "prod"
    host: str = "worker-1"
    trigger: str = "scheduled"
    upstream: Run | None = None
    predates_contract: bool = False
    failing_reruns: int = 0  # how many of its reruns fail before one succeeds
    actions: list[float] = field(default_factory=list)  # when Finality started an action for it without being asked
    rerun_asked: float | None = None  # when an operator asked for a rerun

    @property
    def has_slot(self):
        return self.series.terms.grace is not None and self.trigger == "scheduled"

    @property
    def member(self):
        """The part of its series that fails and recovers by itself."""
        return self.series, self.instance, self.host * ("splitBy" in self.series.terms.spec)

    def started_by(self, *who):
        return [attempt for attempt in self.attempts if attempt.started_by in who]


@dataclass
class Fault:
    """A period in which something is broken. `target` names a service or a receiver.

    kind: stop, pause, second-validator, kafka, redis, receiver-503, lost-response, source, switchover or failover.
    """

    kind: str
    target: str
    begin: float
    end: float

    @property
    def stops_site(self):
        return self.kind in ("stop", "pause", "kafka", "redis", "switchover", "failover")

    @property
    def stops_intake(self):
        return self.kind in ("kafka", "switchover", "failover") or self.target in ("serve", "api")


@dataclass
class Silence:
    terms: Terms
    begin: float
    end: float


@dataclass
class Company:
    """One day. Each job is due once in each `period` from `begin` to `end`. `quiet` is the setting `alerts.quiet`."""

    seed: int
    begin: float
    end: float
    period: int
    is_calm: bool
    quiet: str = ""
    series: list[Series] = field(default_factory=list)
    runs: list[Run] = field(default_factory=list)
    faults: list[Fault] = field(default_factory=list)
    silences: list[Silence] = field(default_factory=list)
    rollouts: list[Terms] = field(default_factory=list)

    @property
    def unit(self):
        """The durations of jobs and their limits are multiples of this, so that a day can be played at any pace."""
        return self.period / 60

    def run_of(self, key, series=""):
        """The run that a job key stands for, or None.

        The key of a missed slot names the contract and the time. If each series owes a run, it also has a suffix.
        """
        missed = re.fullmatch(r"(\w+)/\w+/(?:expected/\w+/|\w+/\w+/expected:)(.+)@([^~]+)(~\w+)?", key)
        if missed is None:
            return next((run for run in self.runs for attempt in run.attempts if attempt.key == key), None)
        tenant, contract, slot, suffix = missed.groups()
        time = datetime.fromisoformat(slot).timestamp()
        slotted = [run for run in self.runs if run.has_slot]
        near = [run for run in slotted if 0 <= run.due - time < 60]  # The key has no seconds.
        near += [run for run in slotted if abs(run.due - time) < self.period / 2]  # An interval's slot can drift.
        owed = (run for run in near if not suffix or run.series.name == series)
        return next((run for run in owed if (run.series.tenant, run.series.terms.name) == (tenant, contract)), None)

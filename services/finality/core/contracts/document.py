"""Defines the contract document, with one msgspec struct for each level. This is the only definition of its shape.

The YAML loader, the validation of commands, the JSON Schema and the CRD are all derived from these structs. Unknown
keys are rejected at every level. `extra={"is": …}` names the syntax of a string field (duration, bound, …). `check.py`
parses the string and replaces it with its canonical form, so that two spellings of one contract have the same version.

The numeric limits only guard against absurd documents, and are far above realistic values.
"""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from finality.core.contracts.descriptive_fields import Description, Owner, Runbook, Severity
from finality.core.contracts.field_types import (
    DURATION,
    BoundList,
    BoundText,
    Deadline,
    Duration,
    Ended,
    Endings,
    Expression,
    Factor,
    Glob,
    Identifier,
    Instance,
    LabelName,
    Labels,
    Name,
    Pause,
    PingId,
    Quantity,
    Series,
    SeriesGlob,
    Settle,
    Share,
    SharingTenant,
    SplitBy,
    Tenant,
    Url,
    Word,
    Zone,
)
from finality.core.contracts.quantity import MAX_BOUNDS
from finality.core.contracts.schedule_fields import (
    Dialect,
    FinishBy,
    Holidays,
    JenkinsJob,
    Lines,
    LocalTime,
    Pauses,
    Per,
    Reports,
)

__all__ = [
    "API_VERSION",
    "BUILT_IN",
    "DURATION",
    "KIND",
    "After",
    "AlertRoute",
    "Alerts",
    "CompensationRule",
    "Document",
    "Expect",
    "FollowedBy",
    "HttpGet",
    "JobLeaseTimes",
    "Metadata",
    "Objective",
    "Relative",
    "Selector",
    "Spec",
]

API_VERSION: Literal["finality.dev/v1alpha1"] = "finality.dev/v1alpha1"
KIND: Literal["StatefulJob"] = "StatefulJob"
BUILT_IN = "default"  # This reserved name is for the contract of the jobs that no other contract selects.

# The types of the fields under `agent`. The fold checks their shape, and only the node agent uses them.
_PriorityClass = Annotated[
    Literal["critical", "normal", "batch"],
    Meta(description="The job's share of a busy CPU, and the order in which jobs are frozen when memory runs short."),
]
_CpuQuota = Annotated[
    str,
    Meta(
        pattern=r"^[1-9][0-9]{0,5}%$",
        description="The most CPU time that the job may use, where 100% is one core.",
        extra={"hint": "a whole percentage of one core, such as 50% or 200%"},
    ),
]
_Cores = Annotated[
    tuple[Annotated[int, Meta(ge=0, le=8191)], ...],
    Meta(min_length=1, max_length=256, description="The numbers of the only cores on which the job may run."),
]


class Level(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, rename="camel"):
    """The base class of the document's structs. Keys are in camel case, and unknown keys are rejected."""


class Selector(Level, frozen=True):
    """Selects jobs. An omitted field matches all jobs. If several contracts match, the most specific one applies."""

    source: Word | None = None
    kind: Word | None = None
    job: Glob | None = None
    labels: Labels = {}
    series: SeriesGlob | None = None
    instance: Instance | None = None


class TargetState(Level, frozen=True):
    """The required terminal state."""

    phase: Ended | Endings = "SUCCEEDED"
    metrics: Annotated[dict[Word, BoundText | BoundList], Meta(max_length=MAX_BOUNDS)] = {}


class Limits(Level, frozen=True):
    """Upper limits on a run's duration and retries.

    `runTime` covers the last attempt, `latency` is the time from creation to end, and `retries` is the number of
    attempts minus 1.
    """

    run_time: Duration | None = None
    latency: Duration | None = None
    retries: Annotated[int, Meta(ge=0, le=1_000_000)] | None = None


class Ordering(Level, frozen=True):
    """How events that arrive out of order are handled.

    With `revisions: contiguous`, events that follow a gap in the source's revision numbers are held back, up to
    `holdMax` events and for up to `holdFor` of log time.
    """

    revisions: Literal["contiguous", "any"] = "any"
    hold_max: Annotated[int, Meta(ge=1, le=4096)] | None = None
    hold_for: Duration | None = None


class PredicateText(Level, frozen=True):
    """A named CEL condition that the job must meet."""

    name: Identifier
    cel: Expression


class Cascade(Level, frozen=True):
    """Ends child jobs together with their root job. The source must be partitioned by root job."""

    parent: Literal["root"]


class JobLeaseTimes(Level, frozen=True):
    """The durations of a job lease. `ttl` must be at least 1.5 x `longestStep`, and `keepAlive` at most `ttl` / 3."""

    ttl: Duration
    keep_alive: Duration
    longest_step: Duration


class HttpGet(Level, frozen=True):
    """An HTTP probe."""

    url: Url
    period: Duration = "10s"
    failure_threshold: Annotated[int, Meta(ge=1, le=1000)] = 3


class LivenessProbe(Level, frozen=True):
    """Checks that the job's worker is alive."""

    http_get: HttpGet


class CompensationRule(Level, frozen=True):
    """An action, such as a rerun, to request when a run would get the outcome `on`.

    Finality requests it up to `budget` times, and stops after `breaker` failures in a row.
    """

    on: Literal["VIOLATED", "EXPIRED", "UNPROVEN"]
    action: Name
    backoff: Pause = "10s"
    budget: Annotated[int, Meta(ge=1, le=1000)] = 1
    expires: Duration = "5m"
    breaker: Annotated[int, Meta(ge=1, le=1000)] = 5


class Expect(Level, frozen=True):
    """The schedule on which runs should start. Set one of `cron`, `onCalendar`, `every` and `successEvery`.

    A run may start up to `grace` late. Anything other than one five-field cron line, `zone` and `grace` needs fold
    version 3.
    """

    cron: Lines | None = None
    zone: Zone = "UTC"
    grace: Duration = "5m"
    dialect: Dialect | None = None
    jenkins_job: JenkinsJob | None = None
    on_calendar: Lines | None = None
    every: Duration | None = None
    start_at: LocalTime | None = None
    success_every: Duration | None = None
    holidays: Holidays | None = None
    pauses: Pauses | None = None
    finish_by: FinishBy | None = None
    per: Per | None = None
    reports: Reports | None = None


class AlertRoute(Level, frozen=True):
    """Routes the alerts of jobs that have all of `labels` to `receivers`. A route without labels matches all jobs."""

    receivers: Annotated[tuple[Word, ...], Meta(min_length=1, max_length=16)]
    labels: Labels = {}


class Alerts(Level, frozen=True):
    """When and where job alerts are sent. These rules never change an outcome."""

    group_by: Annotated[
        Literal["contract", "series"], Meta(description="Open one alert for the contract, or one for each series.")
    ] = "contract"
    failure_threshold: Annotated[
        int, Meta(ge=1, le=1000, description="Open an alert only after this many runs in a row have failed.")
    ] = 1
    remind_every: (
        Annotated[Duration, Meta(description="Notify again at this interval while the alert is open. At least 1m.")]
        | None
    ) = None
    routes: Annotated[tuple[AlertRoute, ...], Meta(max_length=16, description="The first matching route applies.")] = ()
    at_risk: Annotated[bool, Meta(description="Also alert when an open job is likely to miss its deadline.")] | None = (
        None
    )


class Relative(Level, frozen=True):
    """Bounds on a run's value, as multiples of a baseline from the series' earlier runs."""

    at_most: Factor | None = None
    at_least: Factor | None = None
    of: Literal["median", "previous"] = "median"
    last: Annotated[int, Meta(ge=1, le=100)] | None = None
    min_runs: Annotated[int, Meta(ge=1, le=100)] | None = None


class After(Level, frozen=True):
    """An upstream series whose latest run must have met its contract before a run starts."""

    series: Series
    period: Literal["hour", "day", "week", "month"] | None = None
    zone: Zone | None = None
    within: Duration | None = None
    tenant: SharingTenant | None = None


class FollowedBy(Level, frozen=True):
    """A downstream series in which a run must follow each selected run."""

    series: Series
    within: Duration
    when: Expression | None = None
    same_labels: Annotated[tuple[LabelName, ...], Meta(max_length=4)] = ()


class Objective(Level, frozen=True):
    """The share of runs that should meet the contract in a rolling window."""

    met: Share
    over: Duration = "30d"


class AgentRules(Level, frozen=True):
    """The priority, CPU limits and hang detection that the node agent applies to a job.

    A job counts as hung after `hangTimeout` without activity.
    """

    priority_class: _PriorityClass = "normal"
    cpu_quota: _CpuQuota | None = None
    pinned_cores: _Cores | None = None
    hang_timeout: Duration | None = None


class Metadata(Level, frozen=True):
    """The contract's name and tenant."""

    name: Name
    tenant: Tenant = "default"


class Spec(Level, frozen=True):
    """The requirements, their deadline, and the actions to take when a job misses them."""

    selector: Selector = Selector()
    target_state: TargetState = TargetState()
    limits: Limits = Limits()
    expect: Expect | None = None
    deadline: Deadline | None = None
    settle: Settle = "30s"
    reconcile_policy: Literal["eventual", "strict"] = "eventual"
    ordering: Ordering = Ordering()
    predicates: Annotated[tuple[PredicateText, ...], Meta(max_length=16)] = ()
    stages: Annotated[tuple[Word, ...], Meta(max_length=64)] = ()
    cascade: Cascade | None = None
    follow: Literal["pinned", "latest"] = "pinned"
    job_lease: JobLeaseTimes | None = None
    liveness_probe: LivenessProbe | None = None
    compensations: Annotated[tuple[CompensationRule, ...], Meta(max_length=16)] = ()
    alerts: Alerts | None = None
    relative: Annotated[dict[Quantity, Relative], Meta(max_length=4)] | None = None
    after: Annotated[tuple[After, ...], Meta(max_length=8)] | None = None
    followed_by: Annotated[tuple[FollowedBy, ...], Meta(max_length=4)] | None = None
    evidence_wait: Duration | None = None
    objective: Objective | None = None
    agent: AgentRules | None = None
    split_by: SplitBy | None = None
    owner: Owner | None = None
    description: Description | None = None
    runbook: Runbook | None = None
    severity: Severity | None = None
    ping_id: PingId | None = None


class Document(Level, frozen=True):
    """A contract, which selects jobs and specifies the terminal state that they must reach."""

    api_version: Literal["finality.dev/v1alpha1"]
    kind: Literal["StatefulJob"]
    metadata: Metadata
    spec: Spec

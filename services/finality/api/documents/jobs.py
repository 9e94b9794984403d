"""The API's documents about jobs."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec

from finality.features.series.documents import Excused
from finality.formats.moment import Moment

Outcome = Literal["SATISFIED", "VIOLATED", "EXPIRED", "CANCELLED", "UNPROVEN", ""]
RunState = Literal["succeeded", "failed", "expired", "missed", "cancelled", "unproven", "overdue", "running", ""]


class Attempt(msgspec.Struct, kw_only=True):
    """One attempt of a run that has several.

    - `number`: 0 for a missed slot. A number repeats if an attempt was reported as open again after its end.
    - `result`: the outcome that the attempt would have had alone, or "" if it has none.
    - `decides`: whether this is the attempt whose result counts for the run.
    - `missed`: when it missed the contract, or "" if it has not.
    - `unmet`: the actual values of up to three requirements that it missed.
    - `message`: its source's error text. Treat it as untrusted.
    - `error`: the line of `message` that describes the failure.
    - `rerun`: its own job key, or "" if it has none.
    """

    number: int
    phase: str
    started: str
    ended: str
    result: Outcome
    decides: bool
    missed: str
    unmet: dict[str, str]
    message: str
    error: str
    rerun: str


class Job(msgspec.Struct, kw_only=True):
    """The latest state of a job, as it appears in lists.

    - `outcome`: "" while the job is open.
    - `delta`: maps each open requirement to UNMET, UNKNOWN or ERROR.
    - `expected`, `actual`: the required and the reported values of those requirements.
    - `due`: whether the job should have met them by now.
    - `changed`: when this state was certified.
    - `name`: the last part of the key.
    - `display_name`: the name from its source, else its series, else `name`.
    - `group`: the series under which it is listed, which is `series`, else the name from its source, else "".
    - `message`, `url`: its source's error text and link. Treat both as untrusted.
    - `time`: the event time that orders runs, normally its start.
    - `max_duration_s`: the time from the start until the end was recorded, while a run that has ended has no
      `duration_s` yet. That normally comes with its outcome.
    - `advice`: what to send so that an UNPROVEN run can be judged.
    - `excuse`: set if the run was excused, except in streams.
    - `error`: the line of `message` that describes the failure.
    - `unmet`: the values that missed, worded as in notifications.
    - `unmet_wording`: the first of these as a list of texts and times. It is absent if that has no time.
    - `attempt_history`: the latest ten attempts and the one that decides, oldest first. It is absent for a run with one
      attempt.
    - `details`: why the run needs attention, in the one line that the dashboard's lists show, or "".
    """

    key: str
    tenant: str
    source: str
    kind: str
    name: str
    phase: str
    outcome: Outcome
    contract: str
    delta: dict[str, str]
    expected: dict[str, str]
    actual: dict[str, str]
    due: bool
    marks: list[str]
    ended: str
    changed: str
    partition: int
    index: int
    display_name: str = ""
    series: str = ""
    labels: dict[str, str] = {}
    message: str = ""
    url: str = ""
    group: str = ""
    state: RunState = ""
    time: str = ""
    duration_s: float | None = None
    attempts: int | None = None
    metrics: dict[str, str] = {}
    parent: str = ""
    advice: str = ""
    excuse: Excused | None = None
    # These fields are also the columns of the CSV export, so new ones go last.
    error: str = ""
    unmet: list[str] = []
    attempt_history: list[Attempt] | msgspec.UnsetType = msgspec.UNSET
    max_duration_s: float | None = None
    details: str = ""
    unmet_wording: list[str | Moment] | msgspec.UnsetType = msgspec.UNSET


class JobPage(msgspec.Struct, kw_only=True):
    """A page of jobs, newest first. `next` is the cursor of the next page, or null on the last one.

    `total` is the number of matching jobs on all pages, if it was requested and could be counted in time. It is only a
    lower bound if `is_total_exact` is false.
    """

    jobs: list[Job]
    next: str | None
    total: int | msgspec.UnsetType = msgspec.UNSET
    is_total_exact: bool | msgspec.UnsetType = msgspec.UNSET


class Proof(msgspec.Struct, kw_only=True):
    """The proof of one certified entry: its voters, and the hashes that a client can recompute."""

    site: str
    partition: int
    index: int
    position: int
    ordinal: int
    entry: str
    entry_hash: str
    previous_chain: str
    chain: str
    epoch: int
    term: int
    voters: list[str]


class ContractState(msgspec.Struct, kw_only=True):
    """A job's requirements, its actual values and its delta.

    - `final`: whether it has an outcome, which only an amendment can change.
    - `contract`: the name and version, both "" if there is none.
    - `reason`: why the job ended, or "" if its source reports no reason.
    - `probe`: the result of the contract's liveness probe while that fails and the job is open, else "".
    - `proven`: false if the job's entries have expired from the certified log. The document then comes from the saved
      state, and the proof is empty.
    - `slot`: the time for which it was scheduled.
    - `reruns`: the keys of the jobs that count as its later attempts, oldest first.
    - `counted_as`: the job that stands for the run, if its system retried or continued that under a new ID.
    - `judged_by`: for each requirement across runs, the key of the upstream run, the follow-up run, or the oldest run
      of the baseline.

    The other fields from `display_name` on are those of `Job`.
    """

    key: str
    phase: str
    outcome: Outcome
    final: bool
    contract: tuple[str, str]
    expected: dict[str, str]
    actual: dict[str, str]
    delta: dict[str, str]
    due: bool
    marks: list[str]
    reason: str
    created: str
    started: str
    ended: str
    attempts: int | None
    proof: Proof
    probe: str = ""
    proven: bool = True
    display_name: str = ""
    series: str = ""
    labels: dict[str, str] = {}
    message: str = ""
    error: str = ""
    unmet: list[str] = []
    unmet_wording: list[str | Moment] | msgspec.UnsetType = msgspec.UNSET
    url: str = ""
    group: str = ""
    state: RunState = ""
    metrics: dict[str, str] = {}
    parent: str = ""
    slot: str = ""
    reruns: list[str] = []
    counted_as: str = ""
    judged_by: dict[str, str] = {}
    advice: str = ""
    excuse: Excused | None = None
    duration_s: float | None = None
    attempt_history: list[Attempt] | msgspec.UnsetType = msgspec.UNSET
    max_duration_s: float | None = None
    details: str = ""


class ActionRow(msgspec.Struct, kw_only=True):
    """An action that the executor has loaded for a tenant."""

    tenant: str
    name: str
    needs_approval: bool


class RerunAsked(msgspec.Struct, forbid_unknown_fields=True):
    """A request to rerun a job. You can omit the action if the tenant has only one."""

    action: Annotated[str, msgspec.Meta(max_length=253)] = ""


class ApprovalAsked(msgspec.Struct, forbid_unknown_fields=True):
    """A decision about an action request."""

    decision: Literal["approved", "rejected"]
    comment: Annotated[str, msgspec.Meta(max_length=500)] = ""


class ApprovalRow(msgspec.Struct, kw_only=True):
    """The approval that an action request needs. `by`, `at` and `comment` are empty until it is decided."""

    decision: Literal["pending", "approved", "rejected"]
    expires: str
    by: str
    at: str
    comment: str


class OrderRow(msgspec.Struct, kw_only=True):
    """An action request that an executor has handled for a job.

    `request` is what was sent, without secrets, and `answer` is the response. `ended` is "" while it runs.
    `requested_by` is the operator, or "" if a compensation requested it.
    """

    id: str
    action: str
    attempt: int
    state: Literal["begun", "done", "failed", "expired", "in doubt", "awaiting approval"]
    begun: str
    ended: str
    tries: int
    request: str
    answer: str
    job: str = ""
    requested_by: str = ""
    approval: ApprovalRow | None = None


class HistoryEntry(msgspec.Struct, kw_only=True):
    """One certified entry about a job.

    `entry` is as stored in the log (docs/internals/FOLD.md). `error` is the line of its message that describes the
    failure.
    """

    index: int
    kind: str
    time: str
    entry: dict[str, Any]
    error: str = ""


class Verdict(msgspec.Struct, kw_only=True):
    """The result of verifying the certified log of a job's partition.

    - `difference`: the first entry that differs.
    - `recomputed`: the number of entries that were recomputed from their input.
    - `chain_only`: the number that were checked only by hash chain and quorum, because their input has expired.
    - `expired`: the number that are no longer in the log.
    - `ranges`: the indices that each kind of check covered.
    - `note`: why fewer entries than usual were recomputed.
    """

    ok: bool
    partition: int
    entries: int
    difference: dict[str, Any] | None
    recomputed: int = 0
    chain_only: int = 0
    expired: int = 0
    ranges: list[dict[str, Any]] = []
    note: str = ""

"""What the API says of jobs."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec

from finality.features.series.documents import Excused

__all__ = [
    "ActionRow",
    "ApprovalAsked",
    "ApprovalRow",
    "ContractState",
    "HistoryEntry",
    "Job",
    "JobPage",
    "OrderRow",
    "Proof",
    "RerunAsked",
    "RunState",
    "Verdict",
]

Outcome = Literal["SATISFIED", "VIOLATED", "EXPIRED", "CANCELLED", "UNPROVEN", ""]
RunState = Literal["succeeded", "failed", "expired", "missed", "cancelled", "unproven", "overdue", "running", ""]


class Job(msgspec.Struct, kw_only=True):
    """The last word on a job, as lists have it. outcome "": it is open. delta: what it still lacks, item to UNMET,
    UNKNOWN or ERROR; expected and actual: what was owed and what is shown of these items. due: the delta is due, not
    merely not there yet. changed: when that was certified.

    name: the last part of the key. display_name: the name that its source gave it, else its series, else `name`.
    group: the series under which it is listed, which is `series`, else the name from its source, else "". message, url:
    its source's error text and link; treat both as untrusted. time: the event time that orders runs, normally its
    start. Jobs from before fold version 3 have no series, labels, message, url, metrics or parent.
    advice: what to send so that an UNPROVEN run can be judged. excuse: set if somebody has excused the run,
    except in streams and exports. error: the line of `message` that says what went wrong. unmet: the values that
    missed, in the words of the notifications.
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


class JobPage(msgspec.Struct, kw_only=True):
    """Some jobs, newest first. next: cursor of the next page, null on the last one."""

    jobs: list[Job]
    next: str | None


class Proof(msgspec.Struct, kw_only=True):
    """One link of the certified log: who computed it, and the hashes that anybody can compute again."""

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
    """What a job owes, what it shows, and what it lacks. final: there is an outcome, which only an amendment changes.

    contract: name and version, both "" for none. reason: of the end, "" where its source gives none. probe: what the
    contract's liveness probe answers, while that fails and the job is open, else "". proven: false if the job's
    entries have expired from the certified log. The state then comes from the saved state, and the proof is empty.
    slot: the time for which it was scheduled. The other fields from `display_name` on are those of `Job`.
    reruns: the keys of the jobs that count as its later attempts, oldest first. judged_by: for each term across runs,
    the key of the upstream run, the follow-up run, or the oldest run of the baseline.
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
    url: str = ""
    group: str = ""
    state: RunState = ""
    metrics: dict[str, str] = {}
    parent: str = ""
    slot: str = ""
    reruns: list[str] = []
    judged_by: dict[str, str] = {}
    advice: str = ""
    excuse: Excused | None = None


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
    """The approval that an action request needs. `by`, `at` and `comment` are empty until somebody has decided."""

    decision: Literal["pending", "approved", "rejected"]
    expires: str
    by: str
    at: str
    comment: str


class OrderRow(msgspec.Struct, kw_only=True):
    """An action that an executor carried out for a job. request: what was sent, without secrets; answer: what came
    back. ended: "" while it runs. requested_by: the operator, or "" if a compensation asked for it."""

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
    """One certified entry on a job. entry: as it stands in the log (docs/internals/FOLD.md).
    error: the line of its message that says what went wrong."""

    index: int
    kind: str
    time: str
    entry: dict[str, Any]
    error: str = ""


class Verdict(msgspec.Struct, kw_only=True):
    """The result of verifying a job's partition. difference: the first entry that is not the same. Of its entries,
    `recomputed` were recomputed from their input, `chain_only` were checked only by hash chain and quorum because their
    input has expired, and `expired` are no longer in the log. ranges: the indices that got each check. note: why less
    than usual was recomputed."""

    ok: bool
    partition: int
    entries: int
    difference: dict[str, Any] | None
    recomputed: int = 0
    chain_only: int = 0
    expired: int = 0
    ranges: list[dict[str, Any]] = []
    note: str = ""

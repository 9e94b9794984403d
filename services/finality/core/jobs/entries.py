"""Defines the entries that the fold emits. Each is encoded as one canonical JSON document with sorted fields.

The entries of one input record are ordered by `RANKS`, and within a rank by due time and job, so that every replica
numbers them identically. They contain error codes, never a library's message.

Deltas, outcomes and amendments also describe their job; see `describing/`. The fields from
`basis` on exist only under a contract with terms across runs; see `across_runs/`. `fold` is 7 beside the labels of a
job that was first seen under that version, because the index then reads some of them differently.
"""

from __future__ import annotations

import msgspec

from finality.core.hashing import encode
from finality.core.jobs.entry_flags import CUT_SHORT
from finality.core.log.cross_run_evidence import Findings


class EmittedEntry(msgspec.Struct, gc=False):
    """One entry: its index in the partition's chain, its ordinal among the record's entries, its canonical bytes."""

    index: int
    ordinal: int
    kind: str
    entry: bytes


class RejectedEntry(msgspec.Struct, omit_defaults=True, tag="rejected", tag_field="kind"):
    """A record that could not be folded.

    `sha256` and `length` describe its value, which is in the input at `position`.
    """

    code: str
    length: int
    position: int
    sha256: str
    job: str = ""


class ControlEntry(msgspec.Struct, omit_defaults=True, tag="control", tag_field="kind"):
    """The result of a command.

    - `error` is a code if the command changed nothing. `name` and `version` identify a contract.
    - `sources` lists the source positions at an epoch change, so that the new site's ingest knows where to resume. A
      long list is split over several entries, and all but the last have the op `sources`.
    - `topic`, `partition`, `since` and `upto` describe a closed gap, which covers the offsets since <= x < upto.
    - `tenant` and `upto` describe a limit on open jobs.
    - `tenant`, `name` and `new_name` describe the rename of a series. Without `new_name`, the rename was undone.
    - `closed` is the number of jobs that a `close` command closed in this partition.
    """

    epoch: int
    number: int
    op: str
    closed: int = 0
    error: str = ""
    fold: int = 0
    generation: int = 0
    job: str = ""
    name: str = ""
    new_name: str = ""
    partition: int = 0
    since: int = 0
    site: str = ""
    sites: tuple[dict[str, object], ...] = ()
    sources: tuple[tuple[str, int, int, int], ...] = ()
    tenant: str = ""
    topic: str = ""
    upto: int = 0
    version: str = ""


class AttemptEntry(msgspec.Struct, omit_defaults=True, gc=False):
    """One attempt in the `attempt_history` of a run that has several.

    `number` is 0 for a missed slot. `result` is the outcome that the attempt would have had alone, and `decides` marks
    the one whose result counts. `missed` is the time of its miss, and `unmet` has the actual values of up to three
    requirements that it missed. `rerun` is its own job key, if it has one.
    """

    number: int
    phase: str
    start: str = ""
    end: str = ""
    result: str = ""
    decides: bool = False
    missed: str = ""
    unmet: dict[str, str] | None = None
    message: str = ""
    rerun: str = ""


class DeltaEntry(msgspec.Struct, omit_defaults=True, tag="delta", tag_field="kind", gc=False):
    """A job's unmet requirements. `cls` is pending or due, and `delta` maps each item to UNMET, UNKNOWN or ERROR."""

    actual: dict[str, str]
    cls: str = msgspec.field(name="class")
    contract: tuple[str, str]
    delta: dict[str, str]
    expected: dict[str, str]
    job: str
    marks: tuple[str, ...] = ()
    phase: str = ""
    stages: tuple[str, ...] = ()
    time: str = ""
    attempts: int = 0
    created: str = ""
    start: str = ""
    labels: dict[str, str] | None = None
    message: str = ""
    metrics: dict[str, str] | None = None
    name: str = ""
    parent: str = ""
    reruns: tuple[str, ...] = ()
    series: str = ""
    slot: str = ""
    url: str = ""
    basis: str = ""
    end: str = ""
    evidence: Findings | None = None
    reason: str = ""
    word: str = ""
    attempt_history: tuple[AttemptEntry, ...] = ()
    fold: int = 0
    reported_as: str = ""


class CommandEntry(msgspec.Struct, omit_defaults=True, tag="command", tag_field="kind"):
    """An action request for an executor.

    `id` is the idempotency key, `attempt` counts up to `budget`, and `expires_after` is in ns of log time. The field
    `requested_by` is the operator, unless a compensation made the request.
    """

    action: str
    attempt: int
    budget: int
    contract: tuple[str, str]
    epoch: int
    expires_after: str
    id: str
    job: str
    time: str
    labels: dict[str, str] | None = None
    name: str = ""
    requested_by: str = ""
    series: str = ""
    slot: str = ""


class OutcomeEntry(msgspec.Struct, omit_defaults=True, gc=False):
    """A job's outcome, or an amendment that corrects the outcome entry with the index `amends`.

    An amendment's class is `outcome` if the outcome or its reasons changed, and `evidence` if only times or counts
    became known.
    """

    actual: dict[str, str]
    attempts: int
    contract: tuple[str, str]
    delta: dict[str, str]
    expected: dict[str, str]
    job: str
    kind: str
    outcome: str
    phase: str
    amends: int = 0
    cls: str = msgspec.field(name="class", default="")
    created: str = ""
    end: str = ""
    marks: tuple[str, ...] = ()
    parts: int = 0
    reason: str = ""
    stages: tuple[str, ...] = ()
    start: str = ""
    time: str = ""
    word: str = ""
    labels: dict[str, str] | None = None
    message: str = ""
    metrics: dict[str, str] | None = None
    name: str = ""
    parent: str = ""
    reruns: tuple[str, ...] = ()
    series: str = ""
    slot: str = ""
    url: str = ""
    basis: str = ""
    evidence: Findings | None = None
    stored: str = ""
    arrived: str = ""
    sender: str = ""
    attempt_history: tuple[AttemptEntry, ...] = ()
    fold: int = 0
    reported_as: str = ""

    @property
    def verdict(self) -> tuple[object, ...]:
        """The fields that make up the outcome and its reasons, as a tuple for comparison."""
        return (self.outcome, self.phase, self.reason, self.delta, CUT_SHORT in self.marks)

    @property
    def statement(self) -> tuple[object, ...]:
        """All fields that a late event can change, as a tuple for deciding whether an amendment is needed."""
        times = (self.attempts, self.created, self.end, self.start, self.parts, self.stages)
        return (*self.verdict, self.actual, self.marks, self.word, times, self.basis, self.attempt_history)


class DigestEntry(msgspec.Struct, tag="digest", tag_field="kind"):
    """A digest of the fold's whole state after input record `position`. `items` is the number of state items."""

    digest: str
    items: int
    position: int


class BeyondMemoryEntry(msgspec.Struct, omit_defaults=True, tag="beyond-memory", tag_field="kind"):
    """Reports an event for an unknown job that may have finished and been evicted.

    Such an event never opens a new job.
    """

    horizon: str
    job: str
    length: int
    position: int
    sha256: str


Entry = RejectedEntry | ControlEntry | DeltaEntry | CommandEntry | OutcomeEntry | DigestEntry | BeyondMemoryEntry

RANKS = {
    "rejected": 0,
    "control": 1,
    "delta": 2,
    "command": 3,
    "outcome": 4,
    "amendment": 5,
    "digest": 6,
    "beyond-memory": 7,
}


def encode_entry(entry: Entry) -> bytes:
    """Canonical bytes of an entry."""
    return encode(entry)

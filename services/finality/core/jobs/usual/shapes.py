"""Usual events and their outcomes as structs, so that decoder and encoder do what else takes a Python call a field.

What is read here is less than `event.py` allows, never more; what is written are the bytes of `entries.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal

import msgspec

from finality.core.event import MAX_ATTEMPT, MAX_MESSAGE, MAX_REASON, MAX_SERIES, MAX_TIME, MAX_URL, MAX_WORD, PHASES
from finality.core.jobs.describing.description import Description
from finality.core.jobs.describing.in_entries import message_of
from finality.core.jobs.job import NO_TIME, Job
from finality.core.jobs.outcome import judge, outcome_of

__all__ = [
    "DescribedEvent",
    "Pending",
    "UsualEvent",
    "plain_delta",
    "plain_outcome",
    "read_described",
    "read_digits",
    "read_usual",
]

if TYPE_CHECKING:
    _Phase = str
else:  # the decoder gives these very texts, so all jobs share them
    _Phase = Literal[tuple(phase for phase in PHASES if phase != "UNKNOWN")]
_Attempt = Annotated[int, msgspec.Meta(ge=0, le=MAX_ATTEMPT)]


class UsualEvent(msgspec.Struct, kw_only=True, forbid_unknown_fields=True, gc=False):
    """The fields that a usual event may have; see `Event`. The decoder is quickest in the order in which they come."""

    at: str = ""
    attempt: _Attempt = 0
    created: str = ""
    end: str = ""
    job: str
    labels: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    max_attempts: _Attempt = 0
    name: str = ""
    parent: str = ""
    phase: _Phase
    precision: str = ""
    reason: Annotated[str, msgspec.Meta(max_length=MAX_REASON, pattern=r"\A[A-Z0-9_]*\Z")] = ""
    revision: str = ""
    revision_epoch: str = ""
    root: str = ""
    snapshot: bool = False
    start: str = ""
    word: Annotated[str, msgspec.Meta(max_length=MAX_WORD)] = ""


class DescribedEvent(UsualEvent, kw_only=True, forbid_unknown_fields=True, gc=False):
    """A usual event of fold version 3."""

    labels: dict[str, str] = {}  # msgspec copies it
    message: Annotated[str, msgspec.Meta(max_length=MAX_MESSAGE)] = ""
    series: Annotated[str, msgspec.Meta(max_length=MAX_SERIES)] = ""
    slot: str = ""
    url: Annotated[str, msgspec.Meta(max_length=MAX_URL)] = ""


class Pending(msgspec.Struct, gc=False):
    """The parts of a delta that all open plain jobs of one contract and phase share, already encoded."""

    signature: str
    actual: msgspec.Raw
    contract: msgspec.Raw
    delta: msgspec.Raw
    expected: msgspec.Raw


class _Delta(msgspec.Struct, omit_defaults=True, gc=False):
    """The fields of `DeltaEntry` that a plain job has, in the order of their names."""

    actual: msgspec.Raw
    attempts: int = 0
    cls: str | None = msgspec.field(name="class", default=None)
    contract: msgspec.Raw | None = None
    created: str | None = None
    delta: msgspec.Raw | None = None
    expected: msgspec.Raw | None = None
    job: str | None = None
    kind: str | None = None
    labels: dict[str, str] | None = None
    message: str | None = None
    name: str | None = None
    parent: str | None = None
    phase: str | None = None
    series: str | None = None
    slot: str | None = None
    start: str | None = None
    time: str | None = None
    url: str | None = None


class _Outcome(msgspec.Struct, omit_defaults=True, gc=False):
    """The fields of `OutcomeEntry` that a plain job has, in the order of their names: nobody has to sort them."""

    actual: dict[str, str]
    attempts: int
    contract: tuple[str, str]
    created: str | None = None
    delta: dict[str, str] | None = None
    end: str | None = None
    expected: dict[str, str] | None = None
    job: str | None = None
    kind: str | None = None
    labels: dict[str, str] | None = None
    message: str | None = None
    name: str | None = None
    outcome: str | None = None
    parent: str | None = None
    phase: str | None = None
    reason: str | None = None
    series: str | None = None
    slot: str | None = None
    start: str | None = None
    time: str | None = None
    url: str | None = None
    word: str | None = None


read_usual = msgspec.json.Decoder(UsualEvent).decode
read_described = msgspec.json.Decoder(DescribedEvent).decode
# For a text of digits only. JSON has one form of each such number, as `is_time` asks (RFC 8259, section 6).
read_digits = msgspec.json.Decoder(Annotated[int, msgspec.Meta(le=MAX_TIME)]).decode
_encode = msgspec.json.Encoder(order="deterministic").encode


def plain_outcome(job: Job, log_time: int) -> bytes:
    """The outcome entry of an ended job without rare fields, flags or conflicting claims."""
    contract, created, start, end = job.contract, job.created, job.start, job.end
    actual, delta = judge(job, contract)
    entry = _Outcome(
        actual,
        job.attempts,
        (contract.name, contract.version),
        None if created == NO_TIME else f"{created}",
        delta,
        None if end == NO_TIME else f"{end}",
        contract.expected,
        job.key,
        "outcome",
    )
    entry.outcome, entry.phase = outcome_of(job, contract, delta, 0), job.phase
    entry.reason, entry.word, entry.time = job.reason or None, job.word or None, f"{log_time}"
    if start != NO_TIME:
        entry.start = f"{start}"
    if job.description is not None:
        _describe(entry, job, job.description, is_whole=True)
    return _encode(entry)


def plain_delta(job: Job, shared: Pending, log_time: int, version: int, is_whole: bool) -> bytes:
    """The delta entry of an open plain job that is not due. is_whole: it carries the job's description."""
    entry = _Delta(shared.actual, 0, "pending", shared.contract, None, shared.delta, shared.expected, job.key, "delta")
    entry.phase, entry.time = job.phase, f"{log_time}"
    if version >= 3:
        if job.created != NO_TIME:
            entry.created = f"{job.created}"
        if job.starts or job.numbered:
            entry.attempts, start = job.attempts, job.start
            entry.start = None if start == NO_TIME else f"{start}"
        if job.description is not None:
            _describe(entry, job, job.description, is_whole)
    return _encode(entry)


def _describe(entry: _Delta | _Outcome, job: Job, description: Description, is_whole: bool) -> None:
    if description.message is not None:
        entry.message = message_of(job) or None
    if is_whole:
        whole = description.whole
        entry.name, entry.series, entry.labels = whole.name or None, whole.series or None, whole.labels or None
        entry.parent, entry.url, entry.slot = whole.parent or None, whole.url or None, description.slot or None

"""Structs for the fast path, so that msgspec validates and encodes fields without a Python call for each one.

The decoders accept a subset of what `event.py` allows, and the encoders produce the same bytes as `entries.py`.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Annotated, Literal

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.event import (
    ENDED,
    MAX_ATTEMPT,
    MAX_MESSAGE,
    MAX_REASON,
    MAX_SERIES,
    MAX_TIME,
    MAX_URL,
    MAX_WORD,
    PHASES,
)
from finality.core.jobs.describing.description import Description
from finality.core.jobs.describing.entry_fields import message_of
from finality.core.jobs.job import NO_TIME, Job
from finality.core.jobs.outcome import judge, outcome_of
from finality.core.jobs.unmet_requirements import UnmetTerms

__all__ = [
    "DescribedEvent",
    "Pending",
    "StoredEvent",
    "UsualEvent",
    "pending_of",
    "plain_delta",
    "plain_outcome",
    "read_described",
    "read_digits",
    "read_stored",
    "read_usual",
]

if TYPE_CHECKING:
    _Phase = str
else:  # The decoder returns these exact string objects, so all jobs share them.
    _Phase = Literal[tuple(phase for phase in PHASES if phase != "UNKNOWN")]
_Items = dict[str, str] | msgspec.Raw
_Attempt = Annotated[int, msgspec.Meta(ge=0, le=MAX_ATTEMPT)]


class UsualEvent(msgspec.Struct, kw_only=True, forbid_unknown_fields=True, gc=False):
    """The `Event` fields that the fast path accepts. Decoding is fastest if they are declared in their JSON order."""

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
    """A fast-path event of fold version 3."""

    labels: dict[str, str] = {}  # msgspec copies it
    message: Annotated[str, msgspec.Meta(max_length=MAX_MESSAGE)] = ""
    series: Annotated[str, msgspec.Meta(max_length=MAX_SERIES)] = ""
    slot: str = ""
    url: Annotated[str, msgspec.Meta(max_length=MAX_URL)] = ""


class StoredEvent(DescribedEvent, kw_only=True, forbid_unknown_fields=True, gc=False):
    """A fast-path event of fold version 4."""

    stored: str = ""


class Pending(msgspec.Struct, gc=False):
    """The pre-encoded JSON fragments that the fast path reuses in the deltas of all open jobs with one contract and
    phase.

    Each job's `attempts` is inserted after `actual`, its `created` after `contract`, and its key after `items`.
    """

    signature: str
    actual: bytes
    contract: bytes
    items: bytes
    phase: bytes


class _Described(msgspec.Struct, omit_defaults=True, gc=False):
    """The fields of a delta from `kind` on, in the order of their names."""

    kind: str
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
    """The fields of `OutcomeEntry` that the fast path writes, in alphabetical order so that encoding needs no sort."""

    actual: _Items
    attempts: int
    contract: msgspec.Raw
    created: str | None = None
    delta: _Items | None = None
    end: str | None = None
    expected: msgspec.Raw | None = None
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
    stored: str | None = None
    time: str | None = None
    url: str | None = None
    word: str | None = None


read_usual = msgspec.json.Decoder(UsualEvent).decode
read_described = msgspec.json.Decoder(DescribedEvent).decode
read_stored = msgspec.json.Decoder(StoredEvent).decode
# Parses a string of digits. JSON allows only the canonical form that `is_time` requires (RFC 8259, section 6).
read_digits = msgspec.json.Decoder(Annotated[int, msgspec.Meta(le=MAX_TIME)]).decode
_encode = msgspec.json.Encoder(order="deterministic").encode


@lru_cache(4_096)
def _shared_of(contract: Contract) -> tuple[msgspec.Raw, msgspec.Raw, dict[str, tuple[_Items, _Items, str]]]:
    """Pre-encode the parts of an outcome entry that depend only on the contract: `contract` and `expected`.

    If the contract requires only a phase, also (actual, delta, outcome) for each terminal phase.
    """
    by_phase: dict[str, tuple[_Items, _Items, str]] = {}
    for phase in ENDED if contract.verdicts is not None else ():
        job = Job("", contract, phase=phase)
        actual, delta = judge(job, contract)
        by_phase[phase] = (
            msgspec.Raw(_encode(actual)),
            msgspec.Raw(_encode(delta)),
            outcome_of(job, contract, delta, 0),
        )
    return msgspec.Raw(_encode((contract.name, contract.version))), msgspec.Raw(_encode(contract.expected)), by_phase


def plain_outcome(job: Job, log_time: int) -> bytes:
    """Encode the outcome entry of an ended job without rare fields, flags or conflicting reports."""
    contract = job.contract
    created = job.created
    end = job.end
    starts = job.starts
    attempts, start = (job.attempts, job.start) if job.numbered else (len(starts), starts[-1] if starts else NO_TIME)
    named, expected, by_phase = _shared_of(contract)
    if by_phase:
        actual, delta, outcome = by_phase[job.phase]
    else:
        actual, delta = judge(job, contract)
        outcome = outcome_of(job, contract, delta, 0)
    entry = _Outcome(
        actual,
        attempts,
        named,
        None if created == NO_TIME else f"{created}",
        delta,
        None if end == NO_TIME else f"{end}",
        expected,
        job.key,
        "outcome",
        None,
        None,
        None,
        outcome,
        None,
        job.phase,
        job.reason or None,
        None,
        None,
        None if start == NO_TIME else f"{start}",
        f"{job.stored}" if job.is_v4 else None,
        f"{log_time}",
        None,
        job.word or None,
    )
    if job.description is not None:
        _describe(entry, job, job.description, is_whole=True)
    return _encode(entry)


def pending_of(contract: Contract, phase: str, lack: UnmetTerms) -> Pending:
    """Pre-encode the JSON fragments that all pending deltas with this contract and phase have in common."""
    return Pending(
        lack.signature,
        b'{"actual":' + _encode(lack.actual),
        b',"class":"pending","contract":' + _encode((contract.name, contract.version)),
        b',"delta":%b,"expected":%b,"job":' % (_encode(lack.delta), _encode(lack.expected)),
        b',"kind":"delta","phase":' + _encode(phase),
    )


def plain_delta(job: Job, shared: Pending, log_time: int, version: int, is_whole: bool) -> bytes:
    """Encode the pending delta entry of an open job on the fast path.

    With `is_whole`, the entry includes the job's full description.
    """
    attempts = created = b""
    start = NO_TIME
    if version >= 3:
        if job.created != NO_TIME:
            created = b',"created":"' + _encode(job.created) + b'"'
        if job.numbered:
            attempts = b',"attempts":' + _encode(job.attempts)
            start = job.start
        elif job.starts:
            attempts = b',"attempts":' + _encode(len(job.starts))
            start = job.starts[-1]
    if job.description is not None:
        rest = _Described("delta", phase=job.phase, start=None if start == NO_TIME else f"{start}", time=f"{log_time}")
        _describe(rest, job, job.description, is_whole)
        head = b","
        time = _encode(rest)[1:]
        tail = b""
    else:
        head = shared.phase + (b',"time":"' if start == NO_TIME else b',"start":"' + _encode(start) + b'","time":"')
        time = _encode(log_time)
        tail = b'"}'
    return b"".join(
        (shared.actual, attempts, shared.contract, created, shared.items, _encode(job.key), head, time, tail)
    )


def _describe(entry: _Described | _Outcome, job: Job, description: Description, is_whole: bool) -> None:
    if description.message is not None:
        entry.message = message_of(job) or None
    whole = description.whole
    entry.name, entry.series = whole.name or None, whole.series or None
    if is_whole:
        entry.labels, entry.parent = whole.labels or None, whole.parent or None
        entry.url, entry.slot = whole.url or None, description.slot or None

"""Usual events and their outcomes as structs, so that decoder and encoder do what else takes a Python call a field.

What is read here is less than `event.py` allows, never more; what is written are the bytes of `entries.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal

import msgspec

from finality.core.event import MAX_ATTEMPT, MAX_REASON, MAX_TIME, MAX_WORD, PHASES
from finality.core.jobs.job import NO_TIME, Job
from finality.core.jobs.outcome import judge, outcome_of

__all__ = ["UsualEvent", "plain_outcome", "read_digits", "read_usual"]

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
    outcome: str | None = None
    phase: str | None = None
    reason: str | None = None
    start: str | None = None
    time: str | None = None
    word: str | None = None


read_usual = msgspec.json.Decoder(UsualEvent).decode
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
        outcome_of(job, contract, delta, 0),
        job.phase,
        job.reason or None,
        None if start == NO_TIME else f"{start}",
        f"{log_time}",
        job.word or None,
    )
    return _encode(entry)

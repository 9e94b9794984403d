"""The input record in which the validator reports what other runs mean for a job's terms.

Only Finality's own components write to the input log, and ingest never writes this kind, so producers cannot forge it.
"""

from __future__ import annotations

import re
from typing import Literal

import msgspec

from finality.core.errors import Rejected
from finality.core.hashing import MAX_INT

__all__ = ["MAX_ACTUAL", "MAX_EVIDENCE", "MAY_BE_LOST", "EvidenceRecord", "Finding", "Findings", "decode_evidence"]

MAX_EVIDENCE = 16_384  # bytes
MAY_BE_LOST = "its report may have been lost"  # This text of a finding gives the mark GAP_IN_REPORTS.
MAX_ACTUAL = 200  # characters
_TEXT = re.compile(r"[ -~]*")


class Finding(msgspec.Struct, frozen=True, forbid_unknown_fields=True, gc=False):
    """The result for one term. job: the upstream or follow-up run, or the oldest run of a baseline; "" for none."""

    actual: str
    job: str
    verdict: Literal["MET", "UNMET", "UNKNOWN", "NO_HISTORY"]


class Findings(msgspec.Struct, frozen=True, forbid_unknown_fields=True, gc=False):
    """The findings by item. `basis` hashes the job facts that they refer to. The highest `number` wins."""

    basis: str = ""
    items: dict[str, Finding] = {}
    number: int = 0


class EvidenceRecord(msgspec.Struct, frozen=True, forbid_unknown_fields=True, gc=False):
    """`Findings` with the key of their job."""

    basis: str
    items: dict[str, Finding]
    job: str
    number: int


_decode = msgspec.json.Decoder(EvidenceRecord).decode


def decode_evidence(value: bytes) -> EvidenceRecord:
    """The record in a value. Raises `Rejected`."""
    if len(value) > MAX_EVIDENCE or not value.isascii():
        raise Rejected("BAD_EVIDENCE")
    try:
        record = _decode(value)
    except msgspec.DecodeError:
        raise Rejected("BAD_EVIDENCE") from None
    texts = [(record.basis, 16)]
    for finding in record.items.values():
        texts += [(finding.actual, MAX_ACTUAL), (finding.job, 512)]
    is_sound = all(len(text) <= longest and _TEXT.fullmatch(text) for text, longest in texts)
    if not (is_sound and 0 < record.number <= MAX_INT):
        raise Rejected("BAD_EVIDENCE")
    return record

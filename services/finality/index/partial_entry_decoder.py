"""Decodes only the fields that decide whether an entry must be written, in half the time of a whole `StoredRun`."""

from __future__ import annotations

import msgspec

from finality.core.event import ENDED
from finality.index.miss_definition import miss_cause

_EMPTY = msgspec.Raw(b"{}")


class EntryHead(msgspec.Struct, gc=False):
    """A subset of the fields of `StoredRun`. Those from `name` on are all that a delta or an outcome can inherit."""

    kind: str = ""
    job: str = ""
    contract: tuple[str, str] = ("", "")
    delta: msgspec.Raw = _EMPTY
    marks: tuple[str, ...] = ()
    outcome: str = ""
    phase: str = ""
    reason: str = ""
    reruns: tuple[str, ...] = ()
    name: str = ""
    series: str = ""
    labels: msgspec.Raw = _EMPTY
    fold: int = 0
    url: str = ""
    created: str | None = ""
    start: str | None = ""
    attempts: int | None = None
    metrics: msgspec.Raw = _EMPTY
    parent: str = ""
    slot: str = ""

    def given_fields(self) -> int:
        """One bit for each inheritable field that has a value."""
        return (
            (1 if self.name else 0)
            | (2 if self.series else 0)
            | (4 if self.labels != _EMPTY else 0)
            | (8 if self.url else 0)
            | (16 if self.created else 0)
            | (32 if self.start else 0)
            | (64 if self.attempts else 0)
            | (128 if self.metrics != _EMPTY else 0)
            | (256 if self.parent else 0)
            | (512 if self.slot else 0)
            | (1024 if self.fold else 0)
        )

    def is_miss(self) -> bool:
        """Whether the entry itself is a miss."""
        return bool(miss_cause(self.outcome, self.phase, self.contract[0], self.marks))

    def has_result(self) -> bool:
        """Whether a later attempt could inherit a result from this open run."""
        return self.phase in ENDED or b'"deadline"' in bytes(self.delta)

    def has_further_attempt(self) -> bool:
        """Whether the run has been retried, has reruns, or is itself a rerun."""
        return (self.attempts or 0) > 1 or bool(self.reruns) or "RERUN" in self.marks


decode_head = msgspec.json.Decoder(EntryHead).decode

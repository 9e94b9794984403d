"""Records when the API last rejected a report because of its credentials, for the overview and for missed slots.

Any caller can cause this note. It therefore holds only a time, is written at most once a minute, and only ever adds a
hint. It must never change a verdict or open an alert. All times are ns UTC.
"""

from __future__ import annotations

import msgspec

from finality.calendar.compiled import is_rolling, schedule_of
from finality.core.contracts.document import Expect
from finality.core.note_collections import Collection, after_days
from finality.core.notes import Notes
from finality.index.runs import StoredRun

__all__ = ["last_rejection", "record_rejection", "rejection_hint"]

_INTERVAL_NS = 60 * 10**9  # between two writes
_EARLY_NS = 60 * 10**9  # A run may report this long before its slot.
_KEY = "latest"
_HINT = "Finality has rejected reports without a valid token and cannot tell whose they were, so check this job's token"


class _Rejection(msgspec.Struct, frozen=True):
    at: int


_REJECTIONS = Collection(
    "rejected-report",
    _Rejection,
    key=_KEY,
    about="When the API last rejected a report because of its credentials",
    expiry=after_days(35),
)


def last_rejection(notes: Notes, now: int) -> int:
    """Return when a report was last rejected, to the minute, or 0."""
    rejection = _REJECTIONS.get(notes, _KEY, now)
    return 0 if rejection is None else rejection.at * 10**6


def record_rejection(notes: Notes, now: int) -> None:
    """Record that a report has just been rejected. Only the thread that owns `notes` may call this."""
    if abs(now - last_rejection(notes, now)) >= _INTERVAL_NS:
        _REJECTIONS.put(notes, _KEY, _Rejection(now // 10**6), now)


def rejection_hint(run: StoredRun, expect: Expect | None, notes: Notes, now: int) -> str:
    """Return a remark if `run` is a missed slot whose report may have been rejected, or "".

    Neither the sender nor the exact time of a rejection is known, so the remark claims neither.
    """
    if run.reason != "NEVER_BEGAN" or not (rejected_at := last_rejection(notes, now)):
        return ""
    # Any run since the previous one would have met a rolling schedule.
    early_ns = schedule_of(expect).interval if expect is not None and is_rolling(expect) else _EARLY_NS
    return _HINT if rejected_at + _INTERVAL_NS >= run.slot_ns - early_ns else ""

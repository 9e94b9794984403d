"""Notices that runs keep a constant distance from their slots, which suggests a wrong time zone."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Sequence

__all__ = ["zone_hint"]

_QUARTER = 900 * 10**9  # Time zones differ by multiples of this.
_MOST_QUARTERS = 14 * 4
_LEAST_MISSED = 3
_SHARE = 0.8


def zone_hint(missed: Sequence[int], starts: Sequence[int], zone: str) -> str:
    """Return a hint that the time zone may be wrong if runs start at a constant offset from the missed slots, or "".

    `starts` are the starts of the runs that filled no slot. Times are in ns.
    """
    ordered, counts = sorted(starts), Counter[int]()
    for slot in missed:
        at = bisect_left(ordered, slot)
        near = {(start - slot + _QUARTER // 3) // _QUARTER for start in ordered[max(0, at - 1) : at + 1]}
        counts.update(one for one in near if 2 <= abs(one) <= _MOST_QUARTERS)
    # A clock change within the recording moves some of the runs by an hour.
    totals = {one: count + max(counts[one - 4], counts[one + 4]) for one, count in counts.items()}
    best = max(counts, key=lambda one: (totals[one], counts[one], -abs(one)), default=0)
    if not best or totals[best] < max(_LEAST_MISSED, _SHARE * len(missed)):
        return ""
    distance = f"{abs(best) / 4:g} hour{'s' * (abs(best) != 4)} {'after' if best > 0 else 'before'}"
    return f"its runs start about {distance} the missed slots; if the scheduler does not use {zone}, set expect.zone"

"""Defines the flags in an entry's `marks`, and the rule that recognizes an imported historical
run.
"""

from __future__ import annotations

from collections.abc import Container

from finality.core.event import DELAYED

OVERDUE = "OVERDUE"  # The run is open beyond `latency`, or RUNNING beyond `runTime`.
CUT_SHORT = "CUT_SHORT"  # The run was cancelled although it was a scheduled run or had exceeded a time limit.
LAUNCH_ONLY = "LAUNCH_ONLY"  # The run only started work whose result it cannot know, so it is neither met nor missed.
HISTORY = "HISTORY"  # The sender marked the run as imported.
GAP_IN_REPORTS = "GAP_IN_REPORTS"  # The run was open during an outage, so its ending may have been lost.


def is_history(stored: str, end: str, reason: str, labels: Container[str], marks: Container[str], max_age: int) -> bool:
    """Whether a run was marked as imported, or had ended over `max_age` ns before Finality stored its first event.

    The other arguments are the fields of the run's entry.
    """
    if HISTORY in marks:
        return True
    if stored in ("", "0") or not end or reason == "NEVER_BEGAN" or DELAYED in labels:
        return False
    return int(end) + max_age < int(stored)

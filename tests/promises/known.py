"""The kinds of violations that Finality is known to have. Any other kind fails CI.

Each bug has the circumstance that `kinds.py` finds, what goes wrong, and the symptoms that it has shown. A test fails
when a bug no longer appears with its seed. If it was fixed, delete it here, and its circumstance in `kinds.py`.
"""

from __future__ import annotations

from typing import NamedTuple


class Bug(NamedTuple):
    circumstance: str
    text: str
    symptoms: tuple[str, ...]
    seed: int | str  # of a day or a story in which it appears, or the name of a story in `saved`


BUGS = (
    Bug(
        "other phase after a limit",
        "A run that leaves RUNNING beyond its `runTime`, but before its timer has fired, is never shown as overdue.",
        ("2 never shown", "8 not counted"),
        seed="1.4",
    ),
    Bug(
        "action without a rerun",
        "The alert of a run whose action starts no rerun can end late.",
        ("4 late ending",),
        seed="4.20",
    ),
    Bug(
        "many labels",
        "The limit on labels drops those of `splitBy`, so no later success recovers such a miss.",
        ("4 no recovery", "4 late ending"),
        seed="4.14",
    ),
    Bug(
        "make-up run of a lost slot",
        "If a failover loses a missed slot, its make-up run counts beside the run that reports late for that slot.",
        ("8 counted twice",),
        seed=100_000_176,
    ),
    Bug(
        "overdue run that is closed after 30 days",
        "If the alert of an overdue run has ended a week before the run is closed as stale, that opens another one.",
        ("4 second opening for one run",),
        seed="5.9",
    ),
)
KNOWN = {f"{symptom}: {bug.circumstance}": bug for bug in BUGS for symptom in bug.symptoms}

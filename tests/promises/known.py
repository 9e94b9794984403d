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
        "cancelled rerun",
        "Cancelling a rerun erases the failure.",
        ("2 never shown", "3 never heard", "4 false recovery", "8 not counted"),
        seed="6.10",
    ),
    Bug(
        "hung rerun",
        "A compensation's rerun that hangs hides the failure, and an operator's is taken for a second miss.",
        (
            "2 never shown",
            "3 never heard",
            "4 late ending",
            "4 second opening for one run",
            "8 counted twice",
            "8 not counted",
        ),
        seed="3.3",
    ),
    Bug(
        "rerun that fails after the next start",
        "A run that started before the rerun failed passes for its recovery.",
        ("4 false recovery",),
        seed=770016,
    ),
    Bug(
        "root cancelled during a gap",
        "A dependant that is judged before its cancelled upstream run opens an alert of its own.",
        ("4 second opening for a dependant",),
        seed=770018,
    ),
    Bug(
        "further attempt",
        "A further attempt makes its run UNPROVEN while it is open, and its failure can pass for a recovery.",
        (
            "3 never heard",
            "4 false recovery",
            "4 late ending",
            "4 second opening for one run",
            "5 healthy run reported",
            "8 counted wrongly",
        ),
        seed="1.1",
    ),
    Bug(
        "other phase after a limit",
        "An overdue run that reports another open phase leaves the report, and its alert never ends.",
        (
            "2 never shown",
            "3 never heard",
            "4 late ending",
            "4 no ending",
            "4 no recovery",
            "4 second opening for one run",
            "8 not counted",
        ),
        seed="1.4",
    ),
    Bug(
        "overdue run whose ending was lost",
        "If a failover loses the ending of an overdue run, no later success ends its alert.",
        ("3 never heard", "4 no recovery"),
        seed=53,
    ),
    Bug(
        "action without a rerun",
        "An action that starts no rerun delays the miss until its request has expired.",
        (
            "2 never shown",
            "2 shown late",
            "3 heard late",
            "3 never heard",
            "4 false recovery",
            "4 late ending",
            "4 no ending",
            "8 not counted",
        ),
        seed="1.13",
    ),
    Bug(
        "earlier run without an ending",
        "A make-up run starts although the series' latest run is still open.",
        ("5 make-up run beside an open run",),
        seed="1.17",
    ),
    Bug(
        "removal",
        "An alert stays open after its contract was removed.",
        ("4 late ending", "4 no ending"),
        seed="1.12",
    ),
    Bug(
        "contract that has been removed",
        "After a removal, messages lack the contract's owner, even if it is applied again.",
        ("4 wrong owner",),
        seed="removed-contract",
    ),
    Bug(
        "many labels",
        "The limit on labels drops those of `splitBy`, so one host's runs answer for another's.",
        ("3 never heard", "4 false recovery"),
        seed="3.9",
    ),
    Bug(
        "key of an excused run",
        "An old excuse hides the miss of a new run with the same key.",
        ("3 false receipt silenced", "3 never heard"),
        seed="1.3",
    ),
    Bug(
        "key of an earlier miss",
        "If the site forgets a job before its receipt, a new run with that key is taken for the old miss.",
        ("3 never heard",),
        seed="key-of-an-earlier-miss",
    ),
    Bug(
        "first report after the grace period",
        "A punctual run that reports after its slot was missed does not repair it if a retry started late.",
        ("8 counted wrongly",),
        seed="2.20",
    ),
    Bug(
        "manual run beside a missed slot",
        "A manual run that starts in the grace period of a missed slot is taken for that slot's, and is not notified.",
        ("3 never heard",),
        seed="manual-run",
    ),
    Bug(
        "new schedule",
        "A new schedule's budget is too small for alerts, and too large for the report's verdict.",
        ("5 groundless BUDGET", "8 false verdict met"),
        seed="1.5",
    ),
    Bug(
        "silence",
        "A silence on a series does not cover its budget, and the miss later opens a second alert.",
        ("4 message about a budget during a silence", "4 second opening for a budget"),
        seed="4.18",
    ),
    Bug(
        "miss below the threshold",
        "A budget alert for a miss that was not sent is not joined by the rest of its incident.",
        ("4 second opening for a budget",),
        seed="6.15",
    ),
    Bug(
        "budget after a restart",
        "A restart sends an update for a budget that is known.",
        ("4 update without news",),
        seed="7.1",
    ),
    Bug(
        "receiver down",
        "An opening that had to wait is followed by an empty update.",
        ("4 update without news",),
        seed="3.12",
    ),
    Bug(
        "output of a script",
        "A script's alert shows the line above its error.",
        ("4 wrong error",),
        seed="2.2",
    ),
    Bug(
        "incident",
        "A message about an incident has the owner of a dependant.",
        ("4 wrong owner",),
        seed="1.18",
    ),
    Bug(
        "reminder of a forecast",
        "A reminder says that 0 jobs are likely to be late.",
        ("4 message about no run",),
        seed="3.18",
    ),
    Bug(
        "system alert",
        "When the validator returns, it repeats a system alert that the API has sent for it.",
        ("4 notification repeated",),
        seed="1.3",
    ),
    Bug(
        "time limit across several outages",
        "Each outage starts the wait of an overdue run again, so it expires more than a minute late.",
        ("2 shown late", "3 heard late"),
        seed="several-outages",
    ),
)
KNOWN = {f"{symptom}: {bug.circumstance}": bug for bug in BUGS for symptom in bug.symptoms}

"""Groups violations into kinds. Nothing here decides whether a promise was broken.

A kind is the promise, the symptom, and a circumstance that may explain it. The circumstance is a fault of the site or a
late report, and only helps to group the violations.
"""

from __future__ import annotations

from promises.faults import SITE_SWITCHES
from promises.truth import is_punctual

UNEXPLAINED = "no special circumstance"
_FAULTS = {
    "source": "paused Source",
    "second-validator": "second validator",
    "receiver-503": "receiver down",
    "lost-response": "receiver down",
    "switchover": "switchover",
    "failover": "failover",
    "jump": "jump in time",
}


def kind_of(judge, violation):
    circumstance = next(_circumstances(judge, violation), UNEXPLAINED)
    return f"{violation.promise} {violation.symptom}: {circumstance}"


def _circumstances(judge, violation):
    run = violation.run
    since = violation.at - 30 if run is None else (run.upstream or run).due - 45
    for fault in reversed(judge.faults_between(since, violation.at + 90 * (violation.promise == 8))):
        if fault.stops_site or fault.kind == "source" or violation.promise in (3, 4, 6):
            yield _FAULTS.get(fault.kind, "outage")
    if run is not None and not is_punctual(run):
        yield "late reports"
    yield from (
        f"after a {fault.kind}" for fault in judge.faults_between(0, violation.at) if fault.kind in SITE_SWITCHES
    )

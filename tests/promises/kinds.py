"""Sorts violations into kinds. Nothing here decides whether a promise was broken.

A kind is the promise, the symptom, and a circumstance that may explain it. Each circumstance is a fact about the
company, and is as narrow as the known bug that it stands for, so that it hides few others.
"""

from __future__ import annotations

from promises.faults import TAKEOVERS
from promises.known import KNOWN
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
_ABOUT_AN_ALERT = ("no recovery", "no ending", "late ending", "heard")
_MOST_LABELS = 32
_STALE_S = 30 * 86_400


def kind_of(judge, violation):
    """If several circumstances apply, a known kind comes first."""
    circumstances = [*_circumstances(judge, violation), UNEXPLAINED]
    kinds = [f"{violation.promise} {violation.symptom}: {circumstance}" for circumstance in circumstances]
    return next((kind for kind in kinds if kind in KNOWN), kinds[0])


def _circumstances(judge, violation):
    run = violation.run
    if run is not None:
        yield from _of_the_run(run)
    if run is not None and any(word in violation.symptom for word in _ABOUT_AN_ALERT):
        for other in _neighbours(judge, run, violation.at):
            yield from _of_the_run(other)
    yield from _of_the_site(judge, violation)


def _of_the_run(run):
    reports = [report for attempt in run.attempts if attempt.ending == "hung" for report in attempt.reports]
    if reports and reports[-1].kind not in ("RUNNING", "start"):
        yield "other phase after a limit"
    if "splitBy" in run.terms.spec and len(run.labels) > _MOST_LABELS:
        yield "many labels"
    if run.terms.action == "ticket" and run.actions:
        yield "action without a rerun"


def _neighbours(judge, run, at):
    """The runs whose misses can share an alert with this one's, latest first."""
    for other in reversed(judge.company.runs):
        is_related = other.place == run.place or other is run.upstream or other.upstream is run
        is_related = is_related or (run.terms.name and other.terms.place == run.terms.place)
        if is_related and other is not run and other.due <= at and judge.misses_of[other]:
            yield other


def _of_the_site(judge, violation):
    run = violation.run
    since = violation.at - 30 if run is None else (run.upstream or run).due - 45
    for fault in reversed(judge.faults(since, violation.at + 90 * (violation.promise == 8))):
        if fault.stops_site or fault.kind == "source" or violation.promise in (3, 4, 6):
            yield _FAULTS.get(fault.kind, "outage")
    if run is not None and run.attempts and run.attempts[-1].ending == "hung" and violation.at > run.due + _STALE_S:
        yield "overdue run that is closed after 30 days"
    if run is not None and run.started_by("action") and not is_punctual(run):
        faults = judge.faults(run.due, run.due + run.terms.grace) if run.has_slot else ()
        yield from ["make-up run of a lost slot"] if any(fault.kind == "failover" for fault in faults) else []
    if run is not None and not is_punctual(run):
        yield "late reports"
    yield from (f"after a {fault.kind}" for fault in judge.faults(0, violation.at) if fault.kind in TAKEOVERS)

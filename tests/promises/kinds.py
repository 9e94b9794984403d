"""Sorts violations into kinds. Nothing here decides whether a promise was broken.

A kind is the promise, the symptom, and a circumstance that may explain it. Each circumstance is a fact about the
company, and is as narrow as the known bug that it stands for, so that it hides few others.
"""

from __future__ import annotations

from math import inf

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


def kind_of(judge, violation):
    """If several circumstances apply, a known kind comes first."""
    circumstances = [*_circumstances(judge, violation), UNEXPLAINED]
    kinds = [f"{violation.promise} {violation.symptom}: {circumstance}" for circumstance in circumstances]
    return next((kind for kind in kinds if kind in KNOWN), kinds[0])


def _circumstances(judge, violation):
    run = violation.run
    if run is None:
        yield from _without_a_run(judge, violation)
    else:
        yield from _of_the_message(judge, violation)
        yield from _of_the_run(judge, run)
        yield from _of_its_contract(judge, run, violation.at)
    if run is not None and any(word in violation.symptom for word in _ABOUT_AN_ALERT):
        for other in _neighbours(judge, run, violation.at):
            yield from _of_the_run(judge, other)
            yield from _of_its_contract(judge, other, violation.at)
    yield from _of_the_site(judge, violation)


def _without_a_run(judge, violation):
    repeated = [one for one in judge.seen.notifications if one.id == violation.detail]
    if repeated and repeated[0].data["cause"] == "SYSTEM":
        yield "system alert"
    if violation.symptom == "message about no run" and "likely to be late" in violation.detail:
        yield "reminder of a forecast"
    versions = [run.terms for run in judge.company.runs] + [terms for _, terms, _ in judge.company.changes]
    if any(violation.detail.startswith(f"{terms.name} is") and "expect" in terms.spec for terms in versions):
        yield "new schedule"


def _of_the_message(judge, violation):
    run = violation.run
    company = judge.company
    if run.series.channel in ("exec", "ping") and any("\n" in attempt.output for attempt in run.attempts):
        yield "output of a script"
    if violation.symptom == "wrong owner" and any(run.series.name in one.terms.upstream for one in company.runs):
        yield "incident"
    changes = [kind for at, terms, kind in company.changes if terms.place == run.terms.place and at < violation.at]
    if violation.symptom == "wrong owner" and "removal" in changes:
        yield "contract that has been removed"
    root = judge.root(run).attempts[-1:]
    if any(attempt.ending == "killed" and judge.gaps(attempt.end, attempt.end) for attempt in root):
        yield "root cancelled during a gap"
    if violation.symptom.startswith("make-up"):
        yield "earlier run without an ending"
    if violation.symptom == "update without news" and "objective" in run.terms.spec:
        restarts = [fault.begin for fault in company.faults if fault.kind in ("stop", "pause", "kafka", *TAKEOVERS)]
        restarts += [at for receiver in company.receivers for at in (receiver.since, receiver.until)]
        yield from ["budget after a restart"] if any(violation.at - 600 < at < violation.at for at in restarts) else []
    if "a budget" in violation.symptom or "BUDGET" in violation.symptom:
        own = [other for other in company.runs if other.terms.place == run.terms.place or other is run.upstream]
        silences = [one for one in company.silences if one.begin < violation.at and any(map(one.may_cover, own))]
        yield from ["silence"] if silences else []
        yield from ["miss below the threshold"] if any("failureThreshold" in one.terms.alerts for one in own) else []
        yield from ["new schedule"] if any("expect" in one.terms.spec for one in own) else []


def _of_the_run(judge, run):
    reruns = run.started_by("action", "operator")
    if any(attempt.ending == "killed" for attempt in reruns):
        yield "cancelled rerun"
    if any(attempt.ending == "hung" for attempt in reruns):
        yield "hung rerun"
    failures = [attempt.end for attempt in run.started_by("action") if attempt.ending == "failed"]
    if any(run.due < other.due < failure for other in judge.runs_at[run.place] for failure in failures):
        yield "rerun that fails after the next start"
    if run.started_by("person"):
        yield "further attempt"
    reports = [report for attempt in run.attempts if attempt.ending == "hung" for report in attempt.reports]
    if reports and reports[-1].kind not in ("RUNNING", "start"):
        yield "other phase after a limit"
    endings = [report for attempt in run.attempts for report in attempt.reports if report.kind == "end"]
    if any(report.is_lost and judge.reported.get(run, inf) < report.at for report in endings):
        yield "overdue run whose ending was lost"
    if "splitBy" in run.terms.spec and len(run.labels) > _MOST_LABELS:
        yield "many labels"
    for earlier in (other for other in judge.runs_at[run.place] if other.id == run.id and other.due < run.due):
        is_excused = any(one.kind == "excuse" for one in earlier.dismissals)
        yield "key of an excused run" if is_excused else "key of an earlier miss"
    own = run.started_by("scheduler")
    if run.has_slot and own and any(report.delay for report in own[0].reports):
        arrived = min(report.arrived for report in own[0].reports)
        yield from ["first report after the grace period"] if arrived > run.due + run.terms.grace - 5 else []
    empty = [other for other in judge.runs_at[run.place] if other.has_slot and not other.started_by("scheduler")]
    if run.trigger == "manual" and any(0 <= run.due - other.due <= other.terms.grace for other in empty):
        yield "manual run beside a missed slot"
    if run.terms.action == "ticket" and run.actions:
        yield "action without a rerun"


def _of_its_contract(judge, run, until):
    changes = [row for row in judge.company.changes if row[1].place == run.terms.place]
    for at, _, kind in changes:
        if kind == "removal" and run.due < at < until:
            yield "removal"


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
    if run is not None and run.attempts and run.attempts[-1].ending == "hung":
        outages = [fault for fault in judge.faults(run.due, violation.at) if fault.stops_site]
        yield from ["time limit across several outages"] if len(outages) > 1 else []
    if run is not None and not is_punctual(run):
        yield "late reports"
    yield from (f"after a {fault.kind}" for fault in judge.faults(0, violation.at) if fault.kind in TAKEOVERS)

"""Builds the attempts of a run so that it meets or breaks one chosen term, and meets all others."""

from __future__ import annotations

from dataclasses import dataclass, replace
from math import inf

from promises.model import Attempt, Intent, Report
from promises.plan import fail_with_error
from promises.stories.design import MAX_RETRIES, STAGES, WITHIN_S, job_name

EDGE_S = 2  # how far inside or outside a limit or a grace period a run is
USUAL_DURATION_S = 8
USUAL_METRICS = {"quality": 0.95, "errors": 0, "rows": 500}
EVIDENCE_S = 15  # The validator reports on other runs within this time.
BEHIND_S = 10  # how long after the next slot a run starts that is behind
START_TERMS = ("grace", "early", "behind")
_LATE_END_S = 80
_QUIET_S = 60
# For each term: the metrics that just meet it, and those that just break it. None leaves a metric out.
_METRICS = {
    "metrics": ({"quality": 0.9}, {"quality": 0.899}),
    "missing metric": ({}, {"quality": None}),
    "predicate": ({"errors": 4}, {"errors": 5}),
    "relative": ({"rows": 1_000}, {"rows": 1_001}),
    "relative minimum": ({"rows": 250}, {"rows": 249}),
}
_TRACEBACK = 'Traceback (most recent call last):\n  File "job.py", line 7, in load\n    row[key]\n    ~~~^^^^^\n'


@dataclass(frozen=True)
class RunScenario:
    """How one run behaves. It narrowly meets `term` or, if `is_outside` is set, narrowly breaks it.

    `term` is time, grace, early, behind, stages, retries, strict, follow-up, or a key of `_METRICS`. A run that is
    behind starts within its grace period, but after the run of the next slot.
    """

    ending: str = "succeeded"  # as in `Attempt`, or absent for a run that never starts
    term: str = ""
    is_outside: bool = False
    phases: tuple[str, ...] = ()  # It reports these while it is open.
    is_queued: bool = False
    is_retried: bool = False
    afterwards: str = ""  # the open phase or the ending that a hung run reports much later
    reruns: tuple[str, ...] = ()
    has_traceback: bool = False
    is_shuffled: bool = False  # Its reports arrive twice, and in reverse order after it has ended.
    overtaken_s: int = 0  # Its ending arrives this late, after a retry.
    overtaken_by: str = "killed"  # how that retry ends. Unless it is cancelled, it starts after `settle`.
    has_new_id: bool = False  # That retry has a new ID if the first attempt has failed.
    seconds: int = USUAL_DURATION_S
    delay_s: int = 0  # All its reports arrive this late, and its miss waits for a quiet minute.

    def normalized(self, design):
        """Return a copy without the choices that this contract or channel cannot express."""
        scenario = self
        if scenario.ending != "succeeded" and scenario.term != "time":
            scenario = replace(scenario, term="")
        needed = {"missing metric": "metrics", "relative minimum": "relative"}.get(scenario.term, scenario.term)
        possible = {*design.terms, *_start_terms(design), "follow-up", *(["time"] if design.limit else [])}
        if needed not in possible or (scenario.term == "time" and scenario.ending in ("hung", "absent")):
            scenario = replace(scenario, term="")
        if design.action or not design.is_repeatable:
            scenario = replace(scenario, overtaken_s=0)
        if design.channel != "canonical":
            ending = scenario.ending if scenario.ending in ("succeeded", "hung", "absent") else "failed"
            reruns = tuple("failed" if one == "killed" else one for one in scenario.reruns)
            afterwards = scenario.afterwards if scenario.afterwards.islower() else ""
            scenario = RunScenario(
                ending, scenario.term, scenario.is_outside, (), False, False, afterwards, reruns, scenario.has_traceback
            )
        if design.reports_end or design.schedule == "successEvery":
            ending = scenario.ending if scenario.ending in ("succeeded", "absent") else "failed"
            is_kept = scenario.term in _METRICS or (
                scenario.term == "time" and design.reports_end and not scenario.is_outside
            )
            scenario = RunScenario(
                ending, scenario.term if is_kept else "", scenario.is_outside, has_traceback=scenario.has_traceback
            )
        return scenario

    @property
    def breaks(self):
        return self.term if self.is_outside and self.term not in ("", "time", *START_TERMS) else ""


def _start_terms(design):
    """Return the possible start terms. At the edge of a long grace period, a run is closer to another slot."""
    if not design.has_long_grace:
        return ("grace", "early")
    return ("behind",) if design.grace_s > 60 * design.period_minutes + BEHIND_S else ()


def build_attempts(company, run, design, scenario, created, slot):
    """Add the scheduler's attempts to a run that is created at `created`. `slot` is its fixed slot, or None."""
    if scenario.ending == "absent":
        return
    start = created + (4 if scenario.is_queued and scenario.term not in START_TERMS else 0)
    first_start = start
    retries = MAX_RETRIES + scenario.is_outside if scenario.term == "retries" else int(scenario.is_retried)
    for _ in range(retries):
        run.attempts.append(Attempt(start, 2, "retrying", {}, intent=Intent(), details=_details(run, design, scenario)))
        start += 3
    origins = {"runTime": start, "latency": created, "deadline": slot or created, "finishBy": slot or inf}
    limit = origins.get(design.limit, inf) + design.allowed_s
    attempt = _attempt(company, run, design, scenario, start, limit)
    run.attempts.append(attempt)
    if created < first_start:
        run.attempts[0].reports.insert(0, Report("PENDING", created))
    if scenario.is_shuffled:
        _shuffle(run)
    elif scenario.overtaken_s:
        pause = 1 if scenario.overtaken_by == "killed" else design.settle_s + EDGE_S
        attempt.reports[-1].delay = scenario.overtaken_s + pause - 1
        retry = RunScenario(scenario.overtaken_by)
        run.attempts.append(build_further_attempt(company, run, design, retry, attempt.end + pause, "person"))
        run.attempts[-1].continues = run.id if scenario.has_new_id and attempt.ending == "failed" else ""


def build_further_attempt(company, run, design, scenario, start, started_by):
    """Return a retry or a rerun, whose time limit counts from its own start."""
    limit = start + design.allowed_s if design.limit else inf
    attempt = _attempt(company, run, design, scenario, start, limit)
    attempt.started_by = started_by
    return attempt


def _attempt(company, run, design, scenario, start, limit):
    seconds = scenario.seconds
    ending = scenario.ending
    if scenario.term == "time" and limit < inf:
        seconds = limit - start + (EDGE_S if scenario.is_outside else -EDGE_S)
    elif ending == "hung" and scenario.afterwards.islower():
        seconds = design.allowed_s + _LATE_END_S
        ending = scenario.afterwards
    metrics = USUAL_METRICS | _METRICS.get(scenario.term, ({}, {}))[scenario.is_outside]
    metrics = {name: value for name, value in metrics.items() if value is not None and ending != "failed"}
    attempt = Attempt(start, seconds, ending, metrics, details=_details(run, design, scenario))
    waits = [EVIDENCE_S for term in ("relative", "after") if term in run.terms.spec]
    waits += [WITHIN_S + EVIDENCE_S] if "followedBy" in run.terms.spec else []
    waits += [_QUIET_S] if scenario.delay_s else []
    attempt.intent = Intent(scenario.breaks, limit, max(waits, default=0))
    fail_with_error(company, run, attempt)
    if attempt.error and scenario.has_traceback:
        attempt.output = _TRACEBACK + attempt.error
    _add_phases(attempt, scenario, design)
    if scenario.term == "strict" and scenario.is_outside:
        attempt.reports.append(Report("FAILED", attempt.end))
    for report in attempt.reports:
        report.delay = scenario.delay_s
    if design.reports_end:
        del attempt.reports[0]
    return attempt


def _details(run, design, scenario):
    stages = STAGES[1:] if scenario.term == "stages" and scenario.is_outside else STAGES
    conditions = {"conditions": dict.fromkeys(stages, True)} if "stages" in design.terms else {}
    return conditions | ({"name": job_name(run.series.name)} if run.series.is_named else {"series": None})


def _add_phases(attempt, scenario, design):
    """Add the phase reports. A hung run returns to RUNNING, because `runTime` applies only in that phase."""
    phases = [*scenario.phases, "RUNNING"] if scenario.phases and scenario.ending == "hung" else scenario.phases
    attempt.reports[1:1] = [Report(phase, attempt.start + at) for at, phase in enumerate(phases, 1)]
    if attempt.ending == "hung" and scenario.afterwards:
        attempt.reports.append(Report(scenario.afterwards, attempt.start + design.allowed_s + 30))


def _shuffle(run):
    reports = [report for attempt in run.attempts for report in attempt.reports]
    last = max(report.at for report in reports)
    for position, report in enumerate(reversed(reports), 1):
        report.delay = last + position - report.at
        report.copies = 2

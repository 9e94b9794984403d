"""Decides from the company's own records whether a run missed its contract, and when Finality could know that.

An attempt in a story carries its intended result. For a day, this module evaluates the few terms of its contracts.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from math import inf
from typing import NamedTuple

from promises.exemptions import exempt
from promises.model import Attempt, SimulatedRun

_LOG_LAG_S = 10  # A run that an operator closes has no end, and misses at log time, which is this far behind at most.
_OVERDUE_START_S = 60  # A start that is already overdue on arrival waits this long for its ending.
_SILENT_S = 30 * 86_400  # An open run that reports nothing for this long is closed.
_ABOUT_OTHER_RUNS = ("sharing-changes", "other-run-in-gap")  # These exemptions do not cover the run's own miss.


@dataclass(eq=False)
class Miss:
    """A period in which a run is failing. It starts `at` the run's end, or at the slot or limit that it missed.

    Finality has the evidence at the time `known`, and the contract lets it `wait` after that. Reporting an uncertain
    miss is optional. An example is a failure that a rerun repaired immediately.
    """

    run: SimulatedRun
    reason: str
    at: float
    known: float
    wait: float = 0.0
    attempt: Attempt | None = None
    is_certain: bool = True
    repair: Attempt | None = None  # the later attempt of the same run that succeeded
    # when its last rerun missed, which under fold version 4 dates a failure that waited for it
    failed_again: float = -inf
    number: int = 0  # Misses of one run with the same number are one cause, and must not open two alerts.

    @property
    def is_from_absence(self):
        """Whether Finality infers the miss from a missing report."""
        return self.attempt is None or self.attempt.arrival("end") > self.known or self.reason == "upstream"


class GroundTruth(NamedTuple):
    """The true result of a run.

    `verdict` is healthy, met (but repaired or reported late), missed, neither, or undecided if several are acceptable.
    """

    verdict: str
    misses: tuple[Miss, ...] = ()

    @property
    def reason(self):
        return self.misses[-1].reason if self.verdict == "missed" else ""


def is_delivered(attempts):
    return all(report.arrived < inf for attempt in attempts for report in attempt.reports)


def is_punctual(run):
    """Whether neither the run nor an upstream run delays a report. Only such a run can be healthy."""
    is_prompt = not any(report.delay for attempt in run.attempts for report in attempt.reports)
    return is_prompt and (run.upstream is None or is_punctual(run.upstream))


def exempt_undated_upstream_failures(runs):
    """Exempt the dependants of a failed run whose start was lost, since it may be their latest upstream run."""
    for failed in runs:
        last = failed.attempts[-1] if failed.attempts else None
        if last is None or last.ending != "failed" or is_delivered([last]) or last.arrival("end") == inf:
            continue
        for run in runs:
            upstream = run.upstream
            if (
                upstream in (None, failed)
                or upstream.series_key != failed.series_key
                or not (upstream.attempts and run.attempts)
            ):
                continue
            if upstream.attempts[0].start < last.end <= run.attempts[-1].start and truth_of(run).verdict != "missed":
                run.exemption = "undated-upstream-failure"


def exempt_slots_with_lone_endings(runs):
    """Exempt an empty slot if an earlier run, whose start was lost, ends within its grace period."""
    endings = [
        (run, attempt.end)
        for run in runs
        for attempt in run.started_by("scheduler")
        if attempt.arrival("end") < inf and all(report.is_lost for report in attempt.reports if report.kind != "end")
        if any(report.is_lost for report in attempt.reports)
    ]
    for slot in (run for run in runs if run.has_slot and not run.started_by("scheduler")):
        if any(run.shares_member(slot) and slot.due <= end <= slot.due + slot.terms.grace for run, end in endings):
            slot.exemption = "lone-ending-in-grace"


def truth_of(run):
    """Return the result of a run after all of its attempts. Only a success repairs a failure."""
    own = _own_result(run)
    truth = _with_compensations(run, own)
    if own.verdict == "met" and truth.verdict == "missed" and _is_reported_after_grace(run):
        truth = own  # The failure of a make-up run does not undo the success of the slot's own run.
    for attempt in run.started_by("operator", "person"):
        truth = _with_further_attempt(run, truth, attempt)
    has_missed_itself = truth.reason not in ("", "upstream", "follow-up", "not shared")
    if run.exemption and not (has_missed_itself and run.exemption in _ABOUT_OTHER_RUNS):
        return undecided(truth, run.exemption) if truth.misses else _exempt_result(run, run.exemption)
    return truth


def undecided(truth, exemption):
    """Return a result in which reporting the misses is optional."""
    return GroundTruth("undecided", tuple(replace(miss, is_certain=not exempt(exemption)) for miss in truth.misses))


def _is_reported_after_grace(run):
    first = run.started_by("scheduler")[0]
    return run.has_slot and min(report.arrived for report in first.reports) > run.due + run.terms.grace


def _exempt_result(run, exemption, verdict="undecided", repair=None):
    """Return a result that allows, but does not require, a miss from the time at which the run was due."""
    ends = [attempt.end for attempt in run.attempts if attempt.ending != "hung"]
    known = max([run.due + (run.terms.grace or 0), *ends])
    wait = run.terms.settle + run.terms.action_wait
    return GroundTruth(verdict, (Miss(run, "", run.due, known, wait, is_certain=not exempt(exemption), repair=repair),))


def _own_result(run):
    terms = run.terms
    own = run.started_by("scheduler")
    if not own and not run.has_slot:
        return GroundTruth("neither")
    if not own:
        return GroundTruth("missed", (Miss(run, "never started", run.due, run.due + terms.grace, terms.settle),))
    truth = _result(run, own[-1], run.due if run.has_slot else own[0].start)
    if truth.verdict != "healthy":
        return truth
    if run.upstream is not None and (broken := _result_from_upstream(run, own[-1])):
        return broken
    return truth if is_punctual(run) else _exempt_result(run, "late-report", "met", own[-1])


def _result_from_upstream(run, attempt):
    """Return the result of an otherwise healthy run, or None if its upstream run succeeded in time."""
    upstream = truth_of(run.upstream)
    last = run.upstream.attempts[-1] if run.upstream.attempts else None
    was_open = last is not None and (last.ending == "hung" or attempt.start <= last.end)
    if upstream.verdict == "undecided" and not (was_open and is_delivered([last])):
        return _exempt_result(run, run.upstream.exemption or "lost-report")
    if upstream.verdict in ("healthy", "met") and not was_open:
        return None
    if not is_delivered([attempt]):
        return _exempt_result(run, "lost-report")
    evidence = [miss.known for miss in upstream.misses if miss.is_certain]
    if last is not None and last.ending != "hung" and attempt.start <= last.end:
        evidence = [min([*evidence, last.arrival("end")])]
    known = max([attempt.arrival("end"), run.released_at, *evidence])
    wait = run.terms.settle + run.terms.evidence_wait
    return GroundTruth("missed", (Miss(run, "upstream", attempt.end, known, wait, attempt),))


def _with_compensations(run, truth):
    """Apply the automatic reruns. Finality may wait for these, but not for an action that starts no rerun."""
    terms = run.terms
    reruns = run.started_by("action") if truth.misses else []  # A healthy run stays so, even if it is started again.
    for rerun in reruns[: terms.budget]:
        result = _result(run, rerun, rerun.start)
        earlier = truth.misses[-1]
        if result.verdict == "healthy" and rerun.start < earlier.at:
            continue  # The make-up run for a slot repairs nothing that the slot's own run does afterwards.
        if result.verdict == "healthy":
            verdict = "met" if is_delivered([rerun]) else "undecided"
            return GroundTruth(verdict, (replace(earlier, is_certain=not exempt("action-wait"), repair=rerun),))
        if rerun.ending in ("killed", "hung") and truth.verdict == "missed":
            limit = _limit(run, rerun, rerun.start)[0]
            known = rerun.arrival("end") if rerun.ending == "killed" else limit if limit < inf else rerun.start
            truth = GroundTruth("missed", (replace(earlier, known=known if known < inf else rerun.end),))
        elif result.verdict == "missed":
            (again,) = result.misses
            truth = GroundTruth("missed", (replace(again, at=min(earlier.at, again.at), failed_again=again.at),))
        elif not is_delivered([rerun]):
            truth = _exempt_result(run, "lost-report")
    if truth.verdict != "missed":
        return truth
    (miss,) = truth.misses
    is_overdue_first = miss.attempt is not None and miss.is_from_absence and miss.reason != "upstream"
    if terms.action == "ticket" and is_overdue_first and terms.run_time < terms.deadline == inf:
        return truth  # The timer for `runTime` starts no action, and waits for none.
    if terms.action == "ticket" and run.actions:
        return GroundTruth("missed", (replace(miss, known=max(miss.known, run.actions[0])),))
    return GroundTruth("missed", (replace(miss, wait=miss.wait + terms.action_wait),))


def _with_further_attempt(run, truth, attempt):
    """Apply an attempt that started after the outcome. It is a miss only once it fails or exceeds a limit."""
    result = _result(run, attempt, attempt.start)
    unresolved = [miss for miss in truth.misses if miss.repair is None]
    is_left_open = attempt.ending == "hung" and (result.verdict != "missed" or attempt.started_by == "operator")
    if result.verdict == "healthy" and is_delivered([attempt]):
        repaired = tuple(_repaired_by(miss, attempt) for miss in truth.misses)
        return GroundTruth("healthy" if truth.verdict == "healthy" else "met", repaired)
    is_in_time = attempt.end <= _limit(run, attempt, attempt.start)[0]
    if is_left_open or (attempt.ending == "killed" and (truth.verdict == "missed" or is_in_time)):
        return truth
    number = max((miss.number for miss in truth.misses), default=0)
    is_new_cause = attempt.started_by == "person" or not unresolved
    number += is_new_cause or any(dismissal.at < attempt.start for dismissal in run.dismissals)
    miss = result.misses[0] if result.misses else _exempt_result(run, "lost-report").misses[0]
    is_still_unresolved = exempt("hung-retry", attempt.ending == "hung" and truth.verdict == "missed")
    is_certain = result.verdict == "missed" and not exempt("failed-rerun", not is_new_cause) and not is_still_unresolved
    further = replace(miss, at=max(miss.at, attempt.start), is_certain=is_certain, number=number)
    is_missed = result.verdict == "missed" or (truth.verdict == "missed" and result.verdict != "healthy")
    return GroundTruth("missed" if is_missed else "undecided", (*truth.misses, further))


def _repaired_by(miss, attempt):
    """Mark a miss as repaired.

    It is optional if it was reported after its retry started, and just before the success.
    """
    is_overtaken = miss.attempt is not None and attempt.start < miss.attempt.arrival("end") < inf
    is_hidden = exempt("late-report", is_overtaken and attempt.arrival("end") < miss.known + miss.wait + _LOG_LAG_S)
    return replace(miss, repair=miss.repair or attempt, is_certain=miss.is_certain and not is_hidden)


def _limit(run, attempt, origin):
    """Return when an attempt exceeds its time limit, and the name of that limit."""
    if attempt.intent is not None:
        return attempt.intent.limit, "its time limit"
    return min((origin + run.terms.deadline, "deadline"), (attempt.start + run.terms.run_time, "runTime"))


def _result(run, attempt, origin):
    """Return the result of one attempt. A miss is certain if the delivered reports prove it."""
    terms = run.terms
    limit, name = _limit(run, attempt, origin)
    started = attempt.arrival("start")
    ended = attempt.arrival("end")
    timer = started + _OVERDUE_START_S if exempt("overdue-start", started >= limit) else limit
    timer = max(timer, run.timer_held_until)
    if attempt.ending == "hung":
        reason = f"hung beyond {name}" if limit < run.closed_at else "closed while open"
        known = min(timer, run.closed_at)
        closed = max(attempt.start, run.closed_at - _LOG_LAG_S)
        return _missed(run, attempt, reason, min(limit, closed), known) if known < inf else _open_result(run, attempt)
    is_late = attempt.end > limit
    is_cancelled = attempt.ending == "killed" and run.series.channel != "exec"  # A script's signal is a failure.
    is_skipped = attempt.ending == "skipped"
    if attempt.ending in terms.good_endings:
        broken = attempt.intent.breaks if attempt.intent else terms.metric_problem(attempt.metrics)
        reason = f"ended beyond {name}" if is_late else broken
    elif (is_cancelled and not run.has_slot and not is_late) or (is_skipped and not terms.name):
        if not is_delivered([attempt]):
            return _exempt_result(run, "lost-report")
        return GroundTruth("neither") if is_punctual(run) else _exempt_result(run, "late-report")
    else:
        reason = attempt.ending
    if not reason:
        return GroundTruth("healthy")
    if is_late and timer + _OVERDUE_START_S < ended:
        return _missed(run, attempt, reason, limit, timer)
    # A lost start hides how long the run took and whether it filled a slot, but not that it failed.
    needs_start = is_cancelled or reason.startswith("ended beyond")
    if ended == inf or (needs_start and not is_delivered([attempt])):
        return _exempt_result(run, "lost-report")
    known = max(report.arrived for report in attempt.reports if report.arrived < inf)
    wait = terms.settle + (attempt.intent.wait if attempt.intent else 0)
    return _missed(run, attempt, reason, min(attempt.end, limit), known, wait)


def _open_result(run, attempt):
    """Return the result of a hung attempt for which no timer runs."""
    if not is_delivered([attempt]):
        return _exempt_result(run, "lost-report")
    if not is_punctual(run):
        return _exempt_result(run, "late-report")
    closed = attempt.start + _SILENT_S
    return undecided(_missed(run, attempt, "", closed, closed), "silent-run")


def _missed(run, attempt, reason, at, known, wait=0.0):
    known = run.released_at if exempt("quarantine", known < run.released_at) else known
    return GroundTruth("missed", (Miss(run, reason, at, known, wait, attempt),))

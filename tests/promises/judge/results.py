"""Promises 1, 2 and 8: what the list of jobs and the report say about each run."""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import zip_longest
from math import inf

from promises.exemptions import exempt
from promises.judge.case import MINUTE, SKEW_S, Violation
from promises.observer import POLL_S
from promises.receivers import MISSES
from promises.truth import is_delivered

_CLOSING_S = 90  # A run that ended this shortly before the last look need not be in the report yet.


def satisfied_is_true(case):
    """1. A run that missed does not end up SATISFIED."""
    for run, truth in case.truth.items():
        own = [history for key, history in case.jobs_of(run).items() if not is_slot_of(key, run)]
        is_satisfied = any(history[-1].outcome == "SATISFIED" for history in own)
        if is_satisfied and truth.verdict == "missed" and is_settled(case, run):
            yield Violation(1, "SATISFIED", run, truth.misses[-1].at)


def is_slot_of(key, run):
    """Whether a job is the placeholder of a run that also has a job of its own, whose outcome is then the run's."""
    return is_placeholder(key) and bool(run.started_by("scheduler"))


def is_placeholder(key):
    """The marker is in the key's instance or, if the contract selects an instance, in its ID."""
    return "/expected/" in key or "/expected:" in key


def misses_are_noticed(case):
    """2. Every miss is shown within a minute after the contract's waiting times."""
    for miss in case.misses:
        due = case.due(miss, MINUTE + POLL_S)
        is_withdrawn = exempt("withdrawn-slot", miss.attempt is None and case.is_dismissed(miss, due))
        if due >= case.seen.until or is_withdrawn or case.is_not_judged(miss.run):
            continue
        if (first := _first_shown(case, miss)) > due:
            yield from overdue(case, Violation(2, "shown late" if first < inf else "never shown", miss.run, due))


def overdue(case, violation):
    """The violation, and one of promise 7 if another tenant's Source can explain the delay."""
    yield violation
    is_source_down = any(fault.kind == "source" for fault in case.faults(violation.at, violation.at))
    if violation.symptom.endswith("late") and is_source_down and violation.run.series.tenant != "beta":
        yield violation._replace(promise=7, symptom="delayed by another tenant")


def runs_are_counted(case):
    """8. The report counts each run once and correctly."""
    rows = _rows_by_run(case, case.seen.counted)
    for run, truth in case.truth.items():
        is_known = truth.verdict == "missed" or (truth.verdict != "undecided" and is_delivered(run.attempts))
        if not is_known or _is_beyond_retention(case, run) or not is_settled(case, run) or case.is_not_judged(run):
            continue
        counted = [counts_as(row) for row in rows[run] if counts_as(row) != "neither"]
        if counted not in _right_counts(case, run):
            symptom = ("not counted", "counted wrongly", "counted twice")[min(len(counted), 2)]
            yield Violation(8, symptom, run, truth.misses[-1].at if truth.misses else run.due, ", ".join(counted))


def past_misses_stay(case):
    """8. A miss stays in the period in which it was first counted."""
    later = _rows_by_run(case, case.seen.past_later)
    for run, rows in _rows_by_run(case, case.seen.past).items():
        if run is None or later[run] or _is_beyond_retention(case, run):
            continue
        if any(miss.is_certain for miss in case.misses_of[run]) and any(row.counts_as == "missed" for row in rows):
            yield Violation(8, "past miss disappeared", run, case.misses_of[run][0].at)


def figures_are_true(case):
    """8. The figures are the sums of the runs, and the verdict is not `met` while they fall short."""
    seen = case.seen
    rows = Counter(row.counts_as for row in seen.counted)
    totals = {name: sum(row[name] for row in seen.figures) for name in ("met", "missed")}
    if totals != {name: rows[name] for name in totals}:
        yield Violation(8, "figures differ from the runs", None, seen.until, f"{totals} and {dict(rows)}")
    for row in seen.figures:
        place = (row["tenant"], row["contract"])
        versions = [run.terms for run in case.company.runs] + [terms for _, terms, _ in case.company.changes]
        objectives = [terms.spec.get("objective") for terms in versions if terms.place == place]
        if not all(objectives) or not (runs := row["met"] + row["missed"]):
            continue
        targets = [float(objective["met"].rstrip("%")) for objective in objectives]
        is_short = 100 * row["met"] < min(targets) * runs
        is_enough = 100 * row["met"] >= max(targets) * runs
        if (row["verdict"] == "met" and is_short) or (row["verdict"] == "missed" and is_enough):
            detail = f"{row['contract']} is {row['verdict']} with {row['met']} of {runs} runs"
            yield Violation(8, f"false verdict {row['verdict']}", None, seen.until, detail)


def _first_shown(case, miss):
    times = []
    for history in case.histories(miss.run):
        for shown, following in zip_longest(history, history[1:]):
            is_shown_late = shown.state in ("overdue", "failed") and miss.reason.startswith("ended beyond")
            is_shown_waiting = shown.has_failed and miss.run.terms.action == "ticket"  # for its outcome
            if (shown.is_miss or is_shown_late or is_shown_waiting) and (
                following is None or following.at > miss.at - SKEW_S
            ):
                times.append(shown.at)
    return min(times, default=inf)


def _is_beyond_retention(case, run):
    return exempt("beyond-retention", case.seen.until - run.due >= case.company.retention)


def is_settled(case, run):
    wait = _CLOSING_S + (run.terms.action_wait if exempt("action-wait", run.actions) else 0)
    ends = [case.after(max(attempt.end, run.released_at), wait) for attempt in run.attempts]
    dues = [case.due(miss, MINUTE) for miss in case.truth[run].misses]
    return max([run.due, *ends, *dues]) < case.seen.until


def _rows_by_run(case, rows):
    found = defaultdict(list)
    for row in rows:
        found[case.run_of(row.job, row.at + SKEW_S)].append(row)
    return found


def counts_as(row):
    """A run without a contract is listed with its outcome only."""
    if row.counts_as != "without_contract":
        return row.counts_as
    if row.outcome == "SATISFIED":
        return "met without a contract"
    return "missed without a contract" if row.outcome in MISSES else "neither"


def _right_counts(case, run):
    verdict = case.truth[run].verdict
    has_contract = run.terms.name and not run.predates_contract
    word = ("missed" if verdict == "missed" else "met") + ("" if has_contract else " without a contract")
    right = [[]] if verdict == "neither" else [[word]]
    if verdict == "neither" and run.attempts and run.attempts[-1].ending == "skipped":
        right = [["missed without a contract"]]  # It is no miss, but it is listed with its outcome, which is VIOLATED.
    if run.trigger == "late" and run.names_slot:  # It counts as part of the slot that it missed, if that is counted.
        slots = [other for other in case.runs_at[run.place] if other.has_slot and other.due == run.due]
        is_counted = any(case.run_of(row.job) in slots for row in case.seen.counted)
        right = [[]] if is_counted else right
    if verdict == "missed" and not run.attempts and case.is_dismissed(case.misses_of[run][0], case.seen.until):
        is_withdrawn = case.is_dismissed(case.misses_of[run][0], case.due(case.misses_of[run][0], MINUTE))
        right += [[]] if exempt("withdrawn-slot", is_withdrawn and not case.shown(run)) else []
    if _is_upstream_unknowable(case, run):
        right.append(["not_judged"])
    return right


def _is_upstream_unknowable(case, run):
    """Whether the result of the run that it depends on really could not reach Finality."""
    upstream = run.upstream
    if upstream is None or case.truth[run].reason not in ("", "upstream"):
        return False
    if not is_delivered(upstream.attempts) or case.is_not_judged(upstream):
        return exempt("lost-report")
    return _is_silent_since_gap(case, upstream, run) or _is_upstream_unknowable(case, upstream)


def _is_silent_since_gap(case, upstream, dependant):
    """A run that hangs through a gap looks like one whose ending was lost, until a later report tells them apart."""
    if not upstream.attempts or not dependant.attempts:
        return False
    attempt = upstream.attempts[-1]
    started = dependant.attempts[-1].start
    is_settled = any(report.kind == "end" or report.at > started for report in attempt.reports)
    return exempt("silent-upstream", not is_settled and bool(case.gaps(attempt.start, case.seen.until)))


CHECKS = (satisfied_is_true, misses_are_noticed, runs_are_counted, past_misses_stay, figures_are_true)

"""Promises 1, 2 and 8: the job list and the report show the correct result for each run."""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import zip_longest
from math import inf

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, SKEW_S, Violation
from promises.observer import POLL_S
from promises.receivers import MISS_OUTCOMES
from promises.truth import is_delivered

_CLOSING_S = 90  # A run that ended this shortly before the final poll need not be in the report yet.


def misses_are_never_satisfied(judge):
    """1. A run that missed does not end up SATISFIED."""
    for run, truth in judge.truth.items():
        own = [history for key, history in judge.jobs_of(run).items() if not is_slot_of(key, run)]
        is_satisfied = any(history[-1].outcome == "SATISFIED" for history in own)
        if is_satisfied and truth.verdict == "missed" and is_settled(judge, run):
            yield Violation(1, "SATISFIED", run, truth.misses[-1].at)


def is_slot_of(key, run):
    """Whether a job is the placeholder of a run that also has a job of its own, whose outcome is then the run's."""
    return is_placeholder(key) and bool(run.started_by("scheduler"))


def is_placeholder(key):
    """Whether a key is a missed slot's. The marker is in its instance, or in its ID if the contract selects one."""
    return "/expected/" in key or "/expected:" in key


def misses_are_shown(judge):
    """2. Every miss is shown within a minute after the contract's waiting times."""
    for miss in judge.misses:
        due = judge.deadline_for(miss, MINUTE + POLL_S)
        is_withdrawn = exempt("withdrawn-slot", miss.attempt is None and judge.is_dismissed(miss, due))
        if due >= judge.seen.until or is_withdrawn or judge.is_not_judged(miss.run):
            continue
        if (first := _first_shown(judge, miss)) > due:
            yield from with_isolation_violation(
                judge, Violation(2, "shown late" if first < inf else "never shown", miss.run, due)
            )


def with_isolation_violation(judge, violation):
    """Yield the violation, and one of promise 7 if another tenant's Source can explain the delay."""
    yield violation
    is_source_down = any(fault.kind == "source" for fault in judge.faults_between(violation.at, violation.at))
    if violation.symptom.endswith("late") and is_source_down and violation.run.series.tenant != "beta":
        yield violation._replace(promise=7, symptom="delayed by another tenant")


def runs_are_counted(judge):
    """8. The report counts each run once and correctly."""
    rows = _rows_by_run(judge, judge.seen.counted_runs)
    for run, truth in judge.truth.items():
        is_known = truth.verdict == "missed" or (truth.verdict != "undecided" and is_delivered(run.attempts))
        if not is_known or _is_beyond_retention(judge, run) or not is_settled(judge, run) or judge.is_not_judged(run):
            continue
        counted = [counts_as(row) for row in rows[run] if counts_as(row) != "neither"]
        if counted not in _accepted_counts(judge, run):
            symptom = ("not counted", "counted wrongly", "counted twice")[min(len(counted), 2)]
            yield Violation(8, symptom, run, truth.misses[-1].at if truth.misses else run.due, ", ".join(counted))


def past_misses_stay_in_their_period(judge):
    """8. A miss stays in the period in which it was first counted."""
    later = _rows_by_run(judge, judge.seen.past_runs_reread)
    for run, rows in _rows_by_run(judge, judge.seen.past_runs).items():
        if run is None or later[run] or _is_beyond_retention(judge, run):
            continue
        if any(miss.is_certain for miss in judge.misses_of[run]) and any(row.counts_as == "missed" for row in rows):
            yield Violation(8, "past miss disappeared", run, judge.misses_of[run][0].at)


def totals_match_the_runs(judge):
    """8. The totals are the sums of the runs, and each contract's verdict agrees with its objective."""
    seen = judge.seen
    rows = Counter(row.counts_as for row in seen.counted_runs)
    totals = {name: sum(row[name] for row in seen.contract_totals) for name in ("met", "missed")}
    if totals != {name: rows[name] for name in totals}:
        yield Violation(8, "figures differ from the runs", None, seen.until, f"{totals} and {dict(rows)}")
    for row in seen.contract_totals:
        contract_key = (row["tenant"], row["contract"])
        versions = [run.terms for run in judge.company.runs] + [terms for _, terms, _ in judge.company.contract_changes]
        objectives = [terms.spec.get("objective") for terms in versions if terms.contract_key == contract_key]
        if not all(objectives) or not (runs := row["met"] + row["missed"]):
            continue
        targets = [float(objective["met"].rstrip("%")) for objective in objectives]
        is_short = 100 * row["met"] < min(targets) * runs
        is_enough = 100 * row["met"] >= max(targets) * runs
        if (row["verdict"] == "met" and is_short) or (row["verdict"] == "missed" and is_enough):
            detail = f"{row['contract']} is {row['verdict']} with {row['met']} of {runs} runs"
            yield Violation(8, f"false verdict {row['verdict']}", None, seen.until, detail)


def _first_shown(judge, miss):
    times = []
    for history in judge.histories(miss.run):
        for shown, following in zip_longest(history, history[1:]):
            is_shown_late = shown.state in ("overdue", "failed") and miss.reason.startswith("ended beyond")
            is_shown_waiting = shown.has_failed and miss.run.terms.action == "ticket"  # for its outcome
            if (shown.is_miss or is_shown_late or is_shown_waiting) and (
                following is None or following.at > miss.at - SKEW_S
            ):
                times.append(shown.at)
    return min(times, default=inf)


def _is_beyond_retention(judge, run):
    return exempt("beyond-retention", judge.seen.until - run.due >= judge.company.retention)


def is_settled(judge, run):
    wait = _CLOSING_S + (run.terms.action_wait if exempt("action-wait", run.actions) else 0)
    ends = [judge.deadline_after(max(attempt.end, run.released_at), wait) for attempt in run.attempts]
    dues = [judge.deadline_for(miss, MINUTE) for miss in judge.truth[run].misses]
    return max([run.due, *ends, *dues]) < judge.seen.until


def _rows_by_run(judge, rows):
    found = defaultdict(list)
    for row in rows:
        found[judge.run_of(row.job, row.at + SKEW_S)].append(row)
    return found


def counts_as(row):
    """Return how a row counts. A run without a contract is listed with its outcome only."""
    if row.counts_as != "without_contract":
        return row.counts_as
    if row.outcome == "SATISFIED":
        return "met without a contract"
    return "missed without a contract" if row.outcome in MISS_OUTCOMES else "neither"


def _accepted_counts(judge, run):
    verdict = judge.truth[run].verdict
    has_contract = run.terms.name and not run.predates_contract
    word = ("missed" if verdict == "missed" else "met") + ("" if has_contract else " without a contract")
    accepted = [[]] if verdict == "neither" else [[word]]
    if verdict == "neither" and run.attempts and run.attempts[-1].ending == "skipped":
        accepted = [["missed without a contract"]]  # It is not a miss, but is listed as VIOLATED.
    if run.trigger == "late" and run.names_slot:  # It counts as part of the slot that it missed, if that is counted.
        slots = [other for other in judge.runs_by_series[run.series_key] if other.has_slot and other.due == run.due]
        is_counted = any(judge.run_of(row.job) in slots for row in judge.seen.counted_runs)
        accepted = [[]] if is_counted else accepted
    if verdict == "missed" and not run.attempts and judge.is_dismissed(judge.misses_of[run][0], judge.seen.until):
        is_withdrawn = judge.is_dismissed(judge.misses_of[run][0], judge.deadline_for(judge.misses_of[run][0], MINUTE))
        accepted += [[]] if exempt("withdrawn-slot", is_withdrawn and not judge.snapshots_of(run)) else []
    if _is_upstream_unknowable(judge, run):
        accepted.append(["not_judged"])
    return accepted


def _is_upstream_unknowable(judge, run):
    """Whether the result of the run that it depends on really could not reach Finality."""
    upstream = run.upstream
    if upstream is None or judge.truth[run].reason not in ("", "upstream"):
        return False
    if not is_delivered(upstream.attempts) or judge.is_not_judged(upstream):
        return exempt("lost-report")
    return _is_silent_since_gap(judge, upstream, run) or _is_upstream_unknowable(judge, upstream)


def _is_silent_since_gap(judge, upstream, dependant):
    """Whether the upstream run hung through a gap. Until it reports again, its ending could have been lost."""
    if not upstream.attempts or not dependant.attempts:
        return False
    attempt = upstream.attempts[-1]
    started = dependant.attempts[-1].start
    is_settled = any(report.kind == "end" or report.at > started for report in attempt.reports)
    return exempt("silent-upstream", not is_settled and bool(judge.gaps_between(attempt.start, judge.seen.until)))


CHECKS = (
    misses_are_never_satisfied,
    misses_are_shown,
    runs_are_counted,
    past_misses_stay_in_their_period,
    totals_match_the_runs,
)

"""Promise 5: Finality does not report healthy jobs, and starts no action and sends no warning without a reason."""

from __future__ import annotations

from math import inf

from promises.exemptions import exempt
from promises.judge.evidence import SKEW_S, Violation
from promises.observer import POLL_S
from promises.receivers import MISS_OUTCOMES
from promises.terms import seconds
from promises.truth import is_delivered, is_punctual

_PROPAGATION_S = 10  # An action that is under way may still start this long after an operator has stopped it.
_BUDGET_WINDOWS = ((720, 0.02), (120, 0.05), (10, 0.10))  # parts of the objective's window, and shares of the budget
_BUDGET_SLACK_S = 120


def healthy_runs_are_not_reported(judge):
    """A run is not reported before it has missed, an import sends no notification, and every reported run exists."""
    alerted = {
        run
        for one in judge.seen.notifications
        if one.data["cause"] in MISS_OUTCOMES
        for run in judge.runs_named_in(one)
    }
    for run, at in judge.first_reported_at.items():
        truth = judge.truth[run]
        is_early = at < min((miss.at for miss in truth.misses), default=inf) - SKEW_S
        is_unclear = exempt("late-report", not is_punctual(run)) or exempt(
            "lost-report", not is_delivered(run.attempts)
        )
        is_clear = not (truth.misses and is_unclear) and not _is_unproven_until_its_start(judge, run)
        if run.trigger == "import" and run in alerted:
            yield Violation(5, "alert for history", run, at)
        elif is_early and is_clear and not _is_marked_after_gap(judge, run) and not _stood_in(judge, run, at):
            yield Violation(5, "healthy run reported", run, at)
    first_seen = {key: history[0].at for key, history in judge.seen.jobs.items()}
    about_jobs = [one for one in judge.seen.notifications if one.data["cause"] != "SYSTEM"]
    first_seen |= {key: one.at for one in reversed(about_jobs) for key in one.keys}
    first_seen |= {row.job: row.at for row in judge.seen.counted_runs if row.job not in first_seen}
    for key, at in first_seen.items():
        if judge.run_of(key, at) is None:
            yield Violation(5, "invented run", None, at, key)


def actions_have_a_reason(judge):
    """An action runs only for a miss that still needs it, and respects its budget, its approval and any pause."""
    for at, key in judge.seen.stray_actions:
        yield Violation(5, "action for an invented run", None, at, key)
    for run in judge.company.runs:
        faults = ((at, _action_symptom(judge, run, number, at)) for number, at in enumerate(run.actions, 1))
        yield from [Violation(5, symptom, run, at) for at, symptom in faults if symptom][:1]


def warnings_have_a_reason(judge):
    """DRIFT and AT_RISK are not sent for a healthy run, unless its contract enables forecasts and it may be late."""
    for alert in judge.alerts.all:
        for message in alert.messages if alert.cause in ("DRIFT", "AT_RISK") else ():
            for run in judge.runs_named_in(message):
                is_requested = alert.cause == "DRIFT" or _has_forecasts_enabled(judge, run)
                is_healthy = judge.truth[run].verdict == "healthy" and is_delivered(run.attempts)
                is_forecast = exempt("forecast", alert.cause == "AT_RISK" and _may_be_late(judge, run, message.at))
                is_groundless = is_healthy and not is_forecast
                if not is_requested or is_groundless:
                    yield Violation(5, f"groundless {alert.cause}", run, message.at, alert.receiver)


def budget_alerts_have_a_reason(judge):
    """A budget alert requires misses that burn enough of the budget for the objective's whole window."""
    mentioned = {}
    for one in judge.seen.notifications:
        names = [one.data["contract"]] if one.data["cause"] == "BUDGET" else one.data.get("budgets", ())
        for name in names if one.type != "resolved" else ():
            mentioned.setdefault((one.data["tenant"], name), one)
    versions = [run.terms for run in judge.company.runs] + [terms for _, terms, _ in judge.company.contract_changes]
    for contract_key, one in mentioned.items():
        misses = [
            miss
            for miss in judge.possible_misses
            if miss.run.terms.contract_key == contract_key and _counts_towards_budget(judge, miss, one.at)
        ]
        if not any(_burns_budget(terms, misses) for terms in set(versions) if terms.contract_key == contract_key):
            yield Violation(5, "groundless BUDGET", misses[-1].run if misses else None, one.at, contract_key[1])


def _counts_towards_budget(judge, miss, at):
    """Whether a miss counts at this time. A run that reports late may count before its true miss."""
    return miss.at <= at or exempt(
        "late-report", not is_punctual(miss.run) and judge.first_reported_at.get(miss.run, inf) <= at
    )


def _burns_budget(terms, misses):
    if "objective" not in terms.spec:
        return False
    over = seconds(terms.spec["objective"].get("over", "30d"))
    budget = (1 - float(terms.spec["objective"]["met"].rstrip("%")) / 100) * over / terms.period
    for parts, share in _BUDGET_WINDOWS:
        span = over / parts + _BUDGET_SLACK_S
        most = max((sum(0 <= other.at - miss.at <= span for other in misses) for miss in misses), default=0)
        if most and most >= share * budget:
            return True
    return False


def _action_symptom(judge, run, number, at):
    """Return why Finality should not have started the run's nth action at this time, or an empty string."""
    terms = run.terms
    truth = judge.truth[run]
    if run.trigger == "import":
        return "action for history"
    if at < min((miss.at for miss in truth.misses), default=inf) - SKEW_S and is_punctual(run):
        return "action for a healthy run"
    if number > max(version.budget for version in _versions_since(judge, run)):
        return "budget exceeded"
    if any(miss.repair and miss.repair.started_by == "action" and miss.repair.end < at for miss in truth.misses):
        return "rerun after a success"
    actions = {version.action for version in _versions_since(judge, run)} - {""}
    if actions == {"approved"} and number > sum(approved <= at for approved in run.approvals):
        return "action without approval"
    pauses = [*judge.company.action_pauses, *(run.series.pauses if "ticket" not in actions else ())]
    if any(since + _PROPAGATION_S < at < until for since, until in pauses):
        return "action during a pause"
    if any(
        one.kind in ("excuse", "retirement") and one.is_certain and one.at + _PROPAGATION_S < at
        for one in run.dismissals
    ):
        return "action for a dismissed run"
    is_make_up = not run.started_by("scheduler") and terms.action and "ticket" not in actions
    return "make-up run beside an open run" if is_make_up and _is_latest_open(judge, run, at) else ""


def _versions_since(judge, run):
    """Return the contract versions that may apply. A missed slot's job appears late, so later ones may select it."""
    changes = judge.company.contract_changes if not run.started_by("scheduler") else ()
    return [
        run.terms,
        *(terms for at, terms, _ in changes if terms.contract_key == run.terms.contract_key and at > run.due),
    ]


def _is_latest_open(judge, run, at):
    attempts = [
        (attempt, other)
        for other in judge.runs_by_series[run.series_key]
        for attempt in other.attempts
        if other.member == run.member and attempt.arrival("start") + _PROPAGATION_S < at
    ]
    if not attempts:
        return False
    latest, other = max(attempts, key=lambda pair: pair[0].start)
    is_open = latest.ending == "hung" or latest.end > at
    newer = [
        one
        for other in judge.runs_by_series[run.series_key]
        for one in other.attempts
        if latest.start < one.start <= at
    ]
    return (
        is_open
        and not newer
        and other.closed_at > at
        and judge.deadline_after(latest.arrival("start"), _PROPAGATION_S) < at
    )


def _has_forecasts_enabled(judge, run):
    later = [
        terms
        for at, terms, _ in judge.company.contract_changes
        if terms.contract_key == run.terms.contract_key and at > run.due
    ]
    return any(terms.alerts.get("atRisk") for terms in (run.terms, *later))


def _may_be_late(judge, run, at):
    """Whether the run has used half its limit, an earlier run exceeded that limit, or a related run has missed."""
    limits = [(attempt.start, attempt.intent.limit) for attempt in run.attempts if attempt.intent]
    is_slow = any(at - run.due > (limit - run.due) / 2 for _, limit in limits)
    others = [other for other in (*judge.runs_by_series[run.series_key], run.upstream) if other and other.due < at]
    earlier = [
        attempt for other in judge.runs_by_series[run.series_key] for attempt in other.attempts if attempt.end < run.due
    ]
    is_limit_tighter = any(one.end - one.start > limit - start for one in earlier for start, limit in limits)
    return is_slow or is_limit_tighter or any(judge.misses_of[other] for other in others if other is not run)


def _stood_in(judge, run, at):
    """Whether a cancelled run seemed to fill a slot at this time, because the slot's own run had not reported yet."""
    if run.trigger != "unscheduled" or run.attempts[0].ending != "killed":
        return False
    start = run.attempts[0].start
    slotted = [one for one in judge.runs_by_series[run.series_key] if one.has_slot and one.started_by("scheduler")]
    arrivals = [one.attempts[0].arrival("start") for one in slotted if abs(start - one.due) <= one.terms.grace]
    return exempt("cancelled-stand-in", any(start < one and at < judge.deadline_after(one, POLL_S) for one in arrivals))


def _is_marked_after_gap(judge, run):
    return exempt("open-in-gap", _has_expired_in_gap(judge, run) or _is_unproven_by_loss(judge, run))


def _has_expired_in_gap(judge, run):
    """Whether the run expired with the gap mark, after it was open during a gap or a failover lost its report."""
    wrong = [shown for shown in judge.snapshots_of(run) if shown.is_miss]
    marks = [shown.outcome in ("", "EXPIRED") and "GAP_IN_REPORTS" in shown.marks for shown in wrong]
    if not wrong:  # It was amended between two polls, so only the notification shows the mark.
        sent = [job for one in judge.seen.notifications for job in one.jobs if judge.run_of(job["job"], one.at) is run]
        marks = [
            job.get("what") in ("timed out", "is overdue") and "may have been lost" in job.get("text", "")
            for job in sent
        ]
    if not marks or not all(marks) or not run.attempts:
        return False
    last = run.attempts[-1]
    return bool(judge.gaps_between(run.due, last.end)) or any(report.is_lost for report in last.reports)


def _is_unproven_until_its_start(judge, run):
    """Whether the start arrived after the ending had settled, so that promise 1 required UNPROVEN until then."""
    if not any(one.arrival("end") + run.terms.settle < one.arrival("start") < inf for one in run.attempts):
        return False
    sent = [job for one in judge.seen.notifications for job in one.jobs if judge.run_of(job["job"], one.at) is run]
    shown = [one for one in judge.snapshots_of(run) if one.is_miss]
    is_unproven = all(job.get("what") == "is unproven" for job in sent)
    return exempt("late-start-of-healthy-run", is_unproven and all(one.outcome == "UNPROVEN" for one in shown))


def _is_unproven_by_loss(judge, run):
    """Whether the run is UNPROVEN with the gap mark because a required report was lost (promise 1, ADR 45)."""
    wrong = [shown for shown in judge.snapshots_of(run) if shown.is_miss]
    is_marked = wrong and all(shown.outcome == "UNPROVEN" and "GAP_IN_REPORTS" in shown.marks for shown in wrong)
    while run is not None and is_delivered(run.attempts):
        run = run.upstream
    return bool(is_marked) and run is not None


CHECKS = (healthy_runs_are_not_reported, actions_have_a_reason, warnings_have_a_reason, budget_alerts_have_a_reason)

"""Describes a stored run as the problem that an alert shows."""

from __future__ import annotations

from msgspec.structs import replace

from finality.core.contracts.contract import AlertRules, Contract
from finality.core.error_line import error_line
from finality.core.event import ENDED, NO_QUERY
from finality.core.jobs.entry_flags import GAP_IN_REPORTS
from finality.features.alerts.alert_state import UNFINISHED, BrokenJob, described
from finality.features.alerts.problem import ENDINGS, Problem
from finality.features.alerts.rules.upstream import Upstream
from finality.features.alerts.run_description import (
    host_of,
    instance_of,
    join_clauses,
    missed_slot_of,
    state_of,
    what_happened,
    what_missed,
)
from finality.features.alerts.time_format import Wording
from finality.index.read_index import Row
from finality.index.runs import StoredRun
from finality.index.unproven_advice import what_to_send


def problem_of(cause: str, row: Row, text: str = "", rules: AlertRules | None = None) -> Problem:
    """Describe a job's problem from its latest entry. `rules` are the alert rules of its contract."""
    run = row.run.as_failed
    rules = rules or AlertRules()
    chain = f", chain {row.chain.hex()[:16]}…" if row.chain is not None else ""
    return Problem(
        cause=cause,
        tenant=run.origin[0],
        contract=run.contract[0],
        job=run.job,
        owed={name: run.expected.get(name, "") for name in run.delta},
        got={name: run.actual.get(name, "unknown") for name in run.delta},
        since=failure.missed_ns if (failure := run.standing_failure) else run.ended or run.late_since or run.time_ns,
        attempts=run.attempts,
        proof=f"partition {row.partition}, entry {row.number}{chain}",
        text=text,
        name=run.name,
        series=run.group,
        message=run.message,
        url=run.url,
        by_series=rules.group_by == "series" and bool(run.group) and cause not in ("PROBE", "AT_RISK", "BUDGET"),
        receivers=rules.receivers_for(run.labels) or (),
        remind_ms=rules.remind_every // 10**6,
        is_repeat=cause in ENDINGS and is_repeat(run),
        member=run.member.key if run.group and cause in ENDINGS else "",
        state=state_of(run),
        host=host_of(run),
        instance=instance_of(run),
    ).worded(what=what_happened(run) if cause in (*ENDINGS, "BUDGET") else (), miss=what_missed(run))


def zone_of(contract: Contract | None) -> str:
    """Return the time zone in which people read the messages about a contract's runs."""
    return contract.expect.zone if contract is not None and contract.expect is not None else "UTC"


def is_repeat(run: StoredRun) -> bool:
    """Whether an entry brings no new outcome."""
    return (run.kind, run.class_) == ("amendment", "evidence") or not run.outcome


def describe_upstream(upstream: Upstream, since: int, zone: str) -> BrokenJob:
    """Describe the upstream run behind a miss, or its absence.

    `since` is the time of that miss in ms. An upstream run that has missed too keeps its own time.
    """
    if upstream.row is None:
        return BrokenJob("", {}, {}, since, 0, series=upstream.series, what="had not run", zone=zone)
    run = upstream.row.run.as_failed
    has_ended_badly = run.miss or run.phase in ("FAILED", "SKIPPED", "CANCELLED")
    what: Wording = what_happened(run) if has_ended_badly else (UNFINISHED,)
    problem = problem_of(run.miss, upstream.row)._replace(zone=zone).worded(what=what)
    if not run.miss:
        problem = problem._replace(since=since * 10**6, owed={}, got={}, state="").worded(miss=())
    return replace(described(problem), series=upstream.series, message=error_line(run.message))


def with_remarks(
    problem: Problem, run: StoredRun, streak: int, downstream: list[str], successor: str, hint: str
) -> Problem:
    """Add the remarks about a run, such as a failure streak, and the downstream contracts that it affects."""
    more = f" and {len(downstream) - 3} more" if len(downstream) > 3 else ""
    lost = "a report" if run.outcome == "UNPROVEN" or run.phase in ENDED else "its ending"
    remarks = (
        _latest_attempt(run),
        "Spark reported no query, so the application may have crashed; see its log" if run.reason == NO_QUERY else "",
        f"the job may have been renamed, because the new job {successor} runs in its slots" if successor else "",
        "if it is the same job, use 'finality series rename'" if successor else "",
        f"{lost} may have been lost while Finality could not receive reports" * (GAP_IN_REPORTS in run.marks),
        hint,
        f"at least {streak} runs in a row missed the contract" if streak > 1 else "",
        "" if run.standing_failure else what_to_send(run.job, run.miss, run.delta, run.actual),
        missed_slot_of(run).remarks if run.reason == "NEVER_BEGAN" else "",
    )
    if not downstream:
        return problem._replace(text=join_clauses(remarks))
    names = ", ".join(downstream[:3]) + more
    text = join_clauses((*remarks, f"affects downstream: {names}"))
    return problem._replace(text=text, gist=join_clauses(remarks), downstream=names)


def _latest_attempt(run: StoredRun) -> str:
    """What a notification says about an attempt that is open, or that was cancelled after a failure."""
    if run.attempt_history:
        return _listed_attempt(run)
    if (failure := run.standing_failure) is not None and failure.phase in ENDED:
        return "its rerun was cancelled" if run.outcome and not run.is_repeating else "its rerun is still running"
    if failure is not None and run.is_repeating and run.is_overdue:  # Otherwise `what_missed` says so.
        return "a further attempt is still open beyond its time limit"
    return ""


def _listed_attempt(run: StoredRun) -> str:
    last = run.attempt_history[-1]
    if run.standing_failure is None:
        return ""
    name = "its rerun" if last.rerun else "a further attempt"
    if last.phase not in ENDED:
        return "" if run.outcome and not run.is_repeating else f"{name} is still running"
    return f"{name} was {last.phase.lower()}" if last.phase in ("CANCELLED", "SKIPPED") else ""

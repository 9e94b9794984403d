"""Shows people what a run is waiting for. It changes nothing that status, alerts or reports count."""

from __future__ import annotations

from msgspec.structs import replace

from finality.core.event import ENDED
from finality.index.rows import Row
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key
from finality.index.timeline.adapter.version_4.inherited_results import is_reopened, relies_on_history
from finality.index.unproven_advice import what_to_send


def with_pending_miss(run: StoredRun) -> StoredRun:
    """Add the missed deadline to a run that waits for an action although its entry lists no unmet requirement.

    Such an ended run can have received the action only for its deadline, which its entry does not list yet.
    """
    if not run.action or run.delta or run.phase not in ENDED:
        return run
    expected = run.expected | {"deadline": "in time"}
    return replace(run, delta={"deadline": "UNMET"}, expected=expected, actual=run.actual | {"deadline": "late"})


def waits_for(run: StoredRun) -> str:
    """A sentence about the action or the further attempt that explains the run's state, or ""."""
    if run.action:
        text = f"Finality has requested the action {run.action}, and the outcome waits for its result"
        is_empty_slot = is_placeholder_key(run.job) and not run.start
        return f"{text}; a make-up run starts only after the series' latest run has ended" if is_empty_slot else text
    last = run.attempt_history[-1] if run.attempt_history else None
    is_cancelled = last is not None and last.phase == "CANCELLED" and not last.decides and run.outcome == "SATISFIED"
    if is_cancelled or (run.standing_success and not run.is_repeating):
        return "a further attempt was cancelled, so the earlier success still counts"
    if last is not None and last.missed and run.outcome == "SATISFIED":
        return "a further attempt did not meet the contract, and the outcome waits for a prompt retry"
    if is_reopened(run) or run.is_repeating:
        if run.is_overdue or (last is not None and last.decides):
            return "a further attempt is still open beyond its time limit"
        return "a further attempt is open; the earlier outcome counts until it ends or exceeds a time limit"
    return ""


def standing_miss(run: StoredRun) -> str:
    """A sentence about an earlier attempt's miss that the outcome of the latest attempt does not show, or ""."""
    failure = run.standing_failure
    if failure is None or relies_on_history(run) or not run.outcome:
        return ""
    if run.is_repeating and run.outcome != "CANCELLED":
        return ""
    values = ", ".join(f"{item} was {failure.actual.get(item, 'unknown')}" for item in failure.delta)
    details = f" ({values})" if values else ""
    what = "failed" if failure.phase == "FAILED" else f"did not meet the contract{details}"
    return f"an earlier attempt {what} and no later one has succeeded, so the run is still unsuccessful ({run.miss})"


def standing_miss_of(row: Row) -> str:
    """Return the cause of the miss that `standing_miss` describes, or ""."""
    if not row.inherited:
        return ""
    run = row.run
    return run.miss if standing_miss(run) else ""


def advice_on(run: StoredRun) -> str:
    """What the run is waiting for, or else what its producer must send so that it can be judged."""
    return waits_for(run) or (what_to_send(run.job, run.outcome, run.delta, run.actual) if run.actual else "")

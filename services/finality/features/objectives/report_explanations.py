"""The sentences that explain a report's figures, for the terminal and for the page."""

from __future__ import annotations

from collections.abc import Iterator

from finality.core.plurals import counted
from finality.features.objectives.documents import Compliance, ComplianceReport, NotifiedMisses


def verdict_note(row: Compliance) -> str:
    """Return the sentence that says why a verdict is incomplete, or "" for any other verdict."""
    if row.verdict != "incomplete":
        return ""
    is_budget_larger = (row.expected or 0) > row.met + row.missed + row.undecided
    is_short = row.attained is not None and row.target is not None and row.attained < row.target
    if is_budget_larger and is_short:
        return "The verdict is incomplete, because the runs so far fall short and do not cover the whole period."
    reason = counted(row.undecided, "undecided run") if row.undecided else "runs that retention has removed"
    return f"The verdict is incomplete, because {reason} could change it."


def contract_notes(row: Compliance) -> Iterator[str]:
    """Yield the sentences that explain a contract's verdict and figures."""
    if note := verdict_note(row):
        yield note
    is_sized_by_schedule = (
        row.target is None or abs((row.budget or 0) - (1 - row.target / 100) * (row.expected or 0)) < 0.001
    )
    if row.expected and row.expected > row.met + row.missed and is_sized_by_schedule:
        yield f"The budget is sized for the {counted(row.expected, 'run')} that the schedule has in the whole period."
    if len(row.objectives) > 1:
        steps = [f"{'none' if one.target is None else f'{one.target:g}%'} from {one.since}" for one in row.objectives]
        yield f"The objective changed, and each run is judged by the one of its time: {', '.join(steps)}."
    if row.first_outcomes != row.outcomes:
        first = ", ".join(f"{count:,} {outcome}" for outcome, count in row.first_outcomes.items())
        yield f"Outcomes have changed since they were certified. The first outcomes were {first}."
    if row.notifications.misses:
        yield notified_text(row.notifications)


def notified_text(told: NotifiedMisses) -> str:
    """Return a sentence on how many misses reached a receiver, and how fast."""
    text = f"Unsuccessful runs that someone was notified of: {told.notified:,} of {told.misses:,}"
    if told.median_s is not None and told.longest_s is not None:
        text += f" (median {told.median_s:,.0f} s, slowest {told.longest_s:,.0f} s)"
    if told.not_notified:
        states = (f"{count:,} {state.replace('_', ' ')}" for state, count in told.not_notified.items())
        text += f". Not notified: {', '.join(states)}"
    if told.unknown:
        text += (
            f". For {told.unknown:,}, there is no receipt. Receipts are deleted 7 days after the recovery, and a run "
            "may have none if it was excused, or if its series was paused or retired"
        )
    return f"{text}."


def uncovered_text(report: ComplianceReport) -> str:
    """Return a sentence with the number of runs without a contract in each tenant, or "" if there are none."""
    tenants = ", ".join(f"{row.runs:,} in tenant {row.tenant}" for row in report.without_contract)
    return tenants and f"Runs without a contract: {tenants}."

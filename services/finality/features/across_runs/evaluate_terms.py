"""Evaluates a run's cross-run terms, and decides whether new results must be written to the input log."""

from __future__ import annotations

from collections.abc import Container
from typing import NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.log.cross_run_evidence import MAX_ACTUAL, MAY_BE_LOST, EvidenceRecord, Finding, Findings
from finality.features.across_runs.baselines import relative_finding
from finality.features.across_runs.other_tenant import NOT_EVALUATED, NOT_SHARED, shared_finding
from finality.features.across_runs.upstream_and_follow_up import (
    STILL_OPEN,
    HasGap,
    WasOpen,
    after_finding,
    follow_up_finding,
    no_gap,
)
from finality.index.runs import History, Run

__all__ = ["Decision", "decide"]

_SPOOL_WAIT = 60 * 10**9  # After an ingest gap, producers deliver their spooled events in any order.


class Decision(NamedTuple):
    """The result of evaluating a run's cross-run terms.

    `record` is the evidence to send, if any. `is_pending` means that a term is still undecided. `again` is the time at
    which the run must be evaluated again even if no other run changes, or 0.
    """

    record: EvidenceRecord | None = None
    is_pending: bool = False
    again: int = 0


def decide(
    run: Run,
    contract: Contract,
    history: History,
    known: int,
    sent: Findings | None = None,
    has_gap: HasGap = no_gap,
    permitted: Container[str] | None = None,
    was_open: WasOpen | None = None,
) -> Decision:
    """Evaluate all cross-run terms of an ended run, and return the evidence record to send, if any.

    A record is sent once all terms are decided, or one is unmet. All events before the time `known` have arrived.
    `sent` holds results that the fold has not processed yet. `permitted` lists the terms whose series another tenant
    shares with the run's tenant, and is None in a dry run.
    """
    terms, target = contract.terms, contract.target_phase
    if terms is None or not run.basis:
        return Decision()
    zone = contract.expect.zone if contract.expect is not None else "UTC"
    last = max(run.evidence or Findings(), sent or Findings(), key=lambda findings: findings.number)
    before = last.items if last.basis == run.basis else {}

    def gaps_for(item: str) -> HasGap:
        """Return the function that checks a period for ingest gaps when the term `item` is evaluated.

        After a restart, only the latest gaps are known. An earlier `MAY_BE_LOST` result then counts as proof of an
        older gap.
        """
        if item not in before or before[item].actual != MAY_BE_LOST:
            return has_gap
        return lambda since, until: has_gap(since, until) or not has_gap(0, until)

    results: dict[str, Finding | int] = {}
    for item, relative in terms.relative.items():
        results[item] = relative_finding(run, item.partition(".")[2], relative, target, history)
    for item, after in terms.after.items():
        results[item] = after_finding(run, after, zone, history, known, gaps_for(item), was_open)
    for item, after in terms.shared.items():
        if permitted is not None and item in permitted:
            results[item] = shared_finding(run, after, zone, history, known, gaps_for(item), before.get(item), was_open)
        else:  # Revoking a share does not change an earlier finding.
            results[item] = NOT_EVALUATED if permitted is None else before.get(item, NOT_SHARED)
    for item, follow in terms.followed_by.items():
        results[item] = follow_up_finding(
            run, follow, terms.conditions.get(follow.when or ""), target, history, known, gaps_for(item)
        )
    spooled_until = run.time_ns + min(_SPOOL_WAIT, terms.wait // 2)
    if known < spooled_until and not run.outcome:
        results |= {item: spooled_until for item, result in results.items() if _may_still_arrive(result)}
    times = [result for result in results.values() if isinstance(result, int)]
    items = {item: _kept(item, result, before.get(item), history) for item, result in results.items()}
    found = {item: row for item, row in items.items() if row is not None}
    is_decided = len(found) == len(items) or any(row.verdict == "UNMET" for row in found.values())
    record = EvidenceRecord(run.basis, found, run.job, last.number + 1) if is_decided and found != before else None
    return Decision(record, bool(times), min(filter(None, times), default=0))


def _may_still_arrive(result: Finding | int) -> bool:
    return isinstance(result, Finding) and result.actual == MAY_BE_LOST


def _kept(item: str, result: Finding | int, before: Finding | None, history: History) -> Finding | None:
    """Choose between a term's new result and its earlier finding.

    The earlier finding is kept if the run that it is based on has left the history. It is also kept if only its text or
    a baseline has changed, because each new finding causes an amendment.
    """
    if isinstance(result, int):
        return before
    if before is not None and before != NOT_SHARED:
        is_same = before.verdict == result.verdict and (before.job == result.job or item.startswith("relative."))
        # The report that proved the upstream run open is not in the index, so a new validator does not know it.
        is_proven = (before.actual, before.job, result.actual) == (STILL_OPEN, result.job, MAY_BE_LOST)
        if is_same or is_proven or (before.job and not history.has(before.job)):
            return before
    return Finding(result.actual[:MAX_ACTUAL], result.job, result.verdict)

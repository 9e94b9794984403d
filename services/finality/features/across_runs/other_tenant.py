"""Evaluates an `after` term that refers to a series of another tenant.

The result enters the certified log of the dependent job, so it has a fixed text and never the key of the upstream run.
"""

from __future__ import annotations

from msgspec.structs import replace

from finality.core.contracts.document import After
from finality.core.log.cross_run_evidence import MAY_BE_LOST, Finding
from finality.features.across_runs.upstream_and_follow_up import STILL_OPEN, HasGap, WasOpen, after_finding
from finality.index.runs import History, Run

__all__ = ["NOT_EVALUATED", "NOT_SHARED", "shared_finding"]

NOT_SHARED = Finding("the series does not exist or is not shared with this tenant", "", "UNKNOWN")
NOT_EVALUATED = Finding("not evaluated in a dry run", "", "MET")
_TEXTS = {"MET": "SATISFIED before this run", "UNMET": "not SATISFIED before this run"}


def shared_finding(
    run: Run,
    term: After,
    zone: str,
    history: History,
    known: int,
    has_gap: HasGap,
    before: Finding | None,
    was_open: WasOpen | None = None,
) -> Finding | int:
    """Evaluate an `after` term on another tenant's series, and reveal only its status.

    `before` is the term's earlier result. See `after_finding` for the other arguments and the return value.
    """

    def was_open_for_run(upstream: Run, _: Run) -> bool:
        return was_open is not None and was_open(upstream, run)

    visitor = replace(run, job=f"{term.tenant}/{run.job.partition('/')[2]} ")  # No real key ends with a space.
    found = after_finding(visitor, term, zone, history, known, has_gap, was_open_for_run)
    if isinstance(found, int):
        return found
    if before is not None and before.verdict == "MET" and not found.job:  # The other run has left the history.
        return before
    if found.actual == STILL_OPEN:  # A later validator recognizes the proof by this text.
        return Finding(STILL_OPEN, "", found.verdict)
    text = MAY_BE_LOST if found.actual == MAY_BE_LOST else "not known to be SATISFIED before this run"
    return Finding(_TEXTS.get(found.verdict, text), "", found.verdict)

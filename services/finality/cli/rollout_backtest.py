"""The backtest that precedes a rollout: a dry run of both versions on the stored runs."""

from __future__ import annotations

from collections.abc import Sequence

import typer

from finality.cli.contract_dry_run import preview_history, unmet_text
from finality.cli.output import note, plain
from finality.cli.target import Target
from finality.core.contracts.contract import Contract
from finality.core.errors import FinalityError
from finality.features.contracts.documents import Comparison
from finality.features.contracts.dry_run import OPEN
from finality.features.rollouts.advance_or_roll_back import comparison, is_worse
from finality.index.miss_definition import MISS_CAUSES

__all__ = ["backtest"]

_EXAMPLES = 5


def backtest(target: Target, versions: Sequence[Contract], history: str, points: float) -> None:
    """Print how the stable and the new version would have fared. Raises `FinalityError` if the new one is worse."""
    stable, new = (preview_history(target, [one], history)[0] for one in versions)
    counts = [one.comparison.after for one in (stable, new)]
    runs = max(sum(count for outcome, count in after.items() if outcome != OPEN) for after in counts)
    stable_missed, new_missed = _missed(stable.comparison), _missed(new.comparison)
    runs = max(runs, stable_missed, new_missed)
    typer.echo(
        f"backtest: {comparison(stable_missed, new_missed, runs) if runs else 'no run has ended in this period'}"
    )
    for line in new.notes:
        note(plain(line))
    if new_missed < stable_missed:
        note("the new version excuses past misses; if it excuses one during the rollout, the rollout will wait for you")
    if is_worse(stable_missed, new_missed, runs, points):
        misses = new.comparison.changes[: new.comparison.newly_missed]
        for run in misses[:_EXAMPLES]:
            why = unmet_text({"expected": run.expected, "actual": run.actual, "delta": run.delta})
            typer.echo(plain(f"  {run.after:9}  {run.key}: {why}"))
        raise FinalityError(
            f"the rollout was not started, because the new version misses more by over {points:g} points; correct it, "
            "raise --tolerance if it is meant to be stricter, or skip the backtest with --history none"
        )


def _missed(found: Comparison) -> int:
    """Return the number of misses. An older API does not report it, so it is then derived from the outcome counts."""
    return sum(found.after.get(outcome, 0) for outcome in MISS_CAUSES) if found.missed is None else found.missed

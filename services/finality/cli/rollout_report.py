"""Formats rollouts and the consumers of bundles for the terminal."""

from __future__ import annotations

from collections.abc import Iterator

import typer

from finality.cli.output import note, plain, show_table
from finality.core.contracts.quantity import format_duration
from finality.features.alerts.notification import moment
from finality.features.rollouts.advance_or_roll_back import comparison
from finality.features.rollouts.documents import BundleConsumer, Measurement, Rollout, RolloutStatus

__all__ = ["show_status"]

_SILENT_MS = 300_000


def show_status(status: RolloutStatus, now_ms: int) -> None:
    """Print one paragraph for each rollout, and a table of the bundle consumers."""
    if not status.rollouts:
        note("there is no rollout; start one with 'finality rollouts start FILE'")
    for rollout in status.rollouts:
        steps = " ".join(f"[{one}%]" if one == rollout.percent else f"{one}%" for one in rollout.plan.steps)
        versions = f"{rollout.stable_version} -> {rollout.new_version}"
        typer.echo(f"{rollout.tenant}/{rollout.name}  {rollout.state}  {steps}  {versions}")
        for line in _lines(rollout, now_ms):
            typer.echo(plain(f"  {line}"))
        typer.echo()
    if status.consumers:
        show_table(("consumer", "tenant", "revision", "state", "last seen"), list(map(_consumer, status.consumers)))


def _lines(rollout: Rollout, now_ms: int) -> Iterator[str]:
    plan, found = rollout.plan, rollout.measurement
    yield f"started:  {moment(plan.started_ms)} by {plan.by}"
    if rollout.ended_ms is not None:
        yield f"ended:    {moment(rollout.ended_ms)} by {rollout.ended_by or 'an unknown user'}; {rollout.reason}"
    elif found is not None and found.hold:
        yield f"waiting:  {found.hold}"
        name = rollout.name if rollout.tenant == "default" else f"{rollout.name} --tenant {rollout.tenant}"
        yield f"          if that is intended, run 'finality rollouts promote {name} --full'; otherwise abort it"
    else:
        runs = found.step_runs if found and found.step_started_ms == plan.step_started_ms else 0
        due = moment(plan.step_started_ms + plan.step_seconds * 1_000)
        yield f"step:     {runs:,} of {plan.step_runs:,} runs; from {due} on, one run is enough"
        if now_ms - (found.at_ms if found else plan.started_ms) > _SILENT_MS:
            yield "warning:  no recent evaluation; check that the validator is running, and read its log"
    if found is not None:
        yield from _measured(found, plan.tolerance)


def _measured(found: Measurement, tolerance: float) -> Iterator[str]:
    yield f"misses:   {comparison(found.stable_missed, found.new_missed, found.runs)}; tolerance {tolerance:g} points"
    canary, other = (
        "unknown" if seconds is None else format_duration(round(seconds * 1_000) * 10**6)
        for seconds in (found.canary_p95_seconds, found.other_p95_seconds)
    )
    yield f"p95:      {canary} in the canary group of {found.canary_runs:,}, {other} in the others"
    yield from (f"new miss: {miss.outcome} {miss.key}: {miss.reason}" for miss in found.new_misses)
    yield from (f"note:     {line}" for line in found.notes)


def _consumer(row: BundleConsumer) -> tuple[str, ...]:
    name = " ".join([row.id[:8], *(f"{key}={value}" for key, value in row.labels.items())])
    state = ("current" if row.current else "outdated") + (f": {row.error}" if row.error else "")
    return name, row.tenant, row.revision or "none", state, moment(row.seen_ms)

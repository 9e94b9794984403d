"""`finality rollouts`: change a contract step by step, with an automatic rollback."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated

import typer

from finality.api.declarations import rollouts as operations
from finality.cli.check_build import check_build
from finality.cli.contract_dry_run import preview_history, unmet_text
from finality.cli.output import AsJson, note, plain, show_json, show_notes, show_table
from finality.cli.target import Target, with_target
from finality.core.contracts.contract import Contract, compile_contract
from finality.core.contracts.quantity import format_duration
from finality.core.errors import FinalityError
from finality.features.alerts.notification import moment
from finality.features.contracts.dry_run import OPEN
from finality.features.rollouts.advance_or_roll_back import comparison, is_worse
from finality.features.rollouts.documents import MAX_RUNS, BundleConsumer, Measurement, Rollout, RolloutStatus
from finality.formats.document_files import read_files

app = typer.Typer(help="Roll out a changed contract step by step, or check a new release.", no_args_is_help=True)
_Name = Annotated[str, typer.Argument(help="Name of the contract.")]
_Tenant = Annotated[str, typer.Option(help="Tenant of the contract. Default: the token's only tenant, or 'default'.")]
_EXAMPLES = 5
_SILENT_MS = 300_000


@app.command()
@with_target(site=False)
def start(
    target: Target,
    file: Annotated[Path, typer.Argument(help="A file with the new version of one contract.")],
    steps: Annotated[str, typer.Option(help="The percentage of new runs in each step.")] = "5,20,50,100",
    step_runs: Annotated[int, typer.Option(help="A step ends after so many runs.", min=1, max=MAX_RUNS)] = 1_000,
    step_time: Annotated[str, typer.Option(help="A step also ends after this time and at least one run.")] = "1h",
    tolerance: Annotated[
        float, typer.Option(help="By how many percentage points the new version may miss more.", min=0, max=100)
    ] = 0.1,
    history: Annotated[str, typer.Option(help="The period of the backtest; 'none' skips it.")] = "7d",
) -> None:
    """Backtest a changed contract, and start its rollout. Exits with 1 if the backtest exceeds the tolerance.

    The validator then advances the rollout, or rolls it back.

    Example: finality rollouts start nightly.yaml --step-time 12h
    """
    options = operations.RolloutOptions(steps, step_runs, step_time, tolerance)
    (document,) = read_files([file], "a contract file")
    planned = target.run(operations.start_rollout, document, options, dry_run=history != "none")
    show_notes(planned.warnings)
    if history != "none":
        _backtest(target, [compile_contract(text.encode()) for text in planned.documents], history, tolerance)
        planned = target.run(operations.start_rollout, document, options)
    title = f"{planned.tenant}/{planned.name}"
    typer.echo(f"{title}: version {planned.version} is rolling out to {planned.percent}% of new runs")
    note("follow it with 'finality rollouts status'")


@app.command()
@with_target(site=False)
def status(
    target: Target, tenant: Annotated[str, typer.Option(help="Only this tenant.")] = "", as_json: AsJson = False
) -> None:
    """Show the running and the latest rollouts, and which revision each consumer of a bundle runs.

    Example: finality rollouts status
    """
    found = target.run(operations.list_rollouts, tenant)
    if as_json:
        show_json(found)
    else:
        _show_status(found, time.time_ns() // 10**6)


@app.command()
@with_target(site=False)
def promote(
    target: Target,
    name: _Name,
    tenant: _Tenant = "",
    full: Annotated[bool, typer.Option("--full", help="Skip all remaining steps, and apply the new version.")] = False,
) -> None:
    """End the current step of a rollout now. After the last step, the new version is applied.

    Example: finality rollouts promote nightly --full
    """
    done = target.run(operations.promote_rollout, name, tenant, full)
    result = f"rolling out to {done['percent']}% of new runs" if done["percent"] else "applied"
    typer.echo(f"{done['tenant']}/{name}: the new version is {result}")


@app.command()
@with_target(site=False)
def abort(
    target: Target,
    name: _Name,
    tenant: _Tenant = "",
    reason: Annotated[str, typer.Option(help="The reason for the audit trail, in up to 200 characters.")] = "",
) -> None:
    """End a rollout, and keep the stable version.

    Example: finality rollouts abort nightly --reason "wrong limit"
    """
    done = target.run(operations.abort_rollout, name, tenant, reason)
    typer.echo(f"{done['tenant']}/{name}: the rollout has ended, and the stable version stays")


app.command("check-build")(check_build)


def _backtest(target: Target, versions: Sequence[Contract], history: str, points: float) -> None:
    """Print how the stable and the new version would have fared. Raises `FinalityError` if the new one is worse.

    This is a dry run of both versions on the stored runs.
    """
    stable, new = (preview_history(target, [one], history)[0] for one in versions)
    counts = [one.comparison.after for one in (stable, new)]
    runs = max(sum(count for outcome, count in after.items() if outcome != OPEN) for after in counts)
    stable_missed = stable.comparison.missed
    new_missed = new.comparison.missed
    runs = max(runs, stable_missed, new_missed)
    typer.echo(
        f"backtest: {comparison(stable_missed, new_missed, runs) if runs else 'no run has ended in this period'}"
    )
    show_notes(new.notes)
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


def _show_status(status: RolloutStatus, now_ms: int) -> None:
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
    plan = rollout.plan
    found = rollout.measurement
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

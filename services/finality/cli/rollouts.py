"""`finality rollouts`: change a contract step by step, with an automatic rollback."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Annotated

import msgspec
import typer

from finality.api.declarations import rollouts as operations
from finality.cli.check_build import check_build
from finality.cli.output import note, show_json, show_notes
from finality.cli.rollout_backtest import backtest
from finality.cli.rollout_report import show_status
from finality.cli.target import Target, with_target
from finality.core.contracts.contract import compile_contract
from finality.features.rollouts.documents import MOST_RUNS
from finality.formats.document_files import read_files

__all__ = ["app"]

app = typer.Typer(help="Roll out a changed contract step by step, or check a new release.", no_args_is_help=True)
_Name = Annotated[str, typer.Argument(help="Name of the contract.")]
_Tenant = Annotated[str, typer.Option(help="Tenant of the contract. Default: the token's only tenant, or 'default'.")]
_Json = Annotated[bool, typer.Option("--json", help="Print one JSON document.")]


@app.command()
@with_target(site=False, had_api=True)
def start(
    target: Target,
    file: Annotated[Path, typer.Argument(help="A file with the new version of one contract.")],
    steps: Annotated[str, typer.Option(help="The percentage of new runs in each step.")] = "5,20,50,100",
    step_runs: Annotated[int, typer.Option(help="A step ends after so many runs.", min=1, max=MOST_RUNS)] = 1_000,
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
    if target.api and target.has_site:  # Earlier releases used --api only for the backtest, with a reader's token.
        site = Target(target.ctx)
    else:
        site = target
    options = operations.RolloutOptions(steps, step_runs, step_time, tolerance)
    (document,) = read_files([file], "a contract file")
    planned = site.run(operations.start_rollout, document, options, dry_run=history != "none")
    show_notes(planned.warnings)
    if history != "none":
        backtest(target, [compile_contract(text.encode()) for text in planned.documents], history, tolerance)
        planned = site.run(operations.start_rollout, document, options)
    title = f"{planned.tenant}/{planned.name}"
    typer.echo(f"{title}: version {planned.version} is rolling out to {planned.percent}% of new runs")
    note("follow it with 'finality rollouts status'")


@app.command()
@with_target(site=False)
def status(
    target: Target, tenant: Annotated[str, typer.Option(help="Only this tenant.")] = "", as_json: _Json = False
) -> None:
    """Show the running and the latest rollouts, and which revision each consumer of a bundle runs.

    Example: finality rollouts status
    """
    found = target.run(operations.list_rollouts, tenant)
    if as_json:
        show_json(msgspec.to_builtins(found))
    else:
        show_status(found, time.time_ns() // 10**6)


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

"""The parts of the commands `series`, `contracts` and `alerts` that deal with a team's channels and mail addresses."""

from __future__ import annotations

from typing import Annotated

import typer

from finality.api.declarations import destinations as operations
from finality.cli.audience import check_audience
from finality.cli.output import AsJson, plain, show_json, show_table
from finality.cli.target import Target, with_target
from finality.core.errors import Failed, UsageError
from finality.features.series.documents import SeriesSettings

Notify = Annotated[
    list[str] | None,
    typer.Option(
        help="A Slack #channel or a mail address. Repeatable. It replaces the earlier ones, and '' clears them."
    ),
]


@with_target()
def set_contract(
    target: Target,
    name: Annotated[str, typer.Argument(help="Name of the contract.")],
    *,
    notify: Notify = None,
    tenant: Annotated[str, typer.Option(help="Tenant of the contract. Default: the only one that has it.")] = "",
    reason: Annotated[str, typer.Option(help="The reason, for the audit trail.")] = "",
    as_json: AsJson = False,
) -> None:
    """Choose the Slack channels and mail addresses that get all alerts of a contract.

    They get them in addition to the matching receivers. The contract itself and its version do not change.

    Example: finality contracts set nightly --notify '#data-oncall' --notify data@example.com
    """
    if not notify:
        raise UsageError("there is nothing to set; use --notify")
    check_audience(target, tenant, contract=name, notify=notify)
    found = target.run(operations.set_destinations, tenant, notify, contract=name, reason=reason)
    if as_json:
        show_json(found)
    else:
        names = ", ".join(row.destination for row in found.destinations)
        typer.echo(plain(f"contract {name} notifies {names or 'only the matching receivers'}"))


def show_destinations(target: Target, series: SeriesSettings) -> None:
    """Print the destinations that a series has through its contract, and those that get no messages."""
    for row in target.run(operations.show_destinations, series.tenant, series.name).destinations:
        if row.contract:
            typer.echo(plain(f"notify       {row.destination}, through the contract {row.contract}"))
        if row.problem:
            typer.echo(plain(f"problem      {row.destination}: {row.problem}"))


def try_destination(target: Target, tenant: str, destination: str, as_json: bool) -> None:
    """Send a test message and print the result. Raises `Failed` if it was not accepted."""
    test = target.run(operations.try_destination, tenant, destination)
    if as_json:
        from finality.features.alerts.try_receivers import Tried  # It loads every kind of receiver.

        show_json({"answers": [Tried(test.destination, "opened", test.accepted, test.answer)._asdict()]})
    else:
        show_table(("destination", "result"), [(test.destination, test.answer)])
    if not test.accepted:
        raise Failed(f"{test.destination} did not accept the test message")

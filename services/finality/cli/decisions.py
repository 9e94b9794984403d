"""`finality decisions`: why fleets have their sizes."""

from __future__ import annotations

import time
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.cli.output import plain, show_json
from finality.clock import show_moment
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import read_notes
from finality.site.promises.decisions import Decision, decisions_in

__all__ = ["app"]

app = typer.Typer(no_args_is_help=True, help="Explain the autoscaling decisions for fleets.")


@app.callback()
def _group() -> None:
    """Explain the autoscaling decisions for fleets."""


@app.command("show")
def show(
    ctx: typer.Context,
    fleet: Annotated[str, typer.Argument(help="SITE/FLEET. Default: all fleets.")] = "",
    limit: Annotated[int, typer.Option(help="Maximum number to show, newest first.", min=1)] = 10,
    as_json: Annotated[bool, typer.Option("--json", help="Print one JSON document.")] = False,
) -> None:
    """Show the scaling decisions of the last seven days, with their inputs, rules and results.

    Example: finality decisions show primary/etl
    """
    context = context_of(ctx)
    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    notes, _ = read_notes(clusters, Names.of(context.namespace))
    found = decisions_in(notes, time.time_ns(), fleet)[:limit]
    if as_json:
        rows = [
            {
                "fleet": name,
                "at": show_moment(at * 10**6),
                **{field: getattr(row, field) for field in row.__struct_fields__ if field != "rules"},
                "rules": [{"name": rule.name, "says": rule.says, "why": rule.why} for rule in row.rules],
            }
            for name, at, row in found
        ]
        show_json({"decisions": rows})
        return
    for name, at, row in found:
        plain(_picture(name, at, row))
    if not found:
        plain("no decision was made in the last seven days")


def _picture(name: str, at: int, row: Decision) -> str:
    """As a small tree."""
    size = f"{row.before} → {row.after}" if row.before != row.after else f"stays at {row.after}"
    seen = {
        "busy": row.busy,
        "waiting": row.waiting,
        "workers running": row.there,
        "needed": row.needed,
        "contracts met": None if row.percent is None else f"{row.percent:.2f} %",
        "late": None if row.late_ms is None else f"{row.late_ms} ms",
    }
    known = ", ".join(f"{what} {value}" for what, value in seen.items() if value is not None) or "nothing"
    asked = [f"├ {rule.says:3} {rule.name}: {rule.why}" for rule in row.rules]
    lines = [f"{show_moment(at * 10**6)}  {name}  {row.mode}", f"├ seen: {known}", *asked]
    return "\n".join([*lines, f"└ {size}{' (advice)' if row.advised else ''}", ""])

"""Internal. The root of the command line with its global options. `main.py` loads it only when it needs Typer."""

from __future__ import annotations

import os
from collections.abc import Collection
from typing import Annotated, Any

import typer
from typer.core import TyperGroup

from finality import __version__

__all__ = ["root"]


def _version(value: bool) -> None:
    if value:
        from finality.accelerator import ACCELERATOR

        typer.echo(f"finality {__version__}")
        typer.echo(f"accelerator: {ACCELERATOR.status}", err=True)
        raise typer.Exit


def _globals(
    context: typer.Context,
    config: Annotated[
        str | None,
        typer.Option(help="Configuration file. Default: FINALITY_CONFIG, then .finality/stack/current.toml."),
    ] = None,
    debug: Annotated[bool, typer.Option("--debug", help="Show a stack trace for errors.")] = False,
    no_color: Annotated[bool, typer.Option("--no-color", help="Disable colours, like NO_COLOR=1.")] = False,
    version: Annotated[
        bool, typer.Option("--version", callback=_version, is_eager=True, help="Show the version.")
    ] = False,
) -> None:
    context.obj = {"config": config, "debug": debug}
    if debug:
        os.environ["FINALITY_DEBUG"] = "1"
    if no_color:
        os.environ["NO_COLOR"] = "1"


def root(order: Collection[str]) -> typer.Typer:
    """The application without commands. Its help lists them in this order."""

    class _InOrder(TyperGroup):
        """Typer would list single commands before groups."""

        def list_commands(self, ctx: Any) -> list[str]:
            """The names in the given order."""
            return [name for name in order if name in self.commands]

    app = typer.Typer(
        name="finality",
        cls=_InOrder,
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        help=(
            "Track how every job ended, check it against its contract, and prove the result.\n\nExample: finality "
            "sources check events.ndjson"
        ),
        context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    )
    app.callback()(_globals)
    return app

"""The root of the command line with its global options. `main.py` loads it only when it needs Typer."""

from __future__ import annotations

import os
from typing import Annotated, Any

import typer
from typer.core import TyperGroup, TyperOption

from finality.cli.command_table import COMMANDS, EXAMPLE, OPTIONS, PURPOSE, show_help


def _version(value: bool) -> None:
    if value:
        from finality.cli.version import show_version

        show_version()
        raise typer.Exit


def _globals(
    context: typer.Context,
    config: Annotated[str | None, typer.Option(help=OPTIONS["--config"])] = None,
    debug: Annotated[bool, typer.Option("--debug", help=OPTIONS["--debug"])] = False,
    no_color: Annotated[bool, typer.Option("--no-color", help=OPTIONS["--no-color"])] = False,
    version: Annotated[
        bool, typer.Option("--version", callback=_version, is_eager=True, help=OPTIONS["--version"])
    ] = False,
) -> None:
    context.obj = {"config": config, "debug": debug}
    if debug:
        os.environ["FINALITY_DEBUG"] = "1"
    if no_color:
        os.environ["NO_COLOR"] = "1"


def _hide_switch_types(command: Any, context: Any) -> None:
    """Remove the `<bool>` that Typer prints beside a switch, because it suggests that the switch takes a value."""
    for parameter in command.get_params(context):
        if isinstance(parameter, TyperOption) and parameter.is_flag:
            parameter.metavar = ""
    for child in getattr(command, "commands", {}).values():
        _hide_switch_types(child, context)


class _Root(TyperGroup):
    """Adjusts the help of the whole command tree."""

    def list_commands(self, ctx: Any) -> list[str]:
        """Return the command names in the order of the help. Typer would list single commands before groups."""
        return [name for name in COMMANDS if name in self.commands]

    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Print the same page as `finality --help`."""
        show_help()

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Fix the help of switches, then parse the arguments.

        Typer creates each `--help` option only once there is a context.
        """
        _hide_switch_types(self, ctx)
        return super().parse_args(ctx, args)


def root() -> typer.Typer:
    """Return the Typer application without any commands."""
    app = typer.Typer(
        name="finality",
        cls=_Root,
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        help=f"{PURPOSE}\n\n{EXAMPLE}",
        context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    )
    app.callback()(_globals)
    return app

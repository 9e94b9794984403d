"""`finality jobs` with `explain`, whose offline mode loads the sources and the engine."""

from __future__ import annotations

import typer

from finality.cli import jobs
from finality.cli.explain import explain

app = typer.Typer(no_args_is_help=True, help=jobs.app.info.help)
app.registered_commands += jobs.app.registered_commands
app.command("explain")(explain)

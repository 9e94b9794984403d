"""What `sources check` and `contracts dry-run` share: the configured event rules, and job names."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import typer

from finality.cli.context import with_plugins
from finality.cli.output import plain, show_table
from finality.core.error_line import error_line
from finality.settings import offline_context
from finality.settings.scrubbing import secrets_of
from finality.sources.event_rules import RuleSettings

_LINE = 100  # characters of a message in a table


def rules_of(ctx: typer.Context) -> RuleSettings:
    """Return the settings for redaction and for each source, or the defaults if there is no configuration.

    Raises `UsageError` for an invalid one, because the command would otherwise print text that it should redact.
    """
    context = offline_context((ctx.obj or {}).get("config"))
    if context is None:
        return RuleSettings()
    return RuleSettings(with_plugins(context).redact, context.sources, secrets_of(context))


def short_error(message: str) -> str:
    """The error in a message, short enough for a table."""
    line = error_line(message)
    return plain(line if len(line) <= _LINE else line[: _LINE - 1] + "…")


def show_filled(columns: Sequence[str], rows: Sequence[Mapping[str, Any]]) -> None:
    """Print a table. The columns name, series and message are omitted if they are empty in every row."""
    optional = ("name", "series", "message")
    kept = [column for column in columns if column not in optional or any(row[column] for row in rows)]
    show_table(kept, [[short_error(row[name]) if name == "message" else row[name] for name in kept] for row in rows])

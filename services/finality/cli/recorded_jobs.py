"""The configured event rules, for the commands that read recorded jobs."""

from __future__ import annotations

import typer

from finality.cli.context import with_plugins
from finality.settings import offline_context
from finality.settings.scrubbing import secrets_of
from finality.sources.event_rules import RuleSettings


def rules_of(ctx: typer.Context) -> RuleSettings:
    """Return the settings for redaction and for each source, or the defaults if there is no configuration.

    Raises `UsageError` for an invalid one, because the command would otherwise print text that it should redact.
    """
    context = offline_context((ctx.obj or {}).get("config"))
    if context is None:
        return RuleSettings()
    return RuleSettings(with_plugins(context).redact, context.sources, secrets_of(context))

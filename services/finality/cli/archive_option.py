"""Selects the archive that a command uses."""

from __future__ import annotations

import os

import typer
from msgspec.structs import replace

from finality.cli.context import context_of
from finality.features.archive.store import options_of
from finality.options import ArchiveOptions
from finality.settings import CONFIG_VARIABLE

__all__ = ["LOCATION_HELP", "archive_options"]

LOCATION_HELP = "The archive's folder or s3://BUCKET/PREFIX. Default: archive.location."


def archive_options(ctx: typer.Context, location: str) -> ArchiveOptions:
    """Return the options of the configured archive, or of the one at `location`, which needs no configuration file."""
    if not location:
        return options_of(context_of(ctx))
    has_config = (ctx.obj or {}).get("config") or os.environ.get(CONFIG_VARIABLE)
    return replace(context_of(ctx).archive if has_config else ArchiveOptions(), location=location)

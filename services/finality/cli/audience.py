"""Warns before a change that leaves a series whose misses reach no receiver or destination."""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import Any

import typer

from finality.api.declarations import series as operations
from finality.cli.output import note, plain
from finality.cli.target import Target
from finality.core.errors import Failed, NotFound
from finality.features.series.documents import AudienceWarning


def check_audience(target: Target, tenant: str, **change: Any) -> None:
    """Warn about a change of a series' settings or of a contract's destinations.

    If the change causes the warning, ask a user at a terminal, and raise `Failed` if they decline.
    """
    with suppress(NotFound):  # The change itself reports an unknown name.
        found = target.run(operations.check_audience, tenant, **change)
        warn(found)
        if found.is_caused_by_change and sys.stdin.isatty() and not typer.confirm("Continue?", err=True):
            raise Failed("nothing was changed")


def warn(found: AudienceWarning) -> None:
    """Print the warning, if there is one."""
    if found.warning:
        note(plain(f"warning: {found.warning}; add a destination with 'finality series set NAME --notify'"))

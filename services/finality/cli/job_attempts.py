"""Prints the attempts of a run for `finality jobs show`."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

import typer

from finality.api.declarations.jobs import ListedAttempt
from finality.cli.output import plain, show_table
from finality.cli.recorded_jobs import short_error
from finality.clock import NS_PER_MS, show_moment
from finality.core.contracts.quantity import format_duration, parse_duration
from finality.core.plurals import counted

__all__ = ["show_attempts"]

_COLUMNS = ("attempt", "started", "duration", "phase", "result", "decides")


def show_attempts(attempts: Sequence[ListedAttempt]) -> None:
    """Print a table of the attempts. Their long texts follow it, so that a narrow terminal does not shorten them."""
    if not attempts:
        return
    show_table(_COLUMNS, list(map(_row, attempts)))
    for attempt in attempts:
        name = f"attempt {attempt['number']}" if attempt["number"] else "missed slot"
        for line in _details(attempt):
            typer.echo(plain(f"{name}: {line}"))
    numbers = {attempt["number"] for attempt in attempts} - {0}
    if omitted := max(numbers, default=0) - len(numbers):
        typer.echo(f"{counted(omitted, 'earlier attempt')} {'is' if omitted == 1 else 'are'} not listed")


def _row(attempt: ListedAttempt) -> tuple[str, ...]:
    return (
        str(attempt["number"] or "missed slot"),
        show_moment(int(attempt["start"])) if "start" in attempt else "",
        _duration(attempt),
        attempt["phase"],
        attempt.get("result", ""),
        "yes" if attempt.get("decides") else "",
    )


def _duration(attempt: ListedAttempt) -> str:
    """Return the duration, rounded up to the millisecond, or "" if the reported times do not give one."""
    if "start" not in attempt or "end" not in attempt:
        return ""
    duration_ns = int(attempt["end"]) - int(attempt["start"])
    return _rounded(duration_ns) if duration_ns >= 0 else ""


def _rounded(duration_ns: int) -> str:
    return format_duration(-(-duration_ns // NS_PER_MS) * NS_PER_MS)


def _shown(item: str, actual: str) -> str:
    with suppress(ValueError):  # The duration may be unknown.
        return _rounded(parse_duration(actual)) if item in ("deadline", "latency", "runTime") else actual
    return actual


def _details(attempt: ListedAttempt) -> list[str]:
    """Return what an attempt missed, its error and its rerun. The table already has the phase."""
    unmet = attempt.get("unmet", {})
    lines = [f"missed {item} ({_shown(item, actual)})" for item, actual in unmet.items() if item != "phase"]
    if error := short_error(attempt.get("message", "")):
        lines.append(error)
    if "rerun" in attempt:
        lines.append(f"rerun {attempt['rerun']}")
    return lines

"""Prints the attempts and the amendments of a run for `finality jobs show`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Any

import typer

from finality.api.declarations.jobs import ListedAttempt
from finality.cli.job_table import short_error
from finality.cli.output import plain, show_table
from finality.clock import NS_PER_MS, rfc3339, show_moment
from finality.core.contracts.quantity import format_duration, parse_duration
from finality.core.event import ENDED
from finality.core.plurals import counted

_COLUMNS = ("attempt", "started", "duration", "phase", "result", "decides")
_MAX_AMENDMENTS = 20
_BOOKKEEPING = frozenset(("amends", "arrived", "class", "index", "kind", "sender", "time"))


def show_attempts(attempts: Sequence[ListedAttempt]) -> None:
    """Print a table of the attempts. Their long texts follow it, so that a narrow terminal does not shorten them."""
    if not attempts:
        return
    pairs = list(zip(attempts, [*attempts[1:], None], strict=True))
    show_table(_COLUMNS, [_row(*pair) for pair in pairs])
    for attempt, following in pairs:
        name = f"attempt {attempt['number']}" if attempt["number"] else "missed slot"
        for line in _ending(attempt, following) + _details(attempt):
            typer.echo(plain(f"{name}: {line}"))
    numbers = {attempt["number"] for attempt in attempts} - {0}
    if omitted := max(numbers, default=0) - len(numbers):
        typer.echo(f"{counted(omitted, 'other attempt')} {'is' if omitted == 1 else 'are'} not listed")


def show_amendments(history: Sequence[Mapping[str, Any]]) -> None:
    """Print what each of the latest amendments with a known sender has changed."""
    outcomes = [entry for entry in history if "outcome" in entry]
    amendments = [(before, entry) for before, entry in pairwise([{}, *outcomes]) if "sender" in entry]
    if (omitted := len(amendments) - _MAX_AMENDMENTS) > 0:
        typer.echo(f"{counted(omitted, 'earlier amendment', grouped=True)} not shown; --json lists all")
    for before, entry in amendments[-_MAX_AMENDMENTS:]:
        origin = f"an event from {entry['sender']}, which arrived at {rfc3339(int(entry['arrived']))}"
        typer.echo(plain(f"amended by {origin}: {_changes(before, entry)}"))


def _changes(before: Mapping[str, Any], entry: Mapping[str, Any]) -> str:
    if not before:  # The earlier entries have expired.
        return f"the outcome is {entry['outcome']}"
    known = {(one["number"], one["phase"]) for one in before.get("attempt_history", ())}
    known = known or {(before.get("attempts") or 1, before["phase"])}
    attempts = [one for one in entry.get("attempt_history", ()) if (one["number"], one["phase"]) not in known]
    changes = [f"attempt {one['number']} reported {one['phase']}" for one in attempts if one["number"]]
    if entry["outcome"] != before["outcome"]:
        changes.append(f"the outcome changed from {before['outcome']} to {entry['outcome']}")
    fields = sorted(name for name in {*before, *entry} - _BOOKKEEPING if before.get(name) != entry.get(name))
    return "; ".join(changes) or f"it changed {', '.join(fields) or 'no published field'}"


def _ending(attempt: ListedAttempt, following: ListedAttempt | None) -> list[str]:
    """Explain an attempt that was followed by another one, but has no terminal phase."""
    if following is None or attempt["phase"] in ENDED:
        return []
    if attempt["phase"] == "RETRYING":
        return ["failed, and was retried"]
    return ["reported no ending, and a later attempt has followed"]


def _row(attempt: ListedAttempt, following: ListedAttempt | None) -> tuple[str, ...]:
    return (
        str(attempt["number"] or "missed slot"),
        show_moment(int(attempt["start"])) if "start" in attempt else "",
        _duration(attempt, following),
        attempt["phase"],
        attempt.get("result", ""),
        "yes" if attempt.get("decides") else "",
    )


def _duration(attempt: ListedAttempt, following: ListedAttempt | None) -> str:
    """Return the duration, or "" if the reported times do not give one.

    An entry has no end for an attempt that reported RETRYING, so the next attempt's start gives an upper bound.
    """
    if attempt["phase"] == "RETRYING" and following is not None:
        bound = _between(attempt.get("start"), following.get("start"))
        return bound and f"at most {bound}"
    return _between(attempt.get("start"), attempt.get("end"))


def _between(start: str | None, end: str | None) -> str:
    """Return the time between two timestamps, rounded up to the millisecond, or ""."""
    if start is None or end is None:
        return ""
    duration_ns = int(end) - int(start)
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

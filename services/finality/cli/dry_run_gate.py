"""Decides whether `contracts dry-run --fail-on` fails."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from finality.core.errors import UsageError
from finality.core.plurals import counted
from finality.index.miss_definition import miss_of_result

__all__ = ["Findings", "allowed_gaps", "failures"]

_GAPS = ("unread", "unknown", "empty")


class Findings(NamedTuple):
    """A dry run's outcomes and results, and how many records were rejected or had an unknown status."""

    counts: Mapping[str, int]
    results: Sequence[Mapping[str, Any]]
    unread: int
    unknown: int = 0


def allowed_gaps(text: str) -> list[str]:
    """The values of `--allow`. Raises `UsageError` for an invalid one."""
    names = [name.strip().lower() for name in text.split(",") if name.strip()]
    for name in names:
        if name not in _GAPS:
            raise UsageError(f"--allow: {name[:40]!r} is not valid; use {', '.join(_GAPS)}")
    return names


def failures(found: Findings, outcomes: Collection[str], allowed: Collection[str]) -> list[str]:
    """Return the reasons why `--fail-on` fails, apart from a listed outcome.

    These are input that could not be evaluated, and overdue or cut-short runs that count as a listed outcome.
    """
    gaps = {
        "unread": found.unread and f"{counted(found.unread, 'record')} could not be read",
        "unknown": found.unknown and f"{counted(found.unknown, 'record')} had an unknown status",
        "empty": not any(found.counts.values()) and "no job was selected",
    }
    lines = [f"{text}; to accept this, add --allow {gap}" for gap, text in gaps.items() if text and gap not in allowed]
    for outcome, state, cause in (("OPEN", "overdue", "EXPIRED"), ("CANCELLED", "cut short", "VIOLATED")):
        jobs = [row["job"] for row in found.results if row["outcome"] == outcome and miss_of_result(row) in outcomes]
        if jobs:
            lines.append(f"a run that is {state} counts as {cause}; found {len(jobs):,}, such as {jobs[0]}")
    return lines

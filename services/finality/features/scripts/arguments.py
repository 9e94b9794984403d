"""Reads the usual command lines of `finality exec` without Typer, which takes too long to load."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import UsageError

__all__ = ["Arguments", "parse", "seconds"]

_VALUES = {f"--{name}": name.replace("-", "_") for name in ("name", "tenant", "timeout", "kill-after", "retry")}


class Arguments(NamedTuple):
    """The options as they were typed. `cli/exec.py` describes them."""

    command: Sequence[str]
    name: str
    tenant: str = ""
    timeout: str = ""
    kill_after: str = "10s"
    no_tail: bool = False
    labels: Sequence[str] = ()
    retry: str = ""


def parse(words: Sequence[str]) -> Arguments | None:
    """Parse the words after `exec`. Return None if Typer must show the help or explain a mistake."""
    rest = list(words)
    values = {}
    no_tail = False
    labels: tuple[str, ...] = ()
    while rest and rest[0].startswith("-"):
        word = rest.pop(0)
        option, equals, value = word.partition("=")
        if word == "--":
            break
        if word == "--no-tail":
            no_tail = True
        elif option == "--label" and (equals or rest):
            labels += (value if equals else rest.pop(0),)
        elif option in _VALUES and (equals or rest):
            values[_VALUES[option]] = value if equals else rest.pop(0)
        else:
            return None
    return Arguments(rest, no_tail=no_tail, labels=labels, **values) if rest and "name" in values else None


def seconds(option: str, text: str) -> float:
    """Parse a duration such as 90, 1h30m, 1.5h or PT30M, of at most a year. Raises `UsageError`."""
    written = f"{text}s" if re.fullmatch("[0-9.]+", text) else text
    with suppress(ValueError):
        parts = re.split("(?<=[a-z])(?=[0-9])", written)  # This command accepts the units in any order.
        if (total := sum(map(parse_written_duration, parts)) / 1e9) <= 365 * 86_400:
            return total
    raise UsageError(f"{option} {text[:40]!r} is not a duration of at most 365d; write it like 30s, 10m or 1h30m")

"""Parses, compares and formats numbers, bounds and durations with exact arithmetic.

Users write bounds such as `>= 1200 req/s` or `≤ 800 ms`, and measurements arrive as plain decimal strings. Both become
scaled integers (digits, places), so that a comparison is exact and identical on every machine, without floats or
rounding.

A metric has no unit of its own. It is read in the *base unit* of the bound that it is compared with: s for times, B for
sizes, req/s for rates, % for percentages, and none for plain numbers. The metric `0.8` therefore meets `"<= 800 ms"`,
and `4294967296` meets `"<= 4 GiB"`.

The formatted strings are hashed, so they are canonical. A number has no exponent, redundant zero or plus sign. A bound
is `<comparator> <number>[ <unit>]` with an ASCII comparator, and ` and ` joins the bounds of one metric. A duration
lists its non-zero units from d to ns (`1h30m`), or is `0s`.

Arithmetic on units is not supported. `parse_durations.py` reads other spellings of a duration.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from operator import eq, ge, gt, le, lt, ne
from typing import NamedTuple

MAX_DURATION = 3650 * 86_400 * 10**9  # ns; ten years, far below 2^63
MAX_DIGITS = 40  # characters of a number
MAX_METRIC_BOUNDS = 4  # bounds of one metric
MAX_BOUNDS = 32  # bounds of all metrics of a contract; every entry repeats them, and an entry's size is limited
AND = " and "  # joins the bounds of one metric in a text

COMPARATORS = {"<": lt, "<=": le, ">": gt, ">=": ge, "==": eq, "!=": ne}
_ASCII = {"≤": "<=", "≥": ">=", "≠": "!="}

# unit -> (base unit, factor, decimal places of the factor)
UNITS: dict[str, tuple[str, int, int]] = {
    "": ("", 1, 0),
    "%": ("%", 1, 0),
    "req/s": ("req/s", 1, 0),
    "B": ("B", 1, 0),
    "kB": ("B", 10**3, 0),
    "MB": ("B", 10**6, 0),
    "GB": ("B", 10**9, 0),
    "TB": ("B", 10**12, 0),
    "KiB": ("B", 2**10, 0),
    "MiB": ("B", 2**20, 0),
    "GiB": ("B", 2**30, 0),
    "TiB": ("B", 2**40, 0),
    "ms": ("s", 1, 3),
    "s": ("s", 1, 0),
    "m": ("s", 60, 0),
    "h": ("s", 3600, 0),
    "d": ("s", 86_400, 0),
}

_DURATION_UNITS = {
    "d": 86_400 * 10**9,
    "h": 3600 * 10**9,
    "m": 60 * 10**9,
    "s": 10**9,
    "ms": 10**6,
    "us": 10**3,
    "ns": 1,
}

_NUMBER = re.compile(r"-?[0-9]+(?:\.[0-9]+)?")
_BOUND = re.compile(r"([<>=!≤≥≠]+) *(-?[0-9]+(?:\.[0-9]+)?) *([A-Za-z%/]*)")
_STEP = re.compile(r"([0-9]{1,19})([a-z]+)")


class Number(NamedTuple):
    """An exact decimal number with the value `digits / 10^places`."""

    digits: int
    places: int


def parse_number(text: str) -> Number:
    """Parse a plain decimal. Raises ValueError for an exponent, a sign other than -, or more than 40 characters."""
    if len(text) > MAX_DIGITS or not _NUMBER.fullmatch(text):
        raise ValueError(f"{text[:MAX_DIGITS]!r} is not a plain decimal number of at most {MAX_DIGITS} characters")
    whole, _, fraction = text.partition(".")
    return Number(int(whole + fraction), len(fraction))


def format_number(number: Number) -> str:
    """Canonical text: no exponent, no trailing zeros, no negative zero."""
    digits, places = number
    while places > 0 and digits % 10 == 0:
        digits //= 10
        places -= 1
    text = str(abs(digits)).rjust(places + 1, "0")
    if places:
        text = f"{text[:-places]}.{text[-places:]}"
    return "-" + text if digits < 0 else text


class Bound(NamedTuple):
    """A parsed bound: a comparator, a limit in the base unit, and the canonical text."""

    comparator: str
    limit: Number  # in `base`
    base: str
    text: str  # canonical

    def holds(self, measured: Number) -> bool:
        """True when a number in the base unit is within the bound."""
        left = measured.digits * 10**self.limit.places
        right = self.limit.digits * 10**measured.places
        return bool(COMPARATORS[self.comparator](left, right))


class MetricBounds(NamedTuple):
    """All bounds of one metric, with their common base unit and their canonical text."""

    bounds: tuple[Bound, ...]
    base: str
    text: str

    def holds(self, measured: Number) -> bool:
        """True when a number in the base unit is within every bound."""
        return all(bound.holds(measured) for bound in self.bounds)

    def show(self, measured: Number) -> str:
        """Canonical text of a number in the base unit, with that unit."""
        text = format_number(measured)
        return f"{text} {self.base}" if self.base else text


def parse_bound(text: str) -> Bound:
    """Parse a bound such as `>= 1200 req/s`. Raises ValueError with the reason and the correct syntax."""
    stripped = text.strip(" ")
    match = _BOUND.fullmatch(stripped) if len(stripped) <= 2 * MAX_DIGITS else None
    if match is None:
        raise ValueError(
            "is not a valid bound; write a comparator, a number and an optional unit, as in '>= 1200 req/s'"
        )
    written, digits, unit = match.groups()
    comparator = _ASCII.get(written, written)
    if comparator not in COMPARATORS:
        raise ValueError(f"{written!r} is not a valid comparator; use one of {' '.join([*COMPARATORS, *_ASCII])}")
    if unit not in UNITS:
        near = {name.lower(): name for name in UNITS if name}.get(unit.lower())
        hint = f"did you mean {near!r}?" if near else f"use one of {' '.join(filter(None, UNITS))}"
        raise ValueError(f"{unit!r} is not a known unit; {hint}")
    number = parse_number(digits)
    base, factor, places = UNITS[unit]
    limit = Number(number.digits * factor, number.places + places)
    tail = f" {unit}" if unit else ""
    return Bound(comparator, limit, base, f"{comparator} {format_number(number)}{tail}")


def parse_bounds(written: str | Sequence[str]) -> MetricBounds:
    """Parse a list of bounds, or a text that joins them with ` and `. Raises ValueError with the reason and a fix.

    A bound without a unit is in the base unit of the others.
    """
    texts = written.split(AND) if isinstance(written, str) else written
    if len(texts) > MAX_METRIC_BOUNDS:
        raise ValueError(f"has {len(texts)} bounds; use at most {MAX_METRIC_BOUNDS}")
    bounds = tuple(map(parse_bound, texts))
    bases = sorted({bound.base for bound in bounds if bound.base})
    if len(bases) > 1:
        raise ValueError(f"mixes units of {bases[0]} and of {bases[1]}; use units of one kind for a metric")
    return MetricBounds(bounds, "".join(bases), AND.join(bound.text for bound in bounds))


def parse_duration(text: str) -> int:
    """Parse a duration such as `1h30m`, `800ms` or `0s` into nanoseconds.

    The numbers are integers, and each unit appears at most once, from largest to smallest. Raises ValueError with the
    reason and the correct syntax.
    """
    total = 0
    at = 0
    rank = -1
    order = list(_DURATION_UNITS)
    while at < len(text):
        step = _STEP.match(text, at)
        if step is None or step[2] not in _DURATION_UNITS:
            raise ValueError(
                "is not a valid duration; write whole numbers with d, h, m, s or ms, as in '1h30m' or '800ms'"
            )
        place = order.index(step[2])
        if place <= rank:
            raise ValueError("is not a valid duration; use each unit once, the largest first, as in '1h30m'")
        total += int(step[1]) * _DURATION_UNITS[step[2]]
        at = step.end()
        rank = place
    if not text:
        raise ValueError("is empty; write a duration such as '30s'")
    if total > MAX_DURATION:
        raise ValueError("is longer than ten years; use at most 3650d")
    return total


def format_duration(nanoseconds: int) -> str:
    """Format a duration canonically. A negative one, caused by clock skew, starts with a minus sign."""
    if nanoseconds == 0:
        return "0s"
    rest = abs(nanoseconds)
    text = "" if nanoseconds > 0 else "-"
    for unit, size in _DURATION_UNITS.items():
        count, rest = divmod(rest, size)
        if count:
            text += f"{count}{unit}"
            if not rest:
                break
    return text

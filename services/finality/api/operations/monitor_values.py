"""Checks the values that a user gives for a monitor."""

from __future__ import annotations

import re

from finality.api.declarations.monitors import MAX_LENGTHS, MAX_METRICS, MAX_UPSTREAM
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.contracts.quantity import format_duration, parse_bounds
from finality.core.errors import UsageError
from finality.features.contracts.given import NONE, Given
from finality.features.series.overview import Overview

_MAX_METRIC_NAME = 128
_GROUPED = re.compile(r"(?<![0-9.,])[1-9][0-9]{0,2}(,[0-9]{3})+(?![0-9,])")  # such as 1,000, as pages print it


def checked(given: Given) -> Given:
    """Return the values in their canonical form. Raises `UsageError`."""
    for field, most in MAX_LENGTHS.items():
        text = getattr(given, field)
        if len(text) > most or not text.replace("\n", "").replace("\t", "").isprintable():
            raise UsageError(f"{field} must be printable text of at most {most:,} characters")
    if len(given.metrics) > MAX_METRICS:
        raise UsageError(f"there are {len(given.metrics):,} metrics; give at most {MAX_METRICS}")
    if given.grace.strip() == NONE:
        raise UsageError("every schedule has a grace period; give a duration such as 5m")
    if len(given.after or ()) > MAX_UPSTREAM:
        raise UsageError(f"a series can have at most {MAX_UPSTREAM} upstream series; remove some")
    if given.after_within.strip() == NONE:
        raise UsageError("an upstream run always has a greatest age; give a duration such as 6h")
    cron = given.cron.strip()
    every = _duration("interval", given.every.strip())
    if every == NONE:
        cron = cron or NONE
        every = ""
    if every and cron not in ("", NONE):
        raise UsageError("a series has a cron line or an interval, but not both; remove one")
    return Given(
        cron="" if every else cron,
        every=every,
        after=given.after,
        after_within=_duration("age of the upstream run", given.after_within.strip()),
        zone="" if "TZ=" in given.cron else given.zone.strip(),  # A line with CRON_TZ= brings its zone.
        deadline=_duration("deadline", given.deadline.strip()),
        grace=_duration("grace", given.grace.strip()),
        run_time=_duration("run time", given.run_time.strip()),
        metrics={name: _bound(name, bound.strip()) for name, bound in given.metrics.items()},
        split_by=given.split_by.strip(),
    )


def _duration(field: str, text: str) -> str:
    if text in ("", NONE):
        return text
    try:
        length = parse_written_duration(text)
    except ValueError as error:
        raise UsageError(f"the {field} {text!r} {error}") from None
    if length < 10**9:
        raise UsageError(f"the {field} {text!r} is too short; use at least 1s")
    return format_duration(length)


def _bound(name: str, text: str) -> str:
    if not (0 < len(name) <= _MAX_METRIC_NAME and name.isprintable()):
        raise UsageError(f"the name of a metric must be printable text of 1 to {_MAX_METRIC_NAME} characters")
    try:
        ungrouped = _GROUPED.sub(lambda number: number[0].replace(",", ""), text)
        return text if text == NONE else parse_bounds(ungrouped).text
    except ValueError as error:
        raise UsageError(f"the bound {text[:80]!r} of the metric {name}: {str(error).removeprefix('is ')}") from None


def upstream_series(overview: Overview, tenant: str, name: str, after: tuple[str, ...]) -> tuple[str, ...]:
    """Return the current names of a series' upstream series. A misspelt one would make every run fail."""
    names = tuple(dict.fromkeys(overview.registry.aliases.current(tenant, one) for one in after))
    for one in names:
        if one == name:
            raise UsageError("a series cannot run after itself; name another series")
        if not (one and one.isprintable() and tenant in overview.tenants_of(one)):
            raise UsageError(f"there is no series {one[:80]!r} to run after; check the name, or let it run once")
    return names

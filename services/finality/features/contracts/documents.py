"""Defines the results of contract dry runs and contract suggestions, which the API and the commands return."""

from __future__ import annotations

from typing import Literal

import msgspec


class ObjectiveResult(msgspec.Struct, kw_only=True):
    """The result of a contract's objective over all runs of a dry run. `target` and `attained` are percentages."""

    tenant: str
    contract: str
    target: float
    attained: float | None
    met: int
    missed: int
    verdict: Literal["met", "missed", "no runs"]


class ChangedRun(msgspec.Struct, kw_only=True):
    """A run whose outcome under the proposed contracts would differ from its stored outcome.

    `before` and `after` are each an outcome, OPEN, or NONE for a missed scheduled run that exists on only one side of
    the comparison. `contract`, `expected`, `actual` and `delta` describe the new outcome, or the stored one if `after`
    is NONE.
    """

    key: str
    name: str
    series: str
    began: str
    contract: str
    before: str
    after: str
    expected: dict[str, str]
    actual: dict[str, str]
    delta: dict[str, str]


class Comparison(msgspec.Struct, kw_only=True):
    """A comparison of a period's stored outcomes with the outcomes that the proposed contracts would give.

    - `before`, `after`: the number of affected runs, by outcome.
    - `changed`: the number of runs whose outcome differs.
    - `changes`: those runs, new misses first. The API lists at most 1,000.
    - `missed`: how many of the runs in `after` are misses.
    """

    since: str
    until: str
    before: dict[str, int]
    after: dict[str, int]
    newly_missed: int
    no_longer_missed: int
    changed: int
    changes: list[ChangedRun]
    missed: int


class Suggestion(msgspec.Struct, kw_only=True):
    """A suggested contract for one series.

    `text` is the contract's YAML. `runs` counts the past runs that it selects, and `flagged` how many of them would
    have missed it. `missed_runs` counts the scheduled runs that never started. `labels` are the tags of an
    imported check, and are otherwise absent.
    """

    tenant: str
    name: str
    series: str
    runs: int
    flagged: int
    missed_runs: int
    text: str
    labels: dict[str, str] | msgspec.UnsetType = msgspec.UNSET


class SkippedSeries(msgspec.Struct, kw_only=True):
    """A series for which no contract is suggested."""

    tenant: str
    series: str
    runs: int
    reason: str


class Suggestions(msgspec.Struct, kw_only=True):
    """The suggested contracts, and the series for which no contract is suggested."""

    contracts: list[Suggestion]
    skipped: list[SkippedSeries]
    notes: list[str]

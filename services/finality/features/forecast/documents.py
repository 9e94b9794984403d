"""The documents of forecasts, as the API returns them."""

from __future__ import annotations

from typing import Literal

import msgspec

__all__ = ["AtRisk", "Dependencies", "Dependency", "DependentSeries"]


class AtRisk(msgspec.Struct, kw_only=True):
    """An open job that is unlikely to meet its contract in time.

    reason: `slow` by its series' history; `little time` if there is too little history and 80 % of its time has
    passed; `upstream late` or `upstream failed`. item, due: the requirement at risk, and when it is due. due and
    expected_finish are "" if unknown. upstream: the key of the upstream run, if there is one.
    """

    key: str
    tenant: str
    contract: str
    display_name: str
    series: str
    reason: Literal["slow", "little time", "upstream late", "upstream failed"]
    item: str
    due: str
    expected_finish: str
    upstream: str = ""


class DependentSeries(msgspec.Struct, kw_only=True):
    """A series in a dependency graph. state: that of its latest run, or "" if it has none. column: its distance from
    the series that was asked for, which is negative upstream. promise: its contract's time limits in words.

    endangered_by: the failing, late or at-risk series that it requires, directly or not.
    """

    name: str
    contract: str
    state: str
    at_risk: bool
    column: int
    promise: str
    endangered_by: list[str]


class Dependency(msgspec.Struct, kw_only=True):
    """`later` must run after `earlier` (the term `after`), or must follow it (`followedBy`)."""

    earlier: str
    later: str
    term: Literal["after", "followedBy"]


class Dependencies(msgspec.Struct, kw_only=True):
    """The series upstream and downstream of one series. truncated: there are more than are listed."""

    series: list[DependentSeries]
    dependencies: list[Dependency]
    truncated: bool

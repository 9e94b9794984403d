"""The reports as the API and `--json` give them. Times are ISO 8601 in UTC, or "" if they are unknown."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.clock import rfc3339
from finality.features.placement.decision_documents import Placement

__all__ = [
    "Cause",
    "CauseReport",
    "DriftClass",
    "DriftPattern",
    "Explanation",
    "GraphNode",
    "HeatMap",
    "HeatRow",
    "MissGroup",
    "PatternName",
    "SchedulingGap",
    "Stretch",
    "WriteErrorCell",
    "WriteErrorMap",
    "iso_time",
]

PatternName = Literal[
    "late delivery", "concurrent writers", "change race", "scheduling drift", "job failure", "unknown"
]
DriftClass = Literal["", "queue blocking", "rebalancing", "unclassified"]


def iso_time(nanoseconds: int | None) -> str:
    """A time to the millisecond, or "" for None."""
    return "" if nanoseconds is None else rfc3339(nanoseconds, "milliseconds").replace(".000Z", "Z")


class Cause(msgspec.Struct, kw_only=True):
    """Something that is over-represented among the misses. `when` has labels.NAME, reason, message, or since and until.

    jobs, missed: the runs that match. share: of all misses. miss_rate_without: of the runs that match neither this
    nor a stronger cause. risk_ratio: miss_rate over miss_rate_without.
    adjusted_risk_ratio: the same within each series; null for a reason or message. examples: the newest misses.
    """

    when: dict[str, str]
    text: str
    jobs: int
    missed: int
    share: float
    miss_rate: float
    miss_rate_without: float
    risk_ratio: float
    adjusted_risk_ratio: float | None
    began: str
    examples: list[str]


class MissGroup(msgspec.Struct, kw_only=True):
    """The misses that have something in common, without any claim that it is unusual. share: of all misses."""

    text: str
    missed: int
    share: float


class DriftPattern(msgspec.Struct, kw_only=True):
    """The misses that went wrong in one way. Each miss belongs to exactly one pattern."""

    pattern: PatternName
    missed: int
    share: float
    evidence: list[MissGroup]
    examples: list[str]


class HeatRow(msgspec.Struct, kw_only=True):
    """The runs with one value of a label, and the misses among them, in each period."""

    value: str
    jobs: list[int]
    missed: list[int]


class HeatMap(msgspec.Struct, kw_only=True):
    """A label against time. times: the bounds of the periods. more: the number of values without a row."""

    label: str
    times: list[str]
    rows: list[HeatRow]
    more: int


class WriteErrorCell(msgspec.Struct, kw_only=True):
    """The failed writes of one series on one node.

    `jobs` counts the runs that had any. `codes` counts them by error, such as ENOSPC.
    """

    node: str
    series: str
    example: str
    codes: dict[str, int]
    errors: int = 0
    jobs: int = 0


class WriteErrorMap(msgspec.Struct, kw_only=True):
    """Failed writes by node and series, as the node agent counted them. more: those outside of these cells."""

    nodes: list[str]
    series: list[str]
    cells: list[WriteErrorCell]
    more: int


class CauseReport(msgspec.Struct, kw_only=True):
    """What the misses among some finished runs have in common. It shows association, which does not prove cause.

    unexplained: the number of misses that match no cause. truncated: a limit left runs out. labels: the most frequent
    label names. series, errors: the series and the errors with the most misses. dependants: the misses that followed
    from another miss, which all other figures leave out.
    """

    jobs: int
    missed: int
    causes: list[Cause]
    unexplained: int
    summary: str
    patterns: list[DriftPattern]
    series: list[MissGroup]
    errors: list[MissGroup]
    labels: list[str]
    truncated: bool
    heat_map: HeatMap | None = None
    write_errors: WriteErrorMap | None = None
    dependants: int = 0


class GraphNode(msgspec.Struct, kw_only=True):
    """One moment that led to an outcome. job: the run that it belongs to."""

    id: int
    kind: Literal["scheduled", "created", "eligible", "bound", "started", "ended", "child", "upstream", "action"]
    text: str
    time: str
    job: str
    critical: bool = False


class Stretch(msgspec.Struct, kw_only=True):
    """An edge of the graph. job: the run that spent the time. usual_s: the median of its series, if that is known."""

    source: int
    target: int
    text: str
    job: str
    seconds: float
    usual_s: float | None = None
    critical: bool = False


class SchedulingGap(msgspec.Struct, kw_only=True):
    """The time from a scheduling decision to the binding or start that followed it."""

    text: str
    seconds: float | None
    verdict: Literal["drift", "none", "unknown"]
    kind: DriftClass = ""
    evidence: str = ""


class Explanation(msgspec.Struct, kw_only=True):
    """What led to one run's outcome, in event time. unknown: what the records do not say."""

    key: str
    outcome: str
    summary: str
    nodes: list[GraphNode]
    stretches: list[Stretch]
    scheduling: list[SchedulingGap]
    threshold_s: float
    usual_runs: int
    unknown: list[str]
    placements: list[Placement] = []

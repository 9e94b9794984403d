"""Defines the API's documents for the timeline. An unknown time is ""."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.index.runs import RunState

PeriodKind = Literal["outage", "paused", "retired", "deleted"]


class TimelinePeriod(msgspec.Struct):
    """An outage of Finality, or a time in which a series was paused, retired or deleted."""

    since: str
    until: str
    kind: PeriodKind = "outage"


class TimelineRun(msgspec.Struct, kw_only=True):
    """A run on the timeline.

    - `start`: for a missed run, it is the time at which the run was expected.
    - `end`: it is "" while the run is open, and equals `start` if the duration is unknown.
    - `deadline`: the first time limit of the run's contract.
    """

    key: str
    state: RunState
    start: str
    end: str
    deadline: str = ""
    host: str = ""


class TimelineRow(msgspec.Struct, kw_only=True):
    """One series in the timeline's period.

    - `is_summed_up`: the series has more than 200 runs in the period. Each of `runs` then stands for an equal part of
      the period, and is a run with the worst state in that part.
    - `counts`: the number of runs by state. If the series is summed up, it has only the runs that went wrong.
    - `slots`: the times at which a run was or will be expected. It is empty if there are more than 200.
    """

    tenant: str
    name: str
    runs: list[TimelineRun]
    is_summed_up: bool
    counts: dict[str, int]
    slots: list[str]
    pauses: list[TimelinePeriod]


class Timeline(msgspec.Struct, kw_only=True):
    """One page of series with their runs in a period, by default in the order of the list of series.

    `outages` are the periods in which Finality could not receive reports. `next`, `owners` and `catching_up` are as in
    the list of series. On all pages together, there are `total` series, of which `with_problems` had a run that went
    wrong. `problems` counts those runs by state.
    """

    since: str
    until: str
    now: str
    rows: list[TimelineRow]
    outages: list[TimelinePeriod]
    next: str | None
    owners: list[str]
    catching_up: str
    total: int = 0
    with_problems: int = 0
    problems: dict[str, int] = {}


class LinkedRun(msgspec.Struct, kw_only=True):
    """A series that is linked to a run by an `after` requirement.

    - `key`, `state`: the run of that series, or "" if it has none for this requirement.
    - `is_met`: whether the requirement is met, or null while that is undecided or unknown.
    - `finding`: what was found about the upstream run, or "".
    - `through`: the series between the two, if the link is indirect.
    - `uses_another_run`: the series requires this run's series, but none of its runs depends on this one.
    - `is_held_up`: the run that it needs keeps it from succeeding, or did so.
    """

    series: str
    key: str = ""
    state: str = ""
    is_met: bool | None = None
    finding: str = ""
    through: str = ""
    uses_another_run: bool = False
    is_held_up: bool = False


class RunDependencies(msgspec.Struct, kw_only=True):
    """The upstream runs that a run requires, and the runs or series that require it."""

    waited_for: list[LinkedRun]
    needed_by: list[LinkedRun]

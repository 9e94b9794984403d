"""The API's documents about series, which are recurring jobs."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.api.documents.jobs import Job, OrderRow, RunState
from finality.features.series.documents import SeriesBreak

__all__ = [
    "AwaitedSeries",
    "Limit",
    "Series",
    "SeriesAction",
    "SeriesDay",
    "SeriesDetail",
    "SeriesMember",
    "SeriesPage",
    "SeriesRun",
    "SeriesStatus",
]

SeriesStatus = Literal["failing", "late", "running", "ok"]


class SeriesRun(msgspec.Struct, kw_only=True):
    """One run of a series. The fields are those of `Job`."""

    key: str
    state: RunState
    time: str
    duration_s: float | None
    excused: bool = False


class Series(msgspec.Struct, kw_only=True):
    """A recurring job of one tenant. `last_run` is its latest run by event time.

    Its status is the worst among its members, which are its instances and its values of the labels in `splitBy`.
    status_run: the run that gives it that status, or null if that is `last_run`. member: that run's instance and
    labels, if the series has several members. note: set if that run is unproven, cancelled or excused.
    runs: the last 30, newest first. success_rate: the share of these that succeeded, from 0 to 1, not counting those
    that are cancelled or running in time. typical_duration_s: the median of the successful ones, or of all if there is
    none. next_expected: from the contract's `expect`, or estimated from regular intervals, as `next_basis` says. An
    estimate can be in the past, and never changes the status. contract: the one that applies to it, if any, even
    before it has judged a run. The fields from `owner` on are those of `SeriesSettings`.
    """

    tenant: str
    name: str
    status: SeriesStatus
    note: str
    last_run: Job
    success_rate: float | None
    typical_duration_s: float | None
    next_expected: str
    next_basis: Literal["contract", "estimate", ""]
    runs: list[SeriesRun]
    status_run: Job | None = None
    member: str = ""
    contract: str = ""
    owner: str = ""
    description: str = ""
    runbook: str = ""
    severity: str = ""
    labels: dict[str, str] = {}
    overridden: list[str] = []
    paused: SeriesBreak | None = None
    retired: SeriesBreak | None = None
    shared_with: list[str] = []


class SeriesMember(msgspec.Struct, kw_only=True):
    """An instance of a series with one value of each label in `splitBy`, and the run that gives it its status."""

    instance: str
    labels: dict[str, str]
    status: SeriesStatus
    run: Job


class AwaitedSeries(msgspec.Struct, kw_only=True):
    """A series that has a schedule, but no run yet. next_expected: "" if it is paused or its next run is unknown."""

    tenant: str
    name: str
    contract: str
    next_expected: str


class SeriesPage(msgspec.Struct, kw_only=True):
    """Some series, most urgent first. next: the cursor of the next page, or null on the last one.

    counts: the number of series with each status, ignoring the status filter. unproven: how many are failing only
    because a run is unproven. catching_up: why the list may be incomplete, or "". owners: those that the list can be
    filtered by. retired: how many retired series match the filters. awaited: up to 100 matching series that have a
    schedule but no run yet. Only the first page has them, and `counts` does not include them.
    """

    series: list[Series]
    next: str | None
    counts: dict[str, int]
    unproven: int
    catching_up: str = ""
    owners: list[str] = []
    retired: int = 0
    awaited: list[AwaitedSeries] = []


class SeriesDay(msgspec.Struct, kw_only=True):
    """A calendar day. runs: the number that started on it, by state. job: the latest one in the worst state, or ""."""

    date: str
    runs: dict[str, int]
    job: str


class Limit(msgspec.Struct, kw_only=True):
    """A numeric requirement. item: `runTime`, `deadline` or `metrics.NAME`. value: in seconds, or the metric's base
    unit. text: as the contract states it."""

    item: str
    value: float
    text: str


class SeriesAction(msgspec.Struct, kw_only=True):
    """An action request for the run with the key `job`."""

    job: str
    order: OrderRow


class SeriesDetail(msgspec.Struct, kw_only=True):
    """A series with twelve weeks of days in the time zone `zone`, the limits of its latest run's contract, and the
    action requests for its last 30 runs. members: the 100 most urgent ones. successor: as in `SeriesSettings`."""

    series: Series
    zone: str
    days: list[SeriesDay]
    limits: list[Limit]
    actions: list[SeriesAction]
    members: list[SeriesMember] = []
    successor: str = ""

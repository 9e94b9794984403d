"""The API's documents about series, which are recurring jobs."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.api.documents.jobs import Job, OrderRow, RunState
from finality.features.series.documents import SeriesBreak

SeriesStatus = Literal["failing", "late", "running", "ok"]


class SeriesRun(msgspec.Struct, kw_only=True):
    """One run of a series. Its fields have the same meaning as in `Job`."""

    key: str
    state: RunState
    time: str
    duration_s: float | None
    excused: bool = False


class Series(msgspec.Struct, kw_only=True):
    """A series (a recurring job) of one tenant, with its status and recent runs.

    A series has one member for each combination of instance and values of the labels in `splitBy`.

    - `status`: the worst status among the members.
    - `last_run`: the latest run by event time. It can be a missed slot.
    - `last_started`: the `time` of the latest run that took place, or "" if none has.
    - `status_run`: the run that determines the status, or null if that is `last_run`.
    - `member`: that run's instance and labels, if the series has several members.
    - `note`: an explanation, if that run is unproven, cancelled or excused.
    - `runs`: the last 30 runs, newest first.
    - `success_rate`: the share of `runs` that succeeded, from 0 to 1. Cancelled runs, and running ones that are not
      overdue, do not count. With `provisional`, a failure counts even while a retry can still undo it.
    - `typical_duration_s`: the median duration of the successful runs, or of all runs if none succeeded.
    - `next_expected`: when the next run should start. `next_basis` shows whether the time comes from the contract's
      `expect` or is estimated from regular intervals. An estimate can be in the past, and never changes the status.
    - `contract`: the contract that applies to the series, if any, even before it has judged a run.

    The fields from `owner` on have the same meaning as in `SeriesSettings`.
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
    notifies_no_one: bool = False
    repeating_pause: SeriesBreak | None = None
    retired_members: list[SeriesBreak] = []
    renamed_from: list[str] = []
    renamed_to: str = ""
    last_started: str = ""


class SeriesMember(msgspec.Struct, kw_only=True):
    """The status of one member of a series, and the run that determines that status.

    A member consists of the runs that have the same instance and the same values of the labels in `splitBy`.
    """

    instance: str
    labels: dict[str, str]
    status: SeriesStatus
    run: Job


class AwaitedSeries(msgspec.Struct, kw_only=True):
    """A series that has a schedule, but no run yet.

    `next_expected` is "" if the series is paused or the time of its next run is unknown. `notifies_no_one` has the
    same meaning as in `SeriesSettings`.
    """

    tenant: str
    name: str
    contract: str
    next_expected: str
    notifies_no_one: bool = False
    is_paused: bool = False


class SeriesPage(msgspec.Struct, kw_only=True):
    """A page of series, most urgent first.

    - `next`: the cursor of the next page, or null on the last one.
    - `counts`: the number of series with each status, ignoring the status filter.
    - `unproven`: the number of series that are failing only because a run is unproven.
    - `catching_up`: why the list may be incomplete, or "".
    - `owners`: the owners by which the list can be filtered.
    - `retired`: the number of retired series that match the filters.
    - `awaited`: up to 100 matching series that have a schedule but no run yet. Only the first page has them, and
      `counts` does not include them.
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
    """A summary of a series' runs on one calendar day.

    `runs` counts the runs that started on that day, by state. `job` is the latest run in the worst state, or "".
    """

    date: str
    runs: dict[str, int]
    job: str


class Limit(msgspec.Struct, kw_only=True):
    """A numeric requirement of a contract.

    `item` is `runTime`, `deadline` or `metrics.NAME`. `value` is the limit in seconds or in the metric's base unit, and
    `text` is the limit as the contract states it.
    """

    item: str
    value: float
    text: str


class SeriesAction(msgspec.Struct, kw_only=True):
    """An action request for the run with the key `job`."""

    job: str
    order: OrderRow


class SeriesDetail(msgspec.Struct, kw_only=True):
    """A series with its daily history, limits and action requests.

    - `days`: twelve weeks of calendar days in the time zone `zone`.
    - `limits`: the numeric requirements of the series' contract as it is applied now.
    - `actions`: the action requests for the last 30 runs.
    - `members`: the 100 most urgent members (combinations of instance and `splitBy` labels).
    - `successor`: a new series that runs at the scheduled times that this one is missing, as after a rename.
    - `merged`: a missed slot and its late run are two jobs but one run. For the last 100 such runs, this maps the key
      of the job that `series.runs` leaves out to the key of the other one.
    - `slots`: the last 14 scheduled times up to the latest run, oldest first. It is empty without a fixed schedule.
    - `stopped_hosts`: the last run of each host that has stopped running the job beside the others, although the
      contract does not expect each host. Such a host does not affect the status.
    - `is_restorable`: the series was deleted and has returned, and the contract that it had then can be restored.
    """

    series: Series
    zone: str
    days: list[SeriesDay]
    limits: list[Limit]
    actions: list[SeriesAction]
    members: list[SeriesMember] = []
    successor: str = ""
    merged: dict[str, str] = {}
    slots: list[str] = []
    stopped_hosts: list[Job] = []
    is_restorable: bool = False

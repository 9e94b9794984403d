"""The routes for series: the list, and one series in detail."""

from __future__ import annotations

import time
from bisect import bisect_right
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Annotated, Any, Literal
from zoneinfo import ZoneInfo

from litestar import Request, get
from litestar.exceptions import NotFoundException
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.documents import SeriesAction, SeriesDay, SeriesDetail, SeriesPage
from finality.api.http.auth_guard import authenticated_principal, caller_of
from finality.api.http.error_responses import may_answer
from finality.api.http.job_responses import job_of, order_of
from finality.api.http.limits import MAX_SERIES_PAGE, PAGE
from finality.api.http.recent_slots import recent_slots
from finality.api.http.series_responses import limits_of, member_of_row, series_of
from finality.api.operations import series as operations
from finality.api.routes.job import require_current
from finality.api.routes.jobs import Provisional, Word
from finality.core.contracts.descriptive_fields import MAX_OWNER
from finality.features.series.documents import SharedSeries
from finality.features.series.overview import Overview, Selection
from finality.features.series.profile import parse_labels
from finality.features.series.records import DELETIONS, series_id
from finality.features.series.rename_detection import successor_of
from finality.features.series_metrics.exposition import CONTENT_TYPE, exposition
from finality.index.find_series import SeriesQuery, merged_jobs
from finality.index.job_query import JobQuery
from finality.index.parallel_hosts import stopped_hosts
from finality.index.read_index import SeriesRuns

_MERGED = 100
_MEMBERS = 100
_WEEKS = 12
_IDLE_DAYS = 28  # The calendar of a series that has stopped ends this long after its last run.
Ask = Request[Any, Any, Any]
Status = Annotated[Literal["", "failing", "late", "running", "ok"], Parameter(description="Only this status.")]
Owner = Annotated[str, Parameter(description="Only series with this owner.", max_length=MAX_OWNER)]
Labels = Annotated[list[str] | None, Parameter(description="Only series with all of these labels, each as name=value.")]
Name = Annotated[str, Parameter(min_length=1, max_length=512)]
NamePart = Annotated[str, Parameter(description="Only series whose name contains this text.", max_length=512)]
Offset = Annotated[
    str | None, Parameter(description="The value of 'next' from the previous page.", pattern="^[0-9]{1,9}$")
]
Retired = Annotated[bool, Parameter(description="List the retired series instead of the others.")]


def series_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """The routes that read series. Those that change them are in `api/operations/series.py`."""

    @get("/series", summary="List series", responses=may_answer(), sync_to_thread=True)
    def list_series(
        request: Ask,
        tenant: Word = "",
        status: Status = "",
        text: NamePart = "",
        limit: Annotated[int, Parameter(ge=1, le=MAX_SERIES_PAGE)] = PAGE,
        cursor: Offset = None,
        *,
        owner: Owner = "",
        label: Labels = None,
        retired: Retired = False,
        provisional: Provisional = False,
        latest: Annotated[
            bool, Parameter(description="Wait for the changes of contracts and settings from the last few seconds.")
        ] = False,
    ) -> SeriesPage:
        """Lists recurring jobs with their status and recent runs: failing first, then late, running and ok."""
        if latest:
            operations.read_latest_changes(backend)
        labels = parse_labels(filter(None, label or ()))
        return operations.list_series(
            caller_of(request),
            backend,
            limit,
            int(cursor or 0),
            tenant=tenant,
            status=status,
            text=text,
            owner=owner,
            labels=labels,
            retired=retired,
            provisional=provisional,
        )

    @get("/series/detail", summary="Get a series", responses=may_answer(404), sync_to_thread=True)
    def series_detail(
        request: Ask,
        tenant: Name,
        name: Name,
        zone: Annotated[
            str, Parameter(description="The time zone of the calendar. UTC replaces an unknown one.", max_length=64)
        ] = "UTC",
        provisional: Provisional = False,
    ) -> SeriesDetail:
        """Returns one series with a calendar of its runs, its contract's limits and its action requests."""
        catching_up = backend.runs.index.catching_up
        overview = operations.recent_overview(backend, provisional)
        requested = name
        name = overview.registry.aliases.current(tenant, name)
        if not authenticated_principal(request).sees(tenant) or (row := overview.find(tenant, name)) is None:
            require_current(catching_up)
            if authenticated_principal(request).sees(tenant) and tenant in overview.tenants_of(name):
                raise NotFoundException("this series has not run yet; its page appears with its first run or miss")
            raise NotFoundException("no series has this tenant and name")
        latest = row.latest.run
        place = _zone(zone)
        series = series_of(row, overview)
        if requested != name:
            series.renamed_to = name
        contract = overview.contract_of(tenant, name, latest.contract[0])
        stopped = overview.jobs.ask(stopped_hosts, name, contract)
        deletion = DELETIONS.get(backend.notes.records, series_id(tenant, name), backend.now_ns())
        return SeriesDetail(
            series=series,
            zone=place.key,
            days=_days(overview, row, place, time.time_ns()),
            limits=limits_of(contract.expected if contract else latest.expected, contract),
            members=[member_of_row(member, overview) for member in overview.members(tenant, name, _MEMBERS)],
            successor=successor_of(overview.jobs, tenant, name),
            merged=backend.runs.index.ask(merged_jobs, tenant, name, _MERGED),
            slots=recent_slots(contract, row.runs[0].began),
            stopped_hosts=list(map(job_of, stopped)),
            is_restorable=contract is None and deletion is not None and bool(deletion.contracts),
            actions=[
                SeriesAction(job=run.key, order=order_of(*found))
                for run in row.runs
                for found in backend.notes.orders(run.key)
            ],
        )

    @get("/series/shared", summary="List shared series", responses=may_answer(), sync_to_thread=True)
    def shared_series(request: Ask) -> list[SharedSeries]:
        """Lists the series that are shared with the caller's tenants, each with only its status."""
        return operations.list_shared_series(caller_of(request), backend)

    @get(
        "/series/metrics",
        summary="Get Prometheus metrics of series",
        responses=may_answer(),
        media_type=CONTENT_TYPE,
        sync_to_thread=True,
    )
    def series_metrics(request: Ask, tenant: Word = "", *, owner: Owner = "", label: Labels = None) -> str:
        """Returns the status, last success, last duration and recent misses of each series, for Prometheus."""
        require_current(backend.runs.index.catching_up)
        selection = Selection(owner, parse_labels(filter(None, label or ())))
        query = SeriesQuery(authenticated_principal(request).tenants, tenant)
        return exposition(operations.recent_overview(backend), query, selection)

    return [list_series, series_detail, shared_series, series_metrics]


def _zone(name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except KeyError, OSError, ValueError:
        return ZoneInfo("UTC")


def _days(overview: Overview, row: SeriesRuns, zone: ZoneInfo, now: int) -> list[SeriesDay]:
    """Return the series' calendar: run counts per day, for twelve weeks that start on a Monday and normally
    end today.
    """
    latest, today = (datetime.fromtimestamp(at // 10**9, zone).date() for at in (row.runs[0].began, now))
    last = max(latest, min(today, latest + timedelta(days=_IDLE_DAYS)))
    first = last - timedelta(weeks=_WEEKS - 1, days=last.weekday())
    dates = [first + timedelta(days=number) for number in range((last - first).days + 2)]
    bounds = [int(datetime(day.year, day.month, day.day, tzinfo=zone).timestamp()) * 10**9 for day in dates]
    periods = overview.jobs.periods(row.tenant, row.name, bounds)
    for run in (found.run for found in overview.provisional_successes(JobQuery(tenant=row.tenant))):
        if run.group == row.name and bounds[0] <= run.began < bounds[-1]:
            counts = periods[bisect_right(bounds, run.began) - 1].runs
            moved = min(1, counts.get("running", 0))
            counts["running"] = counts.get("running", 0) - moved
            counts["succeeded"] = counts.get("succeeded", 0) + moved
    return [
        SeriesDay(date=day.isoformat(), runs={str(state): count for state, count in runs.items() if count}, job=worst)
        for day, (runs, worst) in zip(dates, periods, strict=False)
    ]

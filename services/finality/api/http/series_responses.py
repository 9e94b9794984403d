"""Turns the index's series into the API's documents. The command line uses this too."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import islice, pairwise
from statistics import median
from typing import Literal

from finality.api.documents import Job, Limit, Series, SeriesPage, SeriesRun
from finality.api.documents.series import AwaitedSeries, SeriesMember
from finality.api.http.job_responses import job_with_excuse, seconds_of
from finality.api.http.timestamps import time_of
from finality.calendar.compiled import is_rolling, schedule_of
from finality.calendar.days_off import NEVER
from finality.core.contracts.contract import Contract
from finality.core.contracts.document import Expect
from finality.core.contracts.quantity import format_duration, parse_bounds, parse_duration
from finality.features.schedules.validation_and_slots import fault_of, slots, slots_outside
from finality.features.series.overview import Overview, Selection
from finality.features.series.records import Break
from finality.index.find_series import RecentRun, SeriesQuery
from finality.index.read_index import MemberStatus, Row, SeriesRuns
from finality.index.series_table import STATUS_OF, STATUSES

_MINUTE = 60 * 10**9
_INTERVALS = (3, 7)  # the fewest and most for an estimate; seven always include the weekend gap of a weekday job
_MAX_AWAITED = 100
_JITTER = 0.1  # The tolerated deviation, as a share of the median interval.
_NOTES = {
    "unproven": "the latest run is UNPROVEN: its evidence is missing or contradictory",
    "cancelled": "the latest run was cancelled",
    "skipped": "the latest run was skipped",
}


def series_page(
    overview: Overview, query: SeriesQuery, selection: Selection, limit: int, offset: int = 0
) -> SeriesPage:
    """Return one page of the series that match the query, with the counts by status."""
    catching_up = overview.jobs.catching_up
    rows, states, retired = overview.page(query, selection, limit, offset)
    counts: dict[str, int] = dict.fromkeys(STATUSES, 0)
    for state, count in states.items():
        counts[STATUS_OF[state]] += count
    total = counts[query.status] if query.status else states.total()
    awaited = islice(overview.awaited(query, selection), 0 if offset else _MAX_AWAITED)
    return SeriesPage(
        series=[series_of(row, overview) for row in rows],
        next=str(offset + limit) if offset + limit < total else None,
        counts=counts,
        unproven=states["unproven"],
        catching_up=catching_up,
        owners=overview.owners(query),
        retired=retired,
        awaited=[_awaited_series(name, contract, overview) for name, contract in awaited],
    )


def _awaited_series(name: str, contract: Contract, overview: Overview) -> AwaitedSeries:
    registry = overview.registry
    is_paused = overview.current_break(contract.tenant, name, contract) is not None
    expected = (
        None
        if is_paused
        else _next_run(contract, (), registry.now_ns(), registry.repeating_pause(contract.tenant, name))[0]
    )
    return AwaitedSeries(
        tenant=contract.tenant,
        name=name,
        contract=contract.name,
        next_expected=time_of(expected),
        notifies_no_one=overview.notifies_no_one(overview.routing(contract.tenant, name, None)),
        is_paused=is_paused,
    )


def series_of(row: SeriesRuns, overview: Overview) -> Series:
    """Return the document of a series, with the statistics of its recent runs."""
    registry = overview.registry
    managed = overview.managed_fields(row.tenant, row.name, row)
    latest = shown_job(row.latest, overview)
    worst = overview.run_of(row.worst.row)
    state = row.worst.state
    is_skipped = state == "cancelled" and worst.phase == "SKIPPED"
    judged = [run.state == "succeeded" for run in row.runs if run.is_miss or run.state == "succeeded"]
    timed = [(run.state, run.took) for run in row.runs if run.took is not None]
    durations = [took for state, took in timed if state == "succeeded"] or [took for _, took in timed]
    contract = overview.contract_of(row.tenant, row.name, latest.contract)
    expected, basis = _next_run(contract, row.runs, registry.now_ns(), registry.repeating_pause(row.tenant, row.name))
    if managed.keys() & {"paused", "retired"}:
        expected = None
        basis = ""
    return Series(
        tenant=row.tenant,
        name=row.name,
        status=STATUS_OF[state],
        note=row.worst.dismissal or _NOTES.get("skipped" if is_skipped else state, ""),
        status_run=shown_job(row.worst.row, overview) if worst.job != latest.key else None,
        member=worst.member.title if row.members > 1 else "",
        contract=contract.name if contract else "",
        last_run=latest,
        last_started=time_of(real.began or None) if (real := overview.last_real_run(row)) else "",
        success_rate=sum(judged) / len(judged) if judged else None,
        typical_duration_s=seconds_of(median(durations)) if durations else None,
        next_expected=time_of(expected),
        next_basis=basis,
        runs=[
            SeriesRun(
                key=run.key,
                state=run.state,
                time=time_of(run.began or None),
                duration_s=seconds_of(run.took),
                excused=overview.is_excused(run),
            )
            for run in row.runs
        ],
        **managed,
    )


def shown_job(row: Row, overview: Overview) -> Job:
    """Return the list document of a run with its excuse, in the state that the overview gives it."""
    job = job_with_excuse(row, overview.registry)
    job.state = job.state and overview.state_of(overview.run_of(row), job.state)
    return job


def member_of_row(member: MemberStatus, overview: Overview) -> SeriesMember:
    """Return the document of a series member, which is an instance with its values of the `splitBy` labels."""
    instance, labels = member.row.run.member
    run = shown_job(member.row, overview)
    return SeriesMember(instance=instance, labels=dict(labels), status=STATUS_OF[member.state], run=run)


def limits_of(expected: Mapping[str, str], contract: Contract | None) -> list[Limit]:
    """Return the numeric requirements that a chart can draw as a threshold."""
    found = []
    for item, text in expected.items():
        with suppress(ValueError):  # A later release may write bounds that this one cannot read.
            if item == "runTime":
                found.append(Limit(item=item, value=parse_duration(text.removeprefix("<= ")) / 1e9, text=text))
            elif item.startswith("metrics."):
                for bound in parse_bounds(text).bounds:
                    found.append(Limit(item=item, value=bound.limit.digits / 10**bound.limit.places, text=bound.text))
    if contract is not None and contract.deadline:
        text = f"<= {format_duration(contract.deadline)}"
        found.append(Limit(item="deadline", value=contract.deadline / 1e9, text=text))
    return found


def _next_run(
    contract: Contract | None, runs: Sequence[RecentRun], now: int, pause: Break | None
) -> tuple[int | None, Literal["contract", "estimate", ""]]:
    if contract is not None and contract.expect is not None:
        expect = contract.expect
        slot = _next_due(expect, runs) if is_rolling(expect) else _next_slot(expect, now - now % _MINUTE)
        if slot is not None and pause is not None and not is_rolling(expect):
            return next(((one, "contract") for one in slots_outside(pause, expect, slot - 1, 1)), (None, ""))
        if slot is not None:
            return slot, "contract"
    gaps = [later.began - earlier.began for later, earlier in pairwise(runs[: _INTERVALS[1] + 1])]
    if len(gaps) >= _INTERVALS[0]:
        usual = int(median(gaps))
        if usual >= _MINUTE // 2 and all(abs(gap - usual) <= usual * _JITTER for gap in gaps):
            return runs[0].began + usual, "estimate"
    return None, ""


def _next_due(expect: Expect, runs: Sequence[RecentRun]) -> int | None:
    """Return when the next run of an interval schedule is due, or None.

    The interval counts from the last miss or start, or with `successEvery` from the last miss or success.
    """
    times = [run.began for run in runs if run.state == "missed" or not expect.success_every]
    times += [run.began + (run.took or 0) for run in runs if run.state == "succeeded" and expect.success_every]
    due = schedule_of(expect).due_after(max(times)) if times and not fault_of(expect)[0] else NEVER
    return due if due < NEVER else None


@lru_cache(4_096)
def _next_slot(expect: Expect, minute: int) -> int | None:
    try:
        return next(slots(expect, minute), None)
    except KeyError, ValueError:  # This machine does not know the time zone.
        return None

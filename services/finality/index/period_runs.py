"""The SQL that lists a series' runs in a period for the timeline. The cost does not depend on other periods."""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from finality.index.database import Database, sql_list
from finality.index.find_series import SeriesQuery, series_where
from finality.index.places import place_of
from finality.index.rows import Row, rows_by_id
from finality.index.runs import RunState
from finality.index.series_table import STATUS_OF, find_series_id
from finality.index.verdict_table import IS_PLAIN

MAX_SINGLE = 200  # A series with more runs in the period is summed up in stretches.
STRETCHES = 120
_EARLIER = 5  # This many runs from before the period are checked for whether they reach into it.
_PLAIN = (
    "select id, state, at, took from jobs indexed by jobs_by_series "
    f"where series = ? and at >= ? and at < ? and {IS_PLAIN} order by at desc limit"
)
_JUDGED = "from verdicts indexed by verdicts_by_series where series = ? and at >= ? and at < ? and category != ''"
_SEVERITY = list(STATUS_OF)
PROBLEMS = tuple(state for state, status in STATUS_OF.items() if status in ("failing", "late"))
_IS_PROBLEM = f"state in ({', '.join(map(repr, PROBLEMS))})"
_SKEW = 3_600 * 10**9  # The clock of a job may be this far ahead.
# These are the plain jobs in a problem's state, such as a failure that a retry can still undo.
_OPEN_PROBLEMS = (
    "from kinds cross join jobs indexed by jobs_by_kind on kind = kinds.id "
    f"where outcome = '' and flags > 0 and {_IS_PROBLEM} and {IS_PLAIN}"
)


class PeriodRun(NamedTuple):
    """A run with its job's latest entry, which describes a later run if the key was used again. Times are ns."""

    row: Row
    state: RunState
    began: int
    took: int | None


class Stretch(NamedTuple):
    """An equal part of the period, with the worst state in it and the key of a run in that state."""

    key: str
    state: RunState
    since: int
    until: int


class PeriodRuns(NamedTuple):
    """Either the single `runs` of a period, or its `stretches`."""

    runs: list[PeriodRun]
    stretches: list[Stretch]


def period_runs(base: Database, tenant: str, name: str, since: int, until: int) -> PeriodRuns:
    """Return the runs of a series that began in a period, and the last ones before it, oldest first."""
    series = find_series_id(base, tenant, name)
    found = _newest(base, series, since, until, MAX_SINGLE + 1)
    if len(found) > MAX_SINGLE:
        return _summed_up(base, series, since, until)
    found += _newest(base, series, 0, since, _EARLIER)
    rows = rows_by_id(base, [job for job, *_ in found])
    runs = [PeriodRun(row, *run[1:]) for row, run in zip(rows, found, strict=True)]
    return PeriodRuns(runs[::-1], [])


def problems_in(base: Database, query: SeriesQuery, since: int, until: int) -> dict[tuple[str, str], Counter[RunState]]:
    """Count by state the runs that began in a period and went wrong, for each matching series that has any."""
    names = _names(base, query)
    where, values = series_where(query._replace(status=""))
    judged = (
        f"select series, state, count(*) from verdicts indexed by verdicts_by_series where series in "
        f"(select id from series where {where}) and at >= ? and at < ? and category != '' and {_IS_PROBLEM}"
    )
    rows = base.execute(f"{judged} group by 1, 2", (*values, since, until)).fetchall()
    sql = f"select series, state, count(*) {_OPEN_PROBLEMS} and at >= ? and at < ? group by 1, 2"
    found: dict[tuple[str, str], Counter[RunState]] = {}
    for series, state, count in [*rows, *base.execute(sql, (since, until))]:
        if series in names:
            found.setdefault(names[series], Counter())[state] += count
    return found


def problems_before(base: Database, query: SeriesQuery, since: int) -> list[tuple[tuple[str, str], PeriodRun]]:
    """Return the runs from before a period that went wrong and may reach into it, each with its tenant and series."""
    sql = (
        "select distinct series from kinds cross join jobs indexed by jobs_by_kind on kind = kinds.id "
        "where flags > 0 and place >= case when outcome = '' then 0 else ? end and at < ?"
    )
    changed = {series for (series,) in base.execute(sql, (place_of(max(0, since - _SKEW) // 10**6, 0), since))}
    found = [
        (name, run)
        for series, name in _names(base, query).items()
        if series in changed
        for run in _newest(base, series, 0, since, _EARLIER)
        if run[1] in PROBLEMS
    ]
    rows = rows_by_id(base, [run[0] for _, run in found])
    return [(name, PeriodRun(row, *run[1:])) for row, (name, run) in zip(rows, found, strict=True)]


def _names(base: Database, query: SeriesQuery) -> dict[int, tuple[str, str]]:
    where, values = series_where(query._replace(status=""))
    rows = base.execute(f"select id, tenant, name from series where {where}", values)
    return {series: (tenant, name) for series, tenant, name in rows}


def _newest(
    base: Database, series: int, since: int, until: int, limit: int
) -> list[tuple[int, RunState, int, int | None]]:
    values = (series, since, until)
    found = base.execute(f"{_PLAIN} {limit}", values).fetchall()
    found += base.execute(f"select job, state, at, took {_JUDGED} order by at desc limit {limit}", values).fetchall()
    return sorted(found, key=lambda run: -run[2])[:limit]


def _summed_up(base: Database, series: int, since: int, until: int) -> PeriodRuns:
    width = -(-(until - since) // STRETCHES)
    starts = range(since, until, width)
    candidates: list[list[tuple[int, RunState]]] = []
    for rows in base.execute_each(f"{_PLAIN} 1", [(series, start, min(start + width, until)) for start in starts]):
        candidates.append([(job, state) for job, state, _, _ in rows])

    sql = f"select (at - {since}) / {width}, state, max(job) {_JUDGED} group by 1, 2"
    for number, state, job in base.execute(sql, (series, since, until)):
        candidates[number].append((job, state))

    worst = {
        start: min(found, key=lambda run: _SEVERITY.index(run[1]))
        for start, found in zip(starts, candidates, strict=True)
        if found
    }
    sql = f"select id, key from jobs where id in ({sql_list(job for job, _ in worst.values())})"
    keys = dict(base.execute(sql).fetchall())
    stretches = [Stretch(keys[job], state, start, min(start + width, until)) for start, (job, state) in worst.items()]
    return PeriodRuns([], stretches)

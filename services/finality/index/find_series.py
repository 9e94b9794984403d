"""The SQL that lists series and their runs. The cost of a page does not depend on the number of jobs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from finality.index.database import Database, placeholders, sql_list
from finality.index.rows import rows_by_id
from finality.index.runs import RunState
from finality.index.search_text import searchable
from finality.index.series_table import STATUS_OF, find_series_id
from finality.index.timeline.records import MET
from finality.index.verdict_table import IS_PLAIN, decode_verdict, verdicts_of

_RECENT = 30  # runs
_JOBS = "from jobs indexed by jobs_by_series where series = ?"
_VERDICTS = "from verdicts indexed by verdicts_by_series cross join jobs on id = job where verdicts.series = ?"
_LATEST = (
    "select key, coalesce(verdicts.state, jobs.state), coalesce(verdicts.at, jobs.at), "
    "case when job is null then jobs.took else verdicts.took end, coalesce(category, '') = 'missed', jobs.at "
    "from jobs indexed by jobs_by_series left join verdicts on job = id where jobs.series = ? "
    "and (job is null or (category != '' and verdicts.series = jobs.series)) order by jobs.at desc, place desc limit"
)
_MAX_REUSES = 1_000  # If keys are used again, the recent runs are chosen among this many.
_PERIOD = (
    f"(select key, state, at {_JOBS} and at >= ? and at < ? and {IS_PLAIN} "
    f"union all select key, verdicts.state, verdicts.at {_VERDICTS} "
    "and verdicts.at >= ? and verdicts.at < ? and category != '') as runs"
)


class SeriesQuery(NamedTuple):
    """A filter for series.

    `tenants` are those that the caller may see, or None for all. `name` must match exactly, and `text` may be any part
    of the name. `ids` limits the result to those rows of the table, unless it is None.
    """

    tenants: frozenset[str] | None = None
    tenant: str = ""
    name: str = ""
    status: str = ""
    text: str = ""
    ids: tuple[int, ...] | None = None


class SeriesRow(NamedTuple):
    """A row of the table `series`.

    `latest` is the row of the run that determines its status, and `members` is the number of members that count.
    """

    id: int
    tenant: str
    name: str
    latest: int
    state: RunState
    members: int


class RecentRun(NamedTuple):
    """A run of a series. `began` and `took` are as in `StoredRun`, and `is_miss` says that it counts as missed."""

    key: str
    state: RunState
    began: int
    took: int | None
    is_miss: bool = False


class Period(NamedTuple):
    """The number of runs in a period by state, and the key of the latest one in the worst state."""

    runs: dict[RunState, int]
    worst: str


def find_series(base: Database, query: SeriesQuery, limit: int, offset: int) -> list[SeriesRow]:
    """Matching series, ordered by urgency and then by name."""
    where, values = series_where(query)
    sql = f"select id, tenant, name, latest, state, members from series where {where} "
    sql += "order by rank, text, name, tenant limit ? offset ?"
    return list(map(SeriesRow._make, base.execute(sql, (*values, limit, offset))))


def count_series(base: Database, query: SeriesQuery) -> Counter[RunState]:
    """The number of matching series of any status, by the state of their latest run."""
    where, values = series_where(query._replace(status=""))
    return Counter(
        dict(base.execute(f"select state, count(*) from series where {where} group by 1", values).fetchall())
    )


def recent_runs(base: Database, series: Sequence[int]) -> list[list[RecentRun]]:
    """The last 30 runs of each series by event time, newest first."""
    results = base.execute_each(f"{_LATEST} {_RECENT}", [(one,) for one in series])
    return [_recent(base, one, found.fetchall()) for one, found in zip(series, results, strict=True)]


def _recent(base: Database, series: int, runs: list[Any]) -> list[RecentRun]:
    if any(run[2] != run[5] for run in runs):  # The earlier runs of a key are ordered by its latest one.
        runs = sorted(base.execute(f"{_LATEST} {_MAX_REUSES}", (series,)), key=lambda run: -run[2])[:_RECENT]
    if runs:
        return [RecentRun(key, state, at, took, bool(is_miss)) for key, state, at, took, is_miss, _ in runs]
    # The series has only a job whose run is listed in another series.
    job, key, state, at = base.execute(f"select id, key, state, at {_JOBS} order by at desc", (series,)).fetchone()
    category = verdicts_of(base, rows_by_id(base, [job]))[0].category
    return [RecentRun(key, "succeeded" if category in MET else state, at, None, category == "missed")]


def merged_jobs(base: Database, tenant: str, name: str, limit: int) -> dict[str, str]:
    """Map the series' latest jobs that count as part of a missed slot or of its late run to the job that is counted."""
    sql = "select verdict from verdicts where series = ? and category = '' order by at desc limit ?"
    verdicts = (decode_verdict(text) for (text,) in base.execute(sql, (find_series_id(base, tenant, name), limit)))
    return {verdict.execution.job: verdict.partner for verdict in verdicts if verdict.partner}


def periods_of(base: Database, tenant: str, name: str, bounds: Sequence[int]) -> list[Period]:
    """One period for each two consecutive bounds, of which the later one is excluded."""
    series = find_series_id(base, tenant, name)
    found = []
    for span in pairwise(min(bound, 2**63 - 1) for bound in bounds):
        values = (series, *span) * 2
        runs = dict(base.execute(f"select state, count(*) from {_PERIOD} group by state", values).fetchall())
        worst = next((state for state in STATUS_OF if state in runs), None)
        sql = f"select key from {_PERIOD} where state = ? order by at desc limit 1"
        found.append(Period(runs, base.execute(sql, (*values, worst)).fetchone()[0] if worst else ""))
    return found


def series_where(query: SeriesQuery) -> tuple[str, list[str]]:
    """The condition of a query on the table `series`, and its values."""
    given = {"tenant = ?": query.tenant, "name = ?": query.name, "instr(text, ?) > 0": searchable(query.text)}
    conditions = {condition: [value] for condition, value in given.items() if value}
    if query.tenants is not None:
        conditions[f"tenant in ({placeholders(query.tenants)})"] = sorted(query.tenants)
    if query.ids is not None:
        conditions[f"id in ({sql_list(query.ids)})"] = []
    if query.status:
        states: list[str] = [state for state, status in STATUS_OF.items() if status == query.status]
        conditions[f"state in ({placeholders(states)})"] = states
    return " and ".join(conditions) or "true", [value for values in conditions.values() for value in values]

"""The SQL that lists series and their runs. The cost of a page does not depend on the number of jobs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from finality.index.database import Database, placeholders
from finality.index.runs import RunState
from finality.index.search_text import searchable
from finality.index.series_table import STATUS_OF

__all__ = [
    "Period",
    "RecentRun",
    "SeriesQuery",
    "SeriesRow",
    "count_series",
    "find_series",
    "periods_of",
    "recent_runs",
    "series_where",
]

_RECENT = 30  # runs


class SeriesQuery(NamedTuple):
    """A filter for series.

    `tenants` are those that the caller may see, or None for all. `name` must match exactly, and `text` may be any part
    of the name.
    """

    tenants: frozenset[str] | None = None
    tenant: str = ""
    name: str = ""
    status: str = ""
    text: str = ""


class SeriesRow(NamedTuple):
    """A row of the table `series`.

    `latest` is the row of the run that determines its status, and `members` is the number of members that count.
    """

    id: int
    tenant: str
    name: str
    latest: int
    members: int


class RecentRun(NamedTuple):
    """A run of a series. `began` and `took` are as in `Run`."""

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
    sql = f"select id, tenant, name, latest, members from series where {where} "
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
    sql = "select key, state, at, took, missed is not null from jobs indexed by jobs_by_series where series = ?"
    results = base.execute_each(f"{sql} order by at desc, place desc limit {_RECENT}", [(one,) for one in series])
    return [list(map(RecentRun._make, runs)) for runs in results]


def periods_of(base: Database, tenant: str, name: str, bounds: Sequence[int]) -> list[Period]:
    """One period for each two consecutive bounds, of which the later one is excluded."""
    (series,) = base.execute("select id from series where name = ? and tenant = ?", (name, tenant)).fetchone() or (0,)
    within = "from jobs indexed by jobs_by_series where series = ? and at >= ? and at < ?"
    found = []
    for span in pairwise(min(bound, 2**63 - 1) for bound in bounds):
        runs = dict(base.execute(f"select state, count(*) {within} group by state", (series, *span)).fetchall())
        worst = next((state for state in STATUS_OF if state in runs), None)
        sql = f"select key {within} and state = ? order by at desc limit 1"
        found.append(Period(runs, base.execute(sql, (series, *span, worst)).fetchone()[0] if worst else ""))
    return found


def series_where(query: SeriesQuery) -> tuple[str, list[str]]:
    """The condition of a query on the table `series`, and its values."""
    given = {"tenant = ?": query.tenant, "name = ?": query.name, "instr(text, ?) > 0": searchable(query.text)}
    conditions = {condition: [value] for condition, value in given.items() if value}
    if query.tenants is not None:
        conditions[f"tenant in ({placeholders(query.tenants)})"] = sorted(query.tenants)
    if query.status:
        states: list[str] = [state for state, status in STATUS_OF.items() if status == query.status]
        conditions[f"state in ({placeholders(states)})"] = states
    return " and ".join(conditions) or "true", [value for values in conditions.values() for value in values]

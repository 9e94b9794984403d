"""Small queries about series for `IndexReader.ask`. A real run is one that is not a missed slot's placeholder."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from operator import itemgetter
from typing import NamedTuple

from finality.index.database import Database
from finality.index.filter_groups import kind_where
from finality.index.find_series import SeriesQuery, series_where
from finality.index.job_query import OPEN, JobQuery
from finality.index.rows import Row, rows_by_id
from finality.index.runs import RunState
from finality.index.search_text import tag_of
from finality.index.series_table import find_series_id
from finality.index.tables import place_of

_REAL = "jobs.state != 'missed' and key not glob '*/*/expected/*/*' and key not glob '*/*/*/*/expected:*'"
_RUNS = f"from jobs indexed by jobs_by_series where {_REAL} and jobs.series ="
_NEWEST = "order by at desc, place desc limit"


class SeriesHead(NamedTuple):
    """A series without its runs. `tags` are those of its latest real run, if they were requested."""

    tenant: str
    name: str
    contract: str
    state: RunState
    rank: int
    tags: str
    id: int


def series_heads(base: Database, query: SeriesQuery, with_tags: bool = False) -> list[SeriesHead]:
    """All matching series, ordered by name."""
    where, values = series_where(query)
    fallback = "(select tags from jobs where jobs.id = latest)"
    tags = f"coalesce((select tags {_RUNS} series.id {_NEWEST} 1), {fallback}, '')" if with_tags else "''"
    sql = f"select tenant, name, contract, state, rank, {tags}, id from series where {where} "
    sql += "order by text, name, tenant"
    return list(map(SeriesHead._make, base.execute(sql, values)))


def series_and_contracts(base: Database) -> tuple[set[tuple[str, str]], set[tuple[str, str]]]:
    """The tenant and name of all series, and those of the contracts that judged their latest runs."""
    rows = base.execute("select tenant, name, contract from series").fetchall()
    return set(map(itemgetter(0, 1), rows)), set(map(itemgetter(0, 2), rows))


def running_rows(base: Database) -> list[Row]:
    """The run that gives each running series its status."""
    return rows_by_id(base, [job for (job,) in base.execute("select latest from series where state = 'running'")])


def settling_rows(base: Database, query: JobQuery) -> list[Row]:
    """The open jobs that have reported success, among those of a query's tenants, source and contract."""
    kinds = kind_where(JobQuery(query.tenants, query.tenant, query.source, query.contract, OPEN, text=query.text))
    sql = "select jobs.id from kinds cross join jobs indexed by jobs_by_kind on kind = kinds.id"
    found = base.execute(f"{sql} where phase = 'SUCCEEDED' and {kinds.sql}", kinds.values)
    return rows_by_id(base, [job for (job,) in found])


def series_names(base: Database, limit: int) -> dict[str, list[str] | None]:
    """The names of each tenant's series, or None for a tenant that has more than `limit`."""
    counts = base.execute("select tenant, count(*) from series group by tenant").fetchall()
    sql = "select name from series where tenant = ?"
    return {
        tenant: sorted(name for (name,) in base.execute(sql, (tenant,))) if count <= limit else None
        for tenant, count in counts
    }


def has_real_run(base: Database, series: int) -> bool:
    """Whether the series with this ID has a real run."""
    return base.execute(f"select 1 {_RUNS} ? limit 1", (series,)).fetchone() is not None


def latest_real_runs(
    base: Database, tenant: str, name: str, until: int, labels: Mapping[str, str], limit: int
) -> list[str]:
    """The keys of the latest real runs that have these labels and began by `until`, in ns."""
    tags = [tag_of(f"{label}={value}") for label, value in labels.items() if value]
    sql = f"select key {_RUNS} ? and at <= ?{' and instr(tags, ?) > 0' * len(tags)} {_NEWEST} ?"
    return [key for (key,) in base.execute(sql, (find_series_id(base, tenant, name), until, *tags, limit))]


def latest_real_run_of_contract(base: Database, tenant: str, contract: str, until: int) -> str:
    """The key of the latest real run that a contract selected and that began by `until`, in ns, or ""."""
    kinds = base.execute("select id from kinds where tenant = ? and contract = ?", (tenant, contract)).fetchall()
    sql = f"select at, key from jobs indexed by jobs_by_kind_time where kind = ? and at <= ? and {_REAL}"
    runs = [run for (kind,) in kinds for run in base.execute(f"{sql} order by at desc limit 1", (kind, until))]
    return str(max(runs)[1]) if runs else ""


def first_runs_after(base: Database, times: Iterable[tuple[str, str, int]]) -> dict[tuple[str, str], int]:
    """For each tenant, series and time, the start of the first real run that began and arrived later. Times are ms."""
    sql = f"select at {_RUNS} (select id from series where tenant = ? and name = ?) and at >= ? and place >= ?"
    return {
        (tenant, name): at // 10**6
        for tenant, name, since in times
        for (at,) in base.execute(f"{sql} order by at limit 1", (tenant, name, (since + 1) * 10**6, place_of(since, 0)))
    }

"""The SQL that finds the runs of one series or one contract in a span of event time."""

from __future__ import annotations

from typing import Literal, NamedTuple

from finality.index.database import Database
from finality.index.filter_groups import kind_where
from finality.index.job_query import JobQuery
from finality.index.member_table import member_runs
from finality.index.search_text import tag_of
from finality.index.series_members import Activity, Member
from finality.index.series_table import find_series_id

_LATEST = 2**63 - 1


class RunQuery(NamedTuple):
    """A query for the runs of a series or a contract. Set either `series` or `contract`.

    `since` and `until` are inclusive bounds on `StoredRun.began`. Each of `labels` is `name=value`.

    If `outcomes` is set, only runs with one of them match, where "" means open. It applies only with `contract`.
    If `member` is set, only the runs of the series whose member
    overlaps it match; it cannot be combined with `labels`. `tie` orders that member's runs that have the same time.
    """

    tenant: str
    limit: int
    series: str = ""
    contract: str = ""
    since: int = 0
    until: int = _LATEST
    labels: tuple[str, ...] = ()
    outcomes: tuple[str, ...] = ()
    newest_first: bool = False
    member: Member | None = None
    tie: Literal["key", "place"] = "key"


def activity_of(base: Database, tenant: str, series: str) -> Activity:
    """Return how recently a series has run. Its missed slots count as runs."""
    series_id = find_series_id(base, tenant, series)
    sql = "select at from jobs indexed by jobs_by_series where series = ? and at <= ? order by at desc limit 1"
    return Activity.of(lambda until: (base.execute(sql, (series_id, until)).fetchone() or (0,))[0], _LATEST)


def count_runs(base: Database, tenants: frozenset[str], since: int) -> tuple[int, int]:
    """Count the listed runs of these tenants that began at or after a time, and those of them without a series."""
    kinds = kind_where(JobQuery(tenants=tenants))
    where = f"kind in (select id from kinds where {kinds.sql}) and at >= ?"
    sql = f"select count(*), count(series) from jobs indexed by jobs_by_kind_time where {where}"
    total, named = base.execute(sql, (*kinds.values, max(0, min(since, _LATEST)))).fetchone()
    return total, total - named


def find_runs(base: Database, query: RunQuery) -> list[tuple[int, str]]:
    """The row and the key of each run, ordered by event time and then by key."""
    since, until = (max(0, min(time, _LATEST)) for time in (query.since, query.until))
    if query.member is not None:
        span = (until, since) if query.newest_first else (since, until)
        return member_runs(
            base, find_series_id(base, query.tenant, query.series), query.member, span, query.limit, query.tie
        )
    values: list[object] = [query.tenant, query.contract]
    if query.series:
        tables = "jobs indexed by jobs_by_series"
        where = "series = ?"
        values = [find_series_id(base, query.tenant, query.series)]
    else:
        tables = "jobs indexed by jobs_by_kind_time"
        outcomes = f" and outcome in ({', '.join('?' * len(query.outcomes))})" if query.outcomes else ""
        where = f"kind in (select id from kinds where tenant = ? and contract = ?{outcomes})"
        values += query.outcomes
    if query.labels:
        tagged = base.with_tags([tag_of(label) for label in query.labels])
        tables = tagged.tables
        where = f"{where} and {tagged.condition}"
        values += tagged.values
    order = "at desc, key desc" if query.newest_first else "at, key"
    sql = f"select jobs.id, key from {tables} where {where} and at between ? and ? order by {order} limit ?"
    return base.execute(sql, (*values, since, until, query.limit)).fetchall()

"""The SQL that finds a page of jobs.

A page is merged from the newest jobs of each matching row of the table `kinds`. With a time, text or label filter, the
newest jobs are scanned first, because a common match fills the page quickly. Only then are all older matches looked up
and sorted. The runs of one series have an index of their own.
"""

from __future__ import annotations

import heapq
from collections.abc import Collection, Sequence
from itertools import groupby, islice
from typing import NamedTuple

from finality.index.count_outcomes import counted_sql
from finality.index.database import Candidates, Database, sql_list
from finality.index.filter_groups import Where, is_of_kind, kind_where
from finality.index.job_query import Cursor, JobQuery
from finality.index.search_text import shares_texts, tag_of
from finality.index.series_table import STATUS_OF, find_series_id
from finality.index.stored_aliases import aliases_in

_LATEST = 2**63 - 1
_MAX_KINDS = 300  # More kinds than this are not queried one by one.
_UNGROUPED = " and series is null"
_COMMON = 2_000  # A label that more jobs have narrows a search less than a text does.
_LOOKED_AT = 10_000  # the number of newest jobs that are scanned first


class Found(NamedTuple):
    """A job's row, and its value in the column by which the page is ordered."""

    place: int
    id: int


class _Order(NamedTuple):
    column: str
    index_of_all: str
    index_by_kind: str

    @property
    def select(self) -> str:
        return f"select {self.column}, jobs.id from"

    @property
    def behind(self) -> str:
        return f"({self.column}, jobs.id) < (?, ?)"

    @property
    def newest_first(self) -> str:
        return f"order by {self.column} desc, jobs.id desc"


_ORDERS = {
    "change": _Order("place", "jobs_by_place", "jobs_by_kind"),
    "time": _Order("at", "jobs_by_time", "jobs_by_kind_time"),
}


def find_jobs(base: Database, query: JobQuery, limit: int, after: Cursor | None) -> list[Found]:
    """Return the newest jobs that match a query, starting after a cursor."""
    each = [_find(base, one, limit, after) for one in query.alternatives()]
    return [found for found, _ in islice(groupby(heapq.merge(*each, reverse=True)), limit)]


def _find(base: Database, query: JobQuery, limit: int, after: Cursor | None) -> list[Found]:
    where = kind_where(query)
    order = _ORDERS[query.order]
    after = after or Cursor(_LATEST, 0)
    kinds = _few_kinds(base, query, where)
    if kinds == [] or (query.series and query.ungrouped):
        return []
    conditions, values = _conditions(base, query)
    visible = f" and {outside_series(base, query.hidden)}" if query.hidden else ""
    visible += _in_state(query)
    chosen = _chosen_jobs(query)
    if kinds and not (conditions or chosen or query.series):
        return _by_kind(base, order, kinds, visible, after, limit)
    some = Where(f"kind in ({sql_list(kinds)})", ()) if kinds else is_of_kind(where)
    search = _Search(base, order, f"{conditions}{visible} and {some.sql}", [*values, *some.values])
    if chosen and not query.series:
        return search.among("jobs", chosen.sql, chosen.values, after, limit)
    if query.series:
        numbers = base.execute("select id from series where name = ?", (query.series,)).fetchall()
        renamed = [place for place in aliases_in(base).former if place[1] == query.series]
        numbers = sorted({*numbers, *((find_series_id(base, *place),) for place in renamed)})
        choice, choice_values = chosen or Where("true", ())
        each = [
            search.among(
                "jobs indexed by jobs_by_series", f"series = ? and {choice}", (*row, *choice_values), after, limit
            )
            for row in numbers
        ]
        return list(islice(heapq.merge(*each, reverse=True), limit))
    if not conditions:
        return search.among(f"jobs indexed by {order.index_of_all}", "true", (), after, limit)
    if conditions == _UNGROUPED and query.order == "time":  # The index by series already has these in order.
        return search.among("jobs indexed by jobs_by_series", "series is null", (), after, limit)
    found, last = search.among_newest(after, limit)
    if len(found) == limit or last is None:
        return found
    return found + search.among(*_narrowest(base, query), last, limit - len(found))


def outside_series(base: Database, series: Collection[tuple[str, str]]) -> str:
    """Return the SQL condition that a job belongs to none of these series, each given by its tenant and name."""
    numbers = sql_list(find_series_id(base, tenant, name) for tenant, name in series)
    return f"(jobs.series is null or jobs.series not in ({numbers}))"


def _in_state(query: JobQuery) -> str:
    """Return the SQL that requires a query's state, or "". The state is one of a few words, so it needs no value."""
    if not query.state:
        return ""
    assert query.state in STATUS_OF
    is_restated = f"jobs.id in ({sql_list(query.succeeded)})"
    joint = "or" if query.state == "succeeded" else "and not"
    return f" and (jobs.state = '{query.state}' {joint} {is_restated})"


def _chosen_jobs(query: JobQuery) -> Where | None:
    """Return the condition that limits a query to its `ids` and its counted runs, or None if it has neither."""
    conditions = [] if query.ids is None else [f"jobs.id in ({sql_list(query.ids)})"]
    values: tuple[object, ...] = ()
    if query.counted is not None:
        sql, values = counted_sql(query.counted)
        conditions.append(f"jobs.id in ({sql})")
    return Where(" and ".join(conditions), values) if conditions else None


class _Search(NamedTuple):
    """All conditions of a query, which the database applies to a set of candidates."""

    base: Database
    order: _Order
    conditions: str
    values: list[object]

    def among(self, tables: str, choice: str, chosen: Sequence[object], after: Cursor, limit: int) -> list[Found]:
        order = self.order
        sql = f"{order.select} {tables} where {choice} and {order.behind}{self.conditions} {order.newest_first} limit ?"
        return list(map(Found._make, self.base.execute(sql, (*chosen, *after, *self.values, limit))))

    def among_newest(self, after: Cursor, limit: int) -> tuple[list[Found], Cursor | None]:
        """The matches among the newest jobs, and the last job that was scanned, or None if there are no older ones."""
        order = self.order
        tables = f"jobs indexed by {self.order.index_of_all}"
        sql = f"{order.select} {tables} where {order.behind} {order.newest_first} limit 1 offset ?"
        last = self.base.execute(sql, (*after, _LOOKED_AT - 1)).fetchone()
        found = self.among(tables, f"({order.column}, jobs.id) >= (?, ?)", last or (0, 0), after, limit)
        return found, Cursor(*last) if last else None


def _few_kinds(base: Database, query: JobQuery, where: Where) -> list[int] | None:
    """Return the IDs of the rows in `kinds` (groups of similar jobs) that match, or None if there are too many."""
    is_filtered = query.tenant or query.source or query.contract or query.outcome or query.owing or query.unmet
    if query.tenants is None and not (is_filtered or query.state):
        return None
    rows = base.execute(f"select id from kinds where {where.sql} limit {_MAX_KINDS + 1}", where.values).fetchall()
    return [kind for (kind,) in rows] if len(rows) <= _MAX_KINDS else None


def _by_kind(
    base: Database, order: _Order, kinds: list[int], conditions: str, after: Cursor, limit: int
) -> list[Found]:
    sql = f"{order.select} jobs indexed by {order.index_by_kind} where kind = ? and {order.behind}{conditions}"
    each = base.execute_each(f"{sql} {order.newest_first} limit ?", [(kind, *after, limit) for kind in kinds])
    return list(map(Found._make, islice(heapq.merge(*each, reverse=True), limit)))


def _tags(query: JobQuery) -> list[str]:
    return [*map(tag_of, query.labels), *([tag_of(query.parent, "parent")] if query.parent else [])]


def _conditions(base: Database, query: JobQuery) -> tuple[str, list[object]]:
    """Return the SQL conditions and values for a query's time, text and label filters.

    Keys are ASCII, which is all that SQLite's `lower` handles. Filtering in Python would take the interpreter lock for
    each row, so concurrent searches would block each other.
    """
    conditions = _UNGROUPED if query.ungrouped else ""
    values: list[object] = []
    if query.since is not None or query.until is not None:
        conditions += " and ended >= ? and ended < ?"
        values += [-_LATEST if query.since is None else query.since, _LATEST if query.until is None else query.until]
    if query.text:
        places = ["instr(lower(jobs.key), ?) > 0", "instr(jobs.text, ?) > 0"]
        if shares_texts(base):
            places.append("jobs.series in (select id from series where instr(series.text, ?) > 0)")
        conditions += f" and ({' or '.join(places)})"
        values += [query.text.lower(), *[query.phrase or query.text.lower()] * (len(places) - 1)]
    for tag in _tags(query):
        conditions += " and instr(jobs.tags, ?) > 0"
        values.append(tag)
    return conditions, values


def _narrowest(base: Database, query: JobQuery) -> Candidates:
    """Choose the database index that yields the fewest candidates for a query."""
    if tags := _tags(query):
        tagged = base.with_tags(tags)
        sql = f"select 1 from {tagged.tables} where {tagged.condition} limit 1 offset {_COMMON}"
        if not query.text or base.execute(sql, tagged.values).fetchone() is None:
            return tagged
    if query.text:
        return base.with_text(list(dict.fromkeys(filter(None, (query.text.lower(), query.phrase)))))
    if query.since is not None or query.until is not None:
        return Candidates("jobs indexed by jobs_by_end", "ended is not null")
    return Candidates("jobs indexed by jobs_by_series", "series is null")

"""Answers from the index: pages of jobs, one job, counts. Any number of threads may ask at once.

A page is put together from the newest jobs of each kind that fits. For a time or a text, the newest changes are looked
through first, for a page of what many jobs have is found soon; then all that fit are sorted.
"""

from __future__ import annotations

import heapq
import sqlite3
import time
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from queue import Empty, LifoQueue
from typing import NamedTuple

from finality.core.errors import Retry
from finality.core.results.achievement import Achieved
from finality.index.job_query import Cursor, JobQuery
from finality.index.said import Said, decode_said
from finality.index.tables import connect

__all__ = ["IndexReader", "JobKind", "Row"]

_MOST_KINDS = 300  # more are not asked one by one
_LOOKED_AT = 10_000  # newest changes
_STEPS = 100_000  # of SQLite's machine, between two looks at the time
_COLUMNS = (
    "jobs.id, jobs.place, entries.partition, entries.number, entries.entry, entries.position, entries.ordinal, "
    "entries.previous, entries.chain, entries.epoch, entries.term, entries.voters, entries.inherited"
)


class Row(NamedTuple):
    """A job as the index has it; from `position` on None where the log no longer holds its latest entry."""

    id: int
    place: int
    partition: int
    number: int
    entry: bytes
    position: int | None
    ordinal: int | None
    previous: bytes | None
    chain: bytes | None
    epoch: int | None
    term: int | None
    voters: str | None
    inherited: bytes | None = None

    @property
    def said(self) -> Said:
        """The latest entry, with the name, series and other fields that only earlier entries had."""
        return decode_said(self.entry, self.inherited)


class JobKind(NamedTuple):
    """What jobs have in common by which shares of met contracts are told."""

    tenant: str
    source: str
    contract: str


class _Found(NamedTuple):
    place: int
    id: int


class IndexReader:
    """See the module's head. connections: how many ask at once; others wait. most_s: for one answer.

    catching_up: why the index may lack jobs that the log has, or "". Whoever writes the index sets it.
    """

    def __init__(self, path: Path, connections: int = 8, most_s: float = 5.0) -> None:
        self.catching_up = ""
        self._path = path
        self._most_s = most_s
        self._free: LifoQueue[sqlite3.Connection | None] = LifoQueue()
        for _ in range(connections):
            self._free.put(None)

    @contextmanager
    def _asking(self, most_s: float | None = None) -> Iterator[sqlite3.Connection]:
        """A connection that sees one state of the index. Raises `Retry` when the time is over."""
        limit = self._most_s if most_s is None else most_s
        over = time.monotonic() + limit
        try:
            base = self._free.get(timeout=limit)
        except Empty:
            raise Retry("too many concurrent job queries; retry in a moment") from None
        try:
            base = base or connect(self._path, is_reader=True)
            base.set_progress_handler(lambda: time.monotonic() > over, _STEPS)
            base.execute("begin")
            yield base
        except sqlite3.OperationalError as error:
            raise Retry(
                f"the job index did not respond within {limit:g} s ({error}); narrow the query, or retry"
            ) from None
        finally:
            if base is not None:
                base.set_progress_handler(None, 0)
                if base.in_transaction:
                    base.execute("rollback")
            self._free.put(base)

    def page(self, query: JobQuery, limit: int, after: Cursor | None = None) -> tuple[list[Row], Cursor | None]:
        """Jobs, newest change first, and where the next page begins; None on the last one."""
        with self._asking() as base:
            found = _find(base, query, limit + 1, after)
            rows = _rows(base, found[:limit])
        return rows, Cursor(found[limit - 1].place, found[limit - 1].id) if len(found) > limit else None

    def every(self, query: JobQuery, most_s: float, each: int = 500) -> Iterator[list[Row]]:
        """All jobs of a query as they stand now, in parts, whatever changes meanwhile."""
        with self._asking(most_s) as base:
            after: Cursor | None = None
            while True:
                found = _find(base, query, each, after)
                if found:
                    yield _rows(base, found)
                if len(found) < each:
                    return
                after = Cursor(found[-1].place, found[-1].id)

    def job(self, key: str) -> Row | None:
        """The latest word on a job."""
        with self._asking() as base:
            row = base.execute(
                f"select {_COLUMNS} from jobs join entries on entries.id = jobs.id where jobs.key = ?", (key,)
            ).fetchone()
        return Row(*row) if row else None

    def since(self, numbers: dict[int, int], limit: int) -> list[Row]:
        """Jobs whose latest entry has a greater index than the one named for its partition, in order of these."""
        found: list[Row] = []
        with self._asking() as base:
            for partition, number in sorted(numbers.items()):
                rows = base.execute(
                    f"select {_COLUMNS} from entries join jobs on jobs.id = entries.id "
                    "where entries.partition = ? and entries.number > ? order by entries.number limit ?",
                    (partition, number, limit - len(found)),
                )
                found += [Row(*row) for row in rows]
        return found

    def newest(self) -> dict[int, tuple[int, int]]:
        """By partition: index and epoch of the newest entry that is the latest word on a job."""
        with self._asking() as base:
            rows = base.execute(
                "select partition, number, epoch from entries join "
                "(select partition as p, max(number) as most from entries group by partition) "
                "on partition = p and number = most"
            )
            return {partition: (number, epoch or 0) for partition, number, epoch in rows}

    def rewind(self, epoch: int, numbers: dict[int, int]) -> dict[int, int]:
        """The same places, or before all entries of a later epoch: their indices may have been given before."""
        found = dict(numbers)
        with self._asking() as base:
            for partition, number in numbers.items():
                (first,) = base.execute(
                    "select min(number) from entries where partition = ? and epoch > ?", (partition, epoch)
                ).fetchone()
                if first is not None:
                    found[partition] = min(number, first - 1)
        return found

    def counts(self, query: JobQuery) -> Counter[str]:
        """Jobs by outcome, "" = open."""
        found: Counter[str] = Counter()
        with self._asking() as base:
            kinds = _kinds(base, query)
            if query.since is None and query.until is None:
                for outcome, jobs in base.execute(f"select outcome, jobs from kinds where id in ({_list(kinds)})"):
                    found[outcome] += jobs
                return found
            outcomes = dict(base.execute("select id, outcome from kinds"))
            wanted = frozenset(kinds)
            for kind, jobs in base.execute(
                "select kind, count(*) from jobs indexed by jobs_by_end where ended >= ? and ended < ? group by kind",
                _span(query),
            ):
                if kind in wanted:
                    found[outcomes[kind]] += jobs
        return found

    def contracts(self, query: JobQuery, outcomes: Collection[str]) -> Counter[tuple[str, str]]:
        """How many jobs each contract has with one of these outcomes, by tenant and name."""
        found: Counter[tuple[str, str]] = Counter()
        with self._asking() as base:
            chosen = frozenset(_kinds(base, query))
            rows = base.execute("select id, tenant, contract, outcome, jobs from kinds where jobs > 0")
            for number, tenant, contract, outcome, jobs in rows:
                if number in chosen and outcome in outcomes:
                    found[tenant, contract] += jobs
        return found

    def open_jobs(self) -> Iterator[tuple[JobKind, str, int]]:
        """How many jobs are open, by kind and phase."""
        with self._asking() as base:
            rows = base.execute(
                "select tenant, source, contract, phase, jobs from kinds where outcome = '' and jobs > 0"
            ).fetchall()
        return ((JobKind(*kind), phase, jobs) for *kind, phase, jobs in rows)

    def achieved(self, since: int, until: int) -> dict[JobKind, Achieved]:
        """What jobs came to that ended in these seconds of log time, the last one excluded."""
        with self._asking() as base:
            rows = base.execute(
                "select tenant, source, contract, sum(met), sum(missed) from seconds where second >= ? and second < ? "
                "group by tenant, source, contract",
                (since, until),
            ).fetchall()
        return {JobKind(*kind): Achieved(met, missed) for *kind, met, missed in rows}

    def newest_second(self) -> int:
        """Of log time, in which a job ended; 0 = none did."""
        with self._asking() as base:
            return int(base.execute("select coalesce(max(second), 0) from seconds").fetchone()[0])

    def marks(self) -> dict[int, tuple[int, int]]:
        """By partition: the newest entry that is known, and the time of the newest record, ms."""
        with self._asking() as base:
            return {row[0]: (row[1], row[2]) for row in base.execute("select partition, number, at from marks")}

    def close(self) -> None:
        """Free the file."""
        while not self._free.empty():
            base = self._free.get_nowait()
            if base is not None:
                base.close()


def _kinds(base: sqlite3.Connection, query: JobQuery) -> list[int]:
    rows = base.execute("select id, tenant, source, contract, outcome, owing from kinds where jobs > 0")
    return [number for number, *kind in rows if query.takes(tuple(kind))]


def _rows(base: sqlite3.Connection, found: Sequence[_Found]) -> list[Row]:
    rows = base.execute(
        f"select {_COLUMNS} from jobs join entries on entries.id = jobs.id "
        f"where jobs.id in ({_list([row.id for row in found])})"
    )
    known = {row[0]: Row(*row) for row in rows}
    return [known[row.id] for row in found]


def _list(numbers: Sequence[int]) -> str:
    return ",".join(map(str, numbers))


def _span(query: JobQuery) -> tuple[int, int]:
    least = query.since if query.since is not None else -(2**63)
    return least, query.until if query.until is not None else 2**63 - 1


def _find(base: sqlite3.Connection, query: JobQuery, limit: int, after: Cursor | None) -> list[_Found]:
    """The newest jobs of a query behind a cursor."""
    kinds = _kinds(base, query)
    if not kinds:
        return []
    after = after or Cursor(2**63 - 1, 0)
    if not query.text and query.since is None and query.until is None:
        return list(islice(_by_change(base, kinds, after), limit))
    found, last = _among_newest(base, query, kinds, limit, after)
    if len(found) == limit or last is None:
        return found
    older = _with_text if query.text else _by_end
    return found + older(base, query, kinds, limit - len(found), last)


def _some(base: sqlite3.Connection, kinds: list[int]) -> str:
    """The condition that a job is of these kinds, "" where all are."""
    every = base.execute("select count(*) from kinds where jobs > 0").fetchone()[0]
    return "" if len(kinds) == every else f" and kind in ({_list(kinds)})"


def _by_change(base: sqlite3.Connection, kinds: list[int], after: Cursor) -> Iterator[_Found]:
    """Jobs of some kinds, the newest change first."""
    some = _some(base, kinds)
    behind = "(place, id) < (?, ?)"
    if not some or len(kinds) > _MOST_KINDS:
        sql = f"select place, id from jobs indexed by jobs_by_place where {behind}{some} order by place desc, id desc"
        return map(_Found._make, base.execute(sql, after))
    sql = f"select place, id from jobs indexed by jobs_by_kind where kind = ? and {behind} order by place desc, id desc"
    each = [map(_Found._make, base.execute(sql, (kind, *after))) for kind in kinds]
    return heapq.merge(*each, reverse=True)


def _fitting(base: sqlite3.Connection, query: JobQuery, kinds: list[int]) -> tuple[str, list[object]]:
    """The conditions of a query, with their values. Keys are ASCII, which is all that SQLite's `lower` knows.

    Sifting in Python would wait for the interpreter at each row, and searches side by side would hold each other up.
    """
    conditions = _some(base, kinds)
    values: list[object] = []
    if query.since is not None or query.until is not None:
        conditions += " and ended >= ? and ended < ?"
        values += _span(query)
    if query.text:
        conditions += " and instr(lower(jobs.key), ?)"
        values.append(query.text.lower())
    return conditions, values


def _among_newest(
    base: sqlite3.Connection, query: JobQuery, kinds: list[int], limit: int, after: Cursor
) -> tuple[list[_Found], Cursor | None]:
    """What the newest changes have of a query, and the last of these changes; None when they are all."""
    newest = "select place, id from jobs indexed by jobs_by_place where (place, id) < (?, ?)"
    last = base.execute(f"{newest} order by place desc, id desc limit 1 offset ?", (*after, _LOOKED_AT - 1)).fetchone()
    conditions, values = _fitting(base, query, kinds)
    rows = base.execute(
        f"{newest} and (place, id) >= (?, ?){conditions} order by place desc, id desc limit ?",
        (*after, *(last or (0, 0)), *values, limit),
    )
    return list(map(_Found._make, rows)), Cursor(*last) if last else None


def _by_end(base: sqlite3.Connection, query: JobQuery, kinds: list[int], limit: int, after: Cursor) -> list[_Found]:
    """The newest of all jobs that ended in a time; SQLite sorts them."""
    rows = base.execute(
        "select place, id from jobs indexed by jobs_by_end where ended >= ? and ended < ? and (place, id) < (?, ?)"
        f"{_some(base, kinds)} order by place desc, id desc limit ?",
        (*_span(query), *after, limit),
    )
    return list(map(_Found._make, rows))


def _with_text(base: sqlite3.Connection, query: JobQuery, kinds: list[int], limit: int, after: Cursor) -> list[_Found]:
    """The newest of all jobs whose key has a text in it."""
    conditions, values = _fitting(base, query, kinds)
    rows = base.execute(
        "select place, id from words cross join jobs on jobs.id = words.rowid "
        f"where words match ? and (place, id) < (?, ?){conditions} order by place desc, id desc limit ?",
        (_threes(base, query.text.lower()), *after, *values, limit),
    )
    return list(map(_Found._make, rows))


def _threes(base: sqlite3.Connection, text: str) -> str:
    """What `words` is asked for a text: all its threes, or for a shorter one any that begins with it."""
    if len(text) >= 3:
        parts, how = [text[at : at + 3] for at in range(len(text) - 2)], " AND "
    else:
        rows = base.execute("select term from threes where term >= ? and term < ?", (text, text + "\x7f"))
        parts, how = [term for (term,) in rows] or [text], " OR "
    return how.join(['"' + part.replace('"', '""') + '"' for part in dict.fromkeys(parts)])

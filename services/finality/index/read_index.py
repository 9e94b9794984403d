"""Answers queries from the index: pages of jobs, single jobs and counts. Any number of threads may use it.

`find_jobs.py` holds the queries for lists of jobs, and `find_series.py` those for series.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from queue import Empty, LifoQueue
from typing import Concatenate, NamedTuple, Protocol

from finality.core.errors import Retry
from finality.core.results.success_rate import Achieved
from finality.core.series_aliases import Aliases
from finality.index.count_outcomes import Counted, count_since, counted_entries, counted_rows, find_misses
from finality.index.database import Database, IndexDamaged
from finality.index.filter_groups import count_by_contract, count_by_outcome, is_countable_by_kind
from finality.index.find_jobs import Found, find_jobs
from finality.index.find_runs import RunQuery, find_runs
from finality.index.find_series import (
    Period,
    RecentRun,
    SeriesQuery,
    SeriesRow,
    count_series,
    find_series,
    periods_of,
    recent_runs,
)
from finality.index.index_file import inode_of, report_damage
from finality.index.job_query import RERUNS, Cursor, JobQuery
from finality.index.member_table import Health, current_members, health_of, standing_after
from finality.index.read_in_log_order import Journal
from finality.index.rows import LATEST, Row, read_rows, rows_by_id, rows_by_key
from finality.index.runs import RunState
from finality.index.series_table import find_series_id, rank_of_state
from finality.index.stored_aliases import aliases_in
from finality.index.tables import connect
from finality.index.timeline.records import MissFacts
from finality.index.timeline.verdicts import Verdict
from finality.index.verdict_table import verdicts_of

__all__ = ["IndexReader", "JobKind", "MemberStatus", "RemoteIndex", "Row", "SeriesRuns"]


class RemoteIndex(Protocol):
    """An index on a database server."""

    def connect(self) -> Database:
        """Return a connection for queries. It connects to the server on first use."""


class JobKind(NamedTuple):
    """The key by which the metrics on open jobs and met contracts are grouped."""

    tenant: str
    source: str
    contract: str


class MemberStatus(NamedTuple):
    """The state of a member of a series, and the job that gives it. See `Standing` for `dismissal`."""

    row: Row
    state: RunState
    dismissal: str = ""


class SeriesRuns(NamedTuple):
    """A series with its latest run by event time, and its recent runs, newest first.

    `worst` is the member that gives it its status, and `members` is the number of members that count.
    """

    tenant: str
    name: str
    latest: Row
    runs: list[RecentRun]
    worst: MemberStatus
    members: int


class _Connection(NamedTuple):
    base: Database
    generation: int
    inode: int


class IndexReader:
    """A thread-safe reader of the index, with a pool of connections.

    `connections` limits the number of concurrent queries; further ones wait. `most_s` is the time limit of one query.
    `catching_up` says why the index may lack jobs that the log has, or is "". The index's writer sets it.
    """

    def __init__(self, path: Path | RemoteIndex, connections: int = 8, most_s: float = 5.0) -> None:
        self.catching_up = ""
        self.redacted: Callable[[], frozenset[str]] = frozenset
        self._path = path
        self._most_s = most_s
        self._generation = 0  # The connections of an earlier one may belong to a file that has been replaced.
        self._free: LifoQueue[_Connection | None] = LifoQueue()
        for _ in range(connections):
            self._free.put(None)

    @property
    def path(self) -> Path | RemoteIndex:
        """The location of the index, from which another process can read it too."""
        return self._path

    @contextmanager
    def _asking(self, most_s: float | None = None) -> Iterator[Database]:
        """Borrow a connection that reads one snapshot of the index. Raises `Retry` at the time limit."""
        limit = self._most_s if most_s is None else most_s
        try:
            held = self._free.get(timeout=limit)
        except Empty:
            raise Retry("too many concurrent job queries; retry in a moment") from None
        path = self._path
        inode = 0
        try:
            generation = self._generation
            if held is not None and held.generation != generation:
                held.base.close()
                held = None
            if held is None:
                inode = inode_of(path) if isinstance(path, Path) else 0
                base = connect(path, is_reader=True) if isinstance(path, Path) else path.connect()
                held = _Connection(base, generation, inode)
            held.base.hidden = self.redacted()
            with held.base.reading(limit):
                yield held.base
        except IndexDamaged as damage:
            if isinstance(path, Path):
                report_damage(path, held.inode if held else inode, damage)
            raise
        finally:
            self._free.put(held)

    def snapshot(self, max_s: float) -> AbstractContextManager[Database]:
        """A connection for several queries that must see the same state."""
        return self._asking(max_s)

    def ask[**P, T](self, query: Callable[Concatenate[Database, P], T], *args: P.args, **named: P.kwargs) -> T:
        """Run a query function, such as those in `series_queries.py`, on a snapshot of the index."""
        with self._asking() as base:
            return query(base, *args, **named)

    def aliases(self) -> Aliases:
        """Return the former names of series, as the index has applied them."""
        return self.ask(aliases_in)

    def page(self, query: JobQuery, limit: int, after: Cursor | None = None) -> tuple[list[Row], Cursor | None]:
        """Return a page of jobs, newest first, and the cursor of the next page, or None if this is the last."""
        with self._asking() as base:
            found = find_jobs(base, query, limit + 1, after)
            rows = _listed(base, query, found[:limit])
        return rows, Cursor(found[limit - 1].place, found[limit - 1].id) if len(found) > limit else None

    def every(self, query: JobQuery, most_s: float, each: int = 500) -> Iterator[list[Row]]:
        """Yield all jobs of a query in batches, from one snapshot of the index."""
        with self._asking(most_s) as base:
            after: Cursor | None = None
            while True:
                found = find_jobs(base, query, each, after)
                if found:
                    yield _listed(base, query, found)
                if len(found) < each:
                    return
                after = Cursor(found[-1].place, found[-1].id)

    def total(self, query: JobQuery, limit: int, most_s: float) -> tuple[int, bool]:
        """Return the number of rows that `every` would yield, and whether it is exact. A search stops at `limit`."""
        with self._asking(most_s) as base:
            if is_countable_by_kind(query):
                return count_by_outcome(base, query).total(), True
            found = find_jobs(base, query, limit + 1, None)
            ids = self._countable(base, query, [row.id for row in found])
            entries = counted_entries(base, query.counted, ids) if query.counted else {}
        total = len(ids) + sum(len(numbers) - 1 for numbers in entries.values())
        return (total, True) if len(found) <= limit else (min(total, limit), False)

    def _countable(self, base: Database, query: JobQuery, ids: list[int]) -> list[int]:
        """Return those of the matching jobs that a caller may know to match."""
        return ids

    def runs(self, query: RunQuery) -> list[Row]:
        """Runs of a series or a contract in the order of their event times."""
        with self._asking() as base:
            return rows_by_id(base, [number for number, _ in find_runs(base, query)])

    def run_keys(self, query: RunQuery) -> list[str]:
        """Like `runs`, but return only the keys."""
        return [key for _, key in self.ask(find_runs, query)]

    def outcomes_since(self, contract: tuple[str, str], starts: Sequence[int], until: int) -> list[Counter[Counted]]:
        """Count a contract's runs by outcome, from each time in `starts` up to `until`."""
        return self.ask(count_since, contract, starts, until)

    def misses(self, contract: tuple[str, str], span: tuple[int, int], limit: int) -> list[tuple[int, Row]]:
        """The missed runs that `outcomes_since` counts in a span, newest first, each with its time and last entry."""
        return self.ask(find_misses, contract, span, limit)

    def durations(self, tenant: str, series: str, limit: int) -> list[int | None]:
        """Return the run times of the latest ended runs of a series, with None for each run that expired instead."""
        sql = (
            "select took from jobs indexed by jobs_by_series where series = (select id from series where tenant = ? "
            "and name = ?) and (took is not null or state = 'expired') order by at desc limit ?"
        )
        with self._asking() as base:
            return [took for (took,) in base.execute(sql, (tenant, series, limit))]

    def series_states(self, tenant: str) -> dict[str, tuple[str, str]]:
        """The contract and the state of the latest run of each of a tenant's series, by name."""
        with self._asking() as base:
            rows = base.execute("select name, contract, state from series where tenant = ?", (tenant,))
            return {name: (contract, state) for name, contract, state in rows}

    def health(self, tenant: str, series: str) -> Health:
        """Which members of a series have not recovered from a miss."""
        with self._asking() as base:
            return health_of(base, find_series_id(base, tenant, series))

    def members(
        self, tenant: str, series: str, limit: int, dismissal: Callable[[MissFacts], str] = lambda miss: ""
    ) -> list[MemberStatus]:
        """The status of each counting member of a series, most urgent first, without the misses that are dismissed."""
        with self._asking() as base:
            number = find_series_id(base, tenant, series)
            found = [standing_after(base, number, row, dismissal) for row in current_members(base, number)]
            found = sorted(found, key=lambda one: rank_of_state(one.state))[:limit]
            rows = rows_by_id(base, [one.job for one in found])
        return [MemberStatus(row, one.state, one.dismissal) for row, one in zip(rows, found, strict=True)]

    def verdicts(self, query: RunQuery) -> list[Verdict]:
        """Like `runs`, but return the verdicts."""
        with self._asking() as base:
            return verdicts_of(base, rows_by_id(base, [number for number, _ in find_runs(base, query)]))

    def tenants(self) -> set[str]:
        """The tenants that have jobs."""
        with self._asking() as base:
            return {tenant for (tenant,) in base.execute("select distinct tenant from kinds where jobs > 0")}

    def last_selected(self) -> dict[tuple[str, str], int]:
        """The time of each contract's latest run, by tenant and name. A missed slot is not a run."""
        sql = (
            "select tenant, contract, max((select at from jobs indexed by jobs_by_kind_time where kind = kinds.id "
            "and key not glob '*/*/expected/*/*' and key not glob '*/*/*/*/expected:*' "
            "order by at desc limit 1)) from kinds where jobs > 0 group by 1, 2"
        )
        with self._asking() as base:
            return {(tenant, name): at for tenant, name, at in base.execute(sql) if at}

    def job(self, key: str) -> Row | None:
        """Return a job's latest entry, or None if the index does not have the job."""
        return self.ask(rows_by_key, [key])[0]

    def series(self, query: SeriesQuery, limit: int, offset: int = 0) -> tuple[list[SeriesRuns], Counter[RunState]]:
        """Return a page of series, most urgent first, and the number of series by the state of their latest run.

        The numbers ignore the query's status filter, so that they can be shown for every status.
        """
        with self._asking() as base:
            return _series(base, find_series(base, query, limit, offset)), count_series(base, query)

    def periods(self, tenant: str, series: str, bounds: Sequence[int]) -> list[Period]:
        """The runs of a series between each two consecutive event times, in ns."""
        return self.ask(periods_of, tenant, series, bounds)

    def since(self, numbers: dict[int, int], limit: int) -> list[Row]:
        """Return the jobs whose latest entry follows the given index of its partition, by partition and index."""
        found: list[Row] = []
        with self._asking() as base:
            for partition, number in sorted(numbers.items()):
                sql = f"{LATEST} where partition = ? and number > ? order by number limit ?"
                found += read_rows(base, base.execute(sql, (partition, number, limit - len(found))))
        return found

    @contextmanager
    def journal(self) -> Iterator[Journal]:
        """Open a reader of the entries in log order."""
        with self._asking() as base:
            yield Journal(base)

    def newest(self) -> dict[int, tuple[int, int]]:
        """Return the index and the epoch of the newest stored entry in each partition."""
        sql = "select number, coalesce(epoch, 0) from entries where partition = ? order by number desc limit 1"
        found: dict[int, tuple[int, int]] = {}
        with self._asking() as base:
            later = "select min(partition) from entries where partition > ?"
            while (partition := base.execute(later, (max(found, default=-1),)).fetchone()[0]) is not None:
                found[partition] = base.execute(sql, (partition,)).fetchone()
        return found

    def rewind(self, epoch: int, numbers: dict[int, int]) -> dict[int, int]:
        """Move each position back before the entries of any later epoch, because that epoch may have reused indices."""
        with self.journal() as journal:
            firsts = {partition: journal.first_after(partition, epoch, 0) for partition in numbers}
        return {key: numbers[key] if first is None else min(numbers[key], first - 1) for key, first in firsts.items()}

    def counts(self, query: JobQuery) -> Counter[str]:
        """Count the matching jobs by outcome, where "" means open."""
        return self.ask(count_by_outcome, query)

    def contracts(self, query: JobQuery, outcomes: Collection[str]) -> Counter[tuple[str, str]]:
        """How many jobs each contract has with one of these outcomes, by tenant and name."""
        return self.ask(count_by_contract, query, outcomes)

    def open_jobs(self) -> Iterator[tuple[JobKind, str, int]]:
        """How many jobs are open, by kind and phase."""
        with self._asking() as base:
            rows = base.execute(
                "select tenant, source, contract, phase, jobs from kinds where outcome = '' and jobs > 0"
            ).fetchall()
        return ((JobKind(*kind), phase, jobs) for *kind, phase, jobs in rows if kind[2] != RERUNS)

    def achieved(self, since: int, until: int) -> dict[JobKind, Achieved]:
        """Count the met and missed contracts of the jobs that ended in these seconds of log time, excluding `until`."""
        with self._asking() as base:
            rows = base.execute(
                "select tenant, source, contract, sum(met), sum(missed) from seconds where second >= ? and second < ? "
                "group by tenant, source, contract",
                (since, until),
            ).fetchall()
        return {JobKind(*kind): Achieved(met, missed) for *kind, met, missed in rows}

    def newest_second(self) -> int:
        """Return the latest second of log time in which a job ended, or 0 if none has."""
        with self._asking() as base:
            return int(base.execute("select coalesce(max(second), 0) from seconds").fetchone()[0])

    def marks(self) -> dict[int, tuple[int, int]]:
        """Return for each partition the newest indexed entry, and the time of the newest record in ms."""
        with self._asking() as base:
            return {row[0]: (row[1], row[2]) for row in base.execute("select partition, number, at from marks")}

    def disconnect(self) -> None:
        """Make later queries use new connections, so that they see a file that has replaced this one."""
        self._generation += 1
        idle = []
        with suppress(Empty):
            while True:
                idle.append(self._free.get_nowait())
        for connection in idle:
            if connection is not None:
                connection.base.close()
            self._free.put(None)

    def close(self) -> None:
        """Close the idle connections."""
        while not self._free.empty():
            held = self._free.get_nowait()
            if held is not None:
                held.base.close()


def _listed(base: Database, query: JobQuery, found: Sequence[Found]) -> list[Row]:
    rows = rows_by_id(base, [row.id for row in found])
    return counted_rows(base, query.counted, rows) if query.counted else rows


def _series(base: Database, rows: Sequence[SeriesRow]) -> list[SeriesRuns]:
    recent = recent_runs(base, [row.id for row in rows])
    latest = rows_by_key(base, [runs[0].key for runs in recent])
    worst = rows_by_id(base, [row.latest for row in rows])
    return [
        SeriesRuns(row.tenant, row.name, last or bad, runs, MemberStatus(bad, row.state), row.members)
        for row, last, runs, bad in zip(rows, latest, recent, worst, strict=True)
    ]

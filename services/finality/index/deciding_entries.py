"""Reads the entries of a job that can decide its verdicts, so that judging it again does not cost more each time.

A crash loop amends its run thousands of times. Of those entries, `execution_of` needs only a few, and which ones does
not depend on any later entry. Each connection therefore remembers their numbers, and reads only those and the new ones.
"""

from __future__ import annotations

from typing import NamedTuple
from weakref import WeakKeyDictionary

from finality.index.database import Database
from finality.index.rows import Row, kept_rows
from finality.index.runs import StoredRun
from finality.index.timeline.adapter.executions import lacks_lost_report, split_runs

_MANY = 32  # A job with fewer entries is read whole.
_MAX_JOBS = 1_000
_Run = list[tuple[Row, StoredRun]]


class _Reduced(NamedTuple):
    """The numbers of the deciding entries so far, of which `starts` begin a run.

    `origin` is the job's key and its oldest entry. A backfill or a reused row changes that.
    """

    origin: tuple[str, int]
    numbers: tuple[int, ...]
    starts: frozenset[int]


_REDUCED = WeakKeyDictionary[Database, dict[int, _Reduced]]()


def deciding_entries(base: Database, job: int) -> list[_Run]:
    """Return an existing job's runs as `split_runs` does, except for entries that cannot change a verdict."""
    known = _REDUCED.setdefault(base, {})
    earlier = known.pop(job, None)
    runs = _continued(base, job, earlier) if earlier is not None and earlier.origin == _origin(base, job) else None
    if runs is None:
        runs = split_runs(kept_rows(base, job))
        if sum(map(len, runs)) < _MANY:
            return runs
    latest = runs[-1].pop()  # The index may drop it when the next entry replaces it.
    runs = [_deciding(run) for run in runs]
    numbers = tuple(row.number for run in runs for row, _ in run)
    starts = frozenset(run[0][0].number for run in runs if run)
    known[job] = _Reduced(_origin(base, job), numbers, starts)
    if len(known) > _MAX_JOBS:
        del known[next(iter(known))]
    runs[-1].append(latest)
    return runs


def _origin(base: Database, job: int) -> tuple[str, int]:
    sql = "select key, (select min(number) from past where id = ?) from jobs where id = ?"
    key, oldest = base.execute(sql, (job, job)).fetchone()
    return key, oldest


def _continued(base: Database, job: int, earlier: _Reduced) -> list[_Run] | None:
    """Return the runs from the known and the new entries, or None if the index no longer has all the known ones."""
    until = earlier.numbers[-1]
    rows = kept_rows(base, job, earlier.numbers)
    if tuple(row.number for row in rows[: len(earlier.numbers)]) != earlier.numbers or rows[-1].number <= until:
        return None
    runs: list[_Run] = []
    for row in rows:
        entry = row.dated_run
        if row.number in earlier.starts or (row.number > until and entry.reuses_key_of(runs[-1][-1][1])):
            runs.append([])
        runs[-1].append((row, entry))
    return runs


def _deciding(run: _Run) -> _Run:
    """Keep the first entry with each kind of miss, and the first and the last one for each number of reruns."""
    first: dict[tuple[int, bool, bool, bool], int] = {}
    last: dict[int, int] = {}
    for at, (_, entry) in enumerate(run):
        reruns = len(entry.reruns)
        first.setdefault(
            (reruns, bool(entry.miss), lacks_lost_report(entry, False), lacks_lost_report(entry, True)), at
        )
        last[reruns] = at
    return [run[at] for at in sorted({*first.values(), *last.values()})]

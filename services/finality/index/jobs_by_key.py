"""Finds the first jobs in order of key or end time, and counts all matches, for `finality jobs list`."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Collection, Iterator
from operator import attrgetter
from typing import NamedTuple

from finality.core.error_excerpt import start_with_error
from finality.core.job_key import job_key, parse_job_key
from finality.core.results.job_filter import FoundJob, IndexedJob, JobFilter
from finality.core.results.latest_entry import MAX_ROW_MESSAGE, LatestEntry, brief_attempts
from finality.index.database import Candidates, Database, placeholders, sql_list
from finality.index.filter_groups import Where, is_of_kind
from finality.index.find_jobs import outside_series
from finality.index.rows import Row, rows_by_id
from finality.index.run_merging import decode_run
from finality.index.search_text import searchable
from finality.index.series_table import find_series_id
from finality.index.waiting_reasons import standing_miss_of

_FEW = 20_000  # Up to this many matches are sorted. With more, a scan in key order finds enough of them quickly.
_AT_ONCE = 500
_SHORTEST = 3  # The search index does not help with a shorter text.


class KeyedJobs(NamedTuple):
    """The first matching jobs. `total` counts all matches."""

    jobs: list[FoundJob]
    total: int


def first_jobs(
    base: Database,
    wanted: JobFilter,
    tenants: Collection[str] | None,
    limit: int,
    ended_only: bool,
    is_newest_first: bool = False,
    hidden: Collection[tuple[str, str]] = (),
) -> KeyedJobs:
    """Return the first jobs that match a filter, or all of them if `limit` is 0.

    `tenants` are those that the caller may see, or None for all. The runs of the series in `hidden` are left out.
    """
    origins = base.execute("select distinct tenant, source from kinds").fetchall()
    kinds = _kinds(wanted, [row for row in origins if tenants is None or row[0] in tenants], ended_only)
    if wanted.since or wanted.has_pattern:
        matches = [job for job in _candidates(base, wanted, kinds) if wanted.takes(job.key, job.word)]
        matches = without_series(matches, hidden)
        order = newest_first if is_newest_first else attrgetter("key")
        return KeyedJobs(heapq.nsmallest(limit or len(matches), matches, order), len(matches))
    total = int(base.execute(f"select coalesce(sum(jobs), 0) from kinds where {kinds.sql}", kinds.values).fetchone()[0])
    if total == base.execute("select coalesce(sum(jobs), 0) from kinds").fetchone()[0]:
        where = Where("true", ())
    elif total > _FEW:
        where = is_of_kind(kinds)
    else:
        where = Where(f"kind in (select id from kinds where {kinds.sql})", kinds.values)
    if hidden:
        numbers = sql_list(find_series_id(base, *series) for series in hidden)
        sql = f"select count(*) from jobs indexed by jobs_by_series where series in ({numbers}) and {where.sql}"
        total -= base.execute(sql, where.values).fetchone()[0]
        where = Where(f"{where.sql} and {outside_series(base, hidden)}", where.values)
    count = min(limit or total, total)
    if not is_newest_first:
        return KeyedJobs(list(_jobs(base, _ids(base, where, "order by key", count))), total)
    ids = _ids(base, where, "and ended is not null order by ended desc, key", count)
    ids += _ids(base, where, "and ended is null order by key", count - len(ids))
    return KeyedJobs(sorted(_jobs(base, ids), key=newest_first), total)


def without_series(jobs: list[FoundJob], hidden: Collection[tuple[str, str]]) -> list[FoundJob]:
    """Return the jobs that belong to none of these series, each given by its tenant and name."""
    if not hidden:
        return jobs
    return [job for job in jobs if (parse_job_key(job.key).tenant, job.word.series or job.word.name) not in hidden]


def newest_first(job: FoundJob) -> tuple[bool, int, str]:
    """The sort key that starts with the job that ended last. Jobs without an end follow by key."""
    return not job.word.ended, -int(job.word.ended or 0), job.key


def count_by_origin(base: Database, tenants: Collection[str] | None) -> Counter[str]:
    """Count the jobs by the key prefix `tenant/source`."""
    rows = base.execute("select tenant, source, sum(jobs) from kinds where jobs > 0 group by 1, 2")
    seen = [row for row in rows if tenants is None or row[0] in tenants]
    return Counter({job_key(tenant, source, "-", "-", "-").rsplit("/", 3)[0]: jobs for tenant, source, jobs in seen})


def _ids(base: Database, where: Where, order: str, limit: int) -> list[int]:
    if not limit:
        return []
    rows = base.execute(f"select id from jobs where {where.sql} {order} limit ?", (*where.values, limit))
    return [number for (number,) in rows]


def _kinds(wanted: JobFilter, origins: list[tuple[str, str]], ended_only: bool) -> Where:
    """Return the filter's condition on the table `kinds`. Unlike `kind_where`, it includes reruns."""
    taken = [row for row in origins if wanted.takes_origin(*row)]
    tenants = sorted({row[0] for row in taken})
    sources = sorted({row[1] for row in taken})
    sql = f"tenant in ({placeholders(tenants)}) and source in ({placeholders(sources)})"
    sql += " and outcome != ''" * ended_only + " and outcome = ?" * (wanted.outcome is not None)
    return Where(sql, (*tenants, *sources, *([] if wanted.outcome is None else [wanted.outcome])))


def _candidates(base: Database, wanted: JobFilter, kinds: Where) -> Iterator[FoundJob]:
    """Yield a superset of the matching jobs. Its size depends on the filter, not on the size of the index."""
    text = searchable(wanted.longest_literal)
    if len(text) >= _SHORTEST:
        some = base.with_text([text])
    elif wanted.since:
        some = Candidates("jobs indexed by jobs_by_end", "ended >= ?", [min(wanted.since, 2**63 - 1)])
    else:
        some = Candidates("jobs", "true")
    sql = f"select jobs.id, jobs.key from {some.tables} where {some.condition} and {is_of_kind(kinds).sql}"
    rows = base.execute(sql, (*some.values, *kinds.values)).fetchall()
    return _jobs(base, [number for number, key in rows if wanted.takes_key(key)])


def _jobs(base: Database, ids: list[int]) -> Iterator[FoundJob]:
    for at in range(0, len(ids), _AT_ONCE):
        yield from map(_job_of, rows_by_id(base, ids[at : at + _AT_ONCE]))


def _job_of(row: Row) -> FoundJob:
    """Convert a row. Like a listing from the log, this uses only the entry, unless an earlier outcome still applies."""
    run = decode_run(row.entry)
    if row.inherited and run.kind == "amendment" and row.run.is_repeating:
        run = row.run
    ended, url = (run.end or run.time, run.url) if run.outcome else ("", "")
    standing = (row.number, run.phase, run.outcome, run.contract[0], run.delta, run.marks, ended)
    entry = LatestEntry(*standing, run.name, run.series, start_with_error(run.message, MAX_ROW_MESSAGE), url)
    entry.attempt_history = brief_attempts(run.attempt_history)
    is_unmet = run.outcome not in ("", "SATISFIED")  # Most rows need no second decoding.
    return IndexedJob(run.job, row.partition, entry, standing_miss_of(row) if is_unmet else "")

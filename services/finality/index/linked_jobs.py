"""Stores the links between jobs that have different IDs, and finds the linked jobs that are nearest in time to one.

Each link of a job is a row of the table `reruns`. Its key starts with a space, which no job key does.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Sequence
from functools import lru_cache
from hashlib import blake2b
from typing import NamedTuple

from finality.index.database import Database
from finality.index.runs import LATEST, StoredRun
from finality.index.successors import links_of_run

_IS_LINK = "reruns.key < '!'"
_RANGE = "reruns.key >= ? and reruns.key < ?"
_LINKED = f"select jobs.key, at from reruns cross join jobs on id = original where {_RANGE}"
_EARLIER = f"{_LINKED} and at <= ? order by at desc limit ?"
_LATER = f"{_LINKED} and at > ? order by at limit ?"


class LinkedJobs(NamedTuple):
    """The linked jobs that began between two times. A time is None if no linked job lies beyond it."""

    runs: list[StoredRun]
    since_ns: int | None
    until_ns: int | None


def linked_jobs(base: Database, start: StoredRun, reach: int, find: Callable[[str], StoredRun | None]) -> LinkedJobs:
    """Return a job with about `reach` linked jobs on each side of it. `find` returns the job that has a key."""
    found = {start.job: start}
    queue = deque([start])
    asked: set[str] = set()
    steps = Counter[bool]()  # away from the start, by whether they lead to an earlier job
    edges: dict[bool, list[int]] = {True: [], False: []}
    while queue:
        run = queue.popleft()
        keys = []
        for link in sorted({run.job, *links_of_run(run)} - asked):
            asked.add(link)
            keys += [] if " " in link else [link]
            for is_earlier, sql in ((True, _EARLIER), (False, _LATER)):
                rows = base.execute(sql, (*_span(_row_prefix(link)), start.began, reach)).fetchall()
                keys += [key for key, _ in rows]
                edges[is_earlier] += [at for _, at in rows[reach - 1 :]]
        for key in keys:
            if key in found or (other := find(key)) is None:
                continue
            found[key] = other
            is_earlier = other.began < min(run.began, start.began)
            is_further = is_earlier or other.began > max(run.began, start.began)
            steps[is_earlier] += is_further
            if is_further and steps[is_earlier] > reach:
                edges[is_earlier].append(other.began)
            else:
                queue.append(other)
    since_ns = max(edges[True], default=None)
    until_ns = min(edges[False], default=None)
    first_ns = 0 if since_ns is None else since_ns + 1
    last_ns = LATEST if until_ns is None else until_ns - 1
    return LinkedJobs([run for run in found.values() if first_ns <= run.began <= last_ns], since_ns, until_ns)


def add_links(base: Database, job: int, links: Sequence[str]) -> None:
    """Store the links of the job with this ID."""
    rows = [(f"{_row_prefix(link)}{job}", job) for link in links]
    base.executemany("insert into reruns values (?, ?) on conflict do nothing", rows)


def delete_links(base: Database, job: int) -> None:
    """Delete the links of the job with this ID."""
    base.execute(f"delete from reruns where original = ? and {_IS_LINK}", (job,))


def jobs_with_links(base: Database) -> list[str]:
    """Return the keys of all jobs that have a link, oldest first."""
    sql = f"select key from jobs where id in (select original from reruns where {_IS_LINK}) order by at"
    return [key for (key,) in base.execute(sql)]


def named_jobs(base: Database, keys: Sequence[str]) -> list[str]:
    """Return those of the keys that another job's link names. Most sources have no links, and need one query."""
    sql = f"select 1 from reruns where {_RANGE} limit 1"
    scopes = list(set(map(_scope, keys)))
    found = base.execute_each(sql, [_span(scope) for scope in scopes])
    used = {scope for scope, rows in zip(scopes, found, strict=True) if rows.fetchone()}
    keys = [key for key in keys if _scope(key) in used] if used else []
    found = base.execute_each(sql, [_span(_row_prefix(key)) for key in keys])
    return [key for key, rows in zip(keys, found, strict=True) if rows.fetchone()]


def _scope(link: str) -> str:
    """Return what the rows of all links to the jobs of one source, instance and kind start with."""
    return _scope_of_prefix(link.rpartition("/")[0])


@lru_cache(1_024)
def _scope_of_prefix(prefix: str) -> str:
    return " " + blake2b(prefix.encode(errors="replace"), digest_size=8).hexdigest()


def _row_prefix(link: str) -> str:
    return _scope(link) + blake2b(link.encode(errors="replace"), digest_size=12).hexdigest()


def _span(prefix: str) -> tuple[str, str]:
    """Return the bounds of the keys with this prefix, which continue with digits and the letters a to f."""
    return prefix, prefix + "g"

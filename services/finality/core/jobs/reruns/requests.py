"""Tracks each job's action requests, and the rerun that each request started.

The requests are a separate state item, so that the fold can find a finished job by a request ID without decoding the
job.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from finality.core.jobs.job import NO_TIME
from finality.core.jobs.serialize_job import text

MAX_REQUESTS = 32


class Request(msgspec.Struct, gc=False):
    """One action request. `number` counts the job's requests from 1, and `time` is the log time of the request.

    `rerun` and `start` are the job key and earliest start time of the rerun that the request started. `attempt` is the
    attempt number that the rerun has in the original job, or 0 until one of its events has been merged.
    """

    id: str
    number: int
    time: int
    rerun: str = ""
    start: int = NO_TIME
    attempt: int = 0


class Requests:
    """The recent action requests of all jobs, indexed by job (`by_job`, oldest first) and by request ID.

    `touch` is called before a state item changes.
    """

    def __init__(self, touch: Callable[[str], None]) -> None:
        self.by_job: dict[str, list[Request]] = {}
        self._by_id: dict[str, tuple[str, Request]] = {}
        self._touch = touch

    def last(self, key: str) -> Request | None:
        """Return a job's latest action request, or None."""
        return self.by_job[key][-1] if key in self.by_job else None

    def add(self, key: str, ident: str, time: int) -> None:
        """Remember a new request, and forget the oldest one if the job has too many."""
        self._touch("r/" + key)
        rows = self.by_job.setdefault(key, [])
        rows.append(Request(ident, rows[-1].number + 1 if rows else 1, time))
        self._by_id[ident] = (key, rows[-1])
        if len(rows) > MAX_REQUESTS:
            del self._by_id[rows.pop(0).id]

    def find(self, ident: str) -> tuple[str, Request] | None:
        """Return (job key, request) for an action request's ID, or None if it is unknown."""
        return self._by_id.get(ident)

    def reruns(self, key: str) -> tuple[str, ...]:
        """The keys of a job's reruns, in the order of their requests."""
        return tuple([row.rerun for row in self.by_job[key] if row.rerun]) if key in self.by_job else ()

    def drop(self, key: str) -> None:
        """Delete the action requests of a job that is being evicted."""
        if key in self.by_job:
            self._touch("r/" + key)
            for row in self.by_job.pop(key):
                del self._by_id[row.id]

    def row(self, key: str) -> list[Any] | None:
        """Serialise a job's action requests for its state item, or return None if it has none."""
        rows = self.by_job.get(key, ())
        return [[row.id, row.number, str(row.time), row.rerun, text(row.start), row.attempt] for row in rows] or None

    def restore(self, key: str, rows: list[Any]) -> None:
        """Load a job's action requests from the rows that `row` produced."""
        self.by_job[key] = [
            Request(ident, number, int(time), rerun, int(start) if start else NO_TIME, attempt)
            for ident, number, time, rerun, start, attempt in rows
        ]
        self._by_id |= {row.id: (key, row) for row in self.by_job[key]}

"""Keeps the refold's finished jobs as state items in a mapping that the caller provides, which may be on disk."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, MutableMapping
from typing import Any, NamedTuple

from finality.verify.refold.hashing import ItemSum
from finality.verify.refold.job_state import Job

JobRow = tuple[int, str, bytes]  # the index of a job's outcome or 0, its key, and the body of its state item


class Space(NamedTuple):
    """Where a refold keeps what grows with history. By default, that is in memory.

    `new_mapping` returns an empty mapping that keeps the order of insertion. `sort` works like `sorted`.
    """

    new_mapping: Callable[[], MutableMapping[str, bytes]] = dict
    sort: Callable[[Iterable[JobRow]], Iterable[JobRow]] = sorted


IN_MEMORY = Space()


class FinishedJobs:
    """The finished jobs, in the order of their outcomes.

    `stored` has the bodies of their items as of the last digest. A job that has finished or been read since is an
    object until `store` is called. Every change to `stored` is reported to `total`.
    """

    def __init__(self, stored: MutableMapping[str, bytes], total: ItemSum, load: Callable[[bytes], Job]) -> None:
        self.stored = stored
        self._total = total
        self._load = load
        self._used: dict[str, Job] = {}
        self._requests: dict[str, list[list[Any]]] = {}  # the rows of the stored jobs' items `r`

    def __contains__(self, key: str) -> bool:
        return key in self._used or key in self.stored

    def __getitem__(self, key: str) -> Job:
        if key not in self._used:
            self._used[key] = self._read(key)
        return self._used[key]

    def get(self, key: str) -> Job | None:
        """Return a finished job, or None."""
        return self[key] if key in self else None

    def add(self, job: Job) -> None:
        """Add a job that has just finished."""
        self._used[job.key] = job

    def store(self) -> dict[str, bytes]:
        """Store the jobs that are in use. Return the items that this has changed, by their key."""
        changed = {}
        for key, job in self._used.items():
            if job.requests:
                self._requests[key] = job.requests
            item = job.item()
            if self.replace(key, item):
                changed["j/" + key] = item
        self._used = {}
        return changed

    def replace(self, key: str, item: bytes) -> bool:
        """Store a job's item, and return whether it differs from the stored one."""
        before = self.stored_item(key)
        if item != before:
            self._total.change(before, item)
            self.stored[key] = item.partition(b"\0")[2]
        return item != before

    def stored_item(self, key: str) -> bytes | None:
        """Return a job's state item as of the last `store`, or None."""
        body = self.stored.get(key)
        return None if body is None else _item(key, body)

    def oldest_first(self) -> Iterator[Job]:
        """Yield a copy of each stored job."""
        return map(self._read, self.stored)

    def remove(self, key: str) -> list[list[Any]]:
        """Remove a stored job, and return its action requests."""
        self._total.change(self.stored_item(key), None)
        del self.stored[key]
        return self._requests.pop(key, [])

    def requests(self) -> dict[str, list[list[Any]]]:
        """Return the action requests of the jobs that have any."""
        return self._requests | {key: job.requests for key, job in self._used.items() if job.requests}

    def items(self) -> Iterator[bytes]:
        """Yield the current state item of every job."""
        yield from (_item(key, body) for key, body in self.stored.items() if key not in self._used)
        yield from (job.item() for job in self._used.values())

    def _read(self, key: str) -> Job:
        job = self._load(_item(key, self.stored[key]))
        job.requests = self._requests.get(key, [])
        return job


def _item(key: str, body: bytes) -> bytes:
    return b"j/%b\0%b" % (key.encode(), body)

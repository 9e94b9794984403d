"""A fold state that keeps simple open jobs in the accelerator's store, each as the body of its state item.

An open job belongs either to the store or to Python, together with its timers and its bytes at the last digest. It
moves to Python as soon as a Python rule accesses it, and stays there. Finished jobs always belong to Python. The store
has the hashes of Python's keys, so that it never opens a job that already exists.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any

from finality.accelerator import ACCELERATOR
from finality.core.hashing import encode
from finality.core.jobs.accelerated.open_jobs import SharedChildren, SharedJobs
from finality.core.jobs.entries import EmittedEntry
from finality.core.jobs.families.open_children import OpenChildren
from finality.core.jobs.job import Job
from finality.core.jobs.job_state_item import export_job
from finality.core.jobs.sorted_runs import MANY, SortedRuns
from finality.core.jobs.state import State
from finality.core.jobs.timers import DEADLINE, SETTLE
from finality.core.log.genesis import Genesis

__all__ = ["FastState", "state_class"]

_AT_ONCE = 2_048  # items


def state_class(genesis: Genesis) -> type[State]:
    """The fastest state for a site. The accelerator does not implement log time that follows the events."""
    return FastState if ACCELERATOR.module is not None and genesis.parameters.log_time == "ticks" else State


class FastState(State):
    """A `State` that is backed by the accelerator's `Store`, which is in `store`."""

    jobs: SharedJobs

    def __init__(self, genesis: Genesis) -> None:
        super().__init__(genesis)
        self._sum_items = ACCELERATOR.module.sum_items
        self.store = ACCELERATOR.module.Store(EmittedEntry)
        self.jobs = SharedJobs(self.store, self._take, lambda key: self._unpack(key, self.store.body(key)))
        self._indices: list[OpenChildren] = []
        self._settled: list[tuple[int, dict[str, bytes]]] = []  # bodies by key, after the index of the first outcome

    def index_children(self) -> OpenChildren:
        """See `State`."""
        self._indices.append(SharedChildren(self.jobs, self.store))
        return self._indices[-1]

    def _take(self, key: str) -> Job:
        self._release(key)
        job = self.jobs[key] = self._unpack(key, self.store.take(key))
        for kind, timer in ((DEADLINE, job.deadline), (SETTLE, job.settle)):
            if timer > 0:
                self.timers.until(key, kind, timer)
            elif timer < 0:
                self.timers.waiting.add(key)
        for index in self._indices:
            index.note(job)
        return job

    def _release(self, key: str) -> None:
        """From now on, Python accounts for what has changed in a job since the last digest."""
        if (found := self.store.old_item(key, True)) is not None:
            self._old["j/" + key] = found[0]

    def take_limited_jobs(self) -> None:
        """Python counts the jobs of a tenant that has a limit, so it has to hold them."""
        for key in self.store.keys() if self.tenants.limits else ():
            if key.partition("/")[0] in self.tenants.limits:
                self._take(key)

    # -- jobs ---------------------------------------------------------------------------------

    def add(self, job: Job) -> None:
        """See `State`."""
        self.store.add_foreign(job.key)
        super().add(job)

    def revive(self, key: str) -> Job | None:
        """See `State`."""
        job = super().revive(key)
        if job is not None:
            self._release(key)
        return job

    def drop_tombstones(self, gone: Iterable[str]) -> None:
        """See `State`."""
        keys = list(gone)
        for key in keys:
            self._release(key)
            self.store.remove_foreign(key)
        super().drop_tombstones(keys)

    def publish_settled(self, count: int, index: int, ordinal: int, made: list[EmittedEntry]) -> None:
        """Append the outcomes of jobs that the store has concluded. index, ordinal: those of the first one."""
        self._settled.append((index, {}))
        self.store.publish_settled(count, (index, ordinal), made, self._settled[-1][1])

    def bury(self) -> None:
        """See `State`. The store's jobs and Python's keep the order of their outcomes."""
        if not self._settled:
            super().bury()
            return
        own = [(job.final, {job.key: encode(export_job(job))}) for job in self._finals.values()]
        for _, bodies in sorted([*self._settled, *own], key=lambda row: row[0]):
            self.tombstones.put_all(bodies)
        self._settled.clear()
        self._finals.clear()

    def jobs_at_milestone(self, old_before: int) -> Iterable[Job]:
        """See `State`. The store marks its own jobs as silent, and hands over those that may be stale."""
        for key in self.store.pass_milestone(self.log_time, old_before):
            self._take(key)
        return dict.values(self.jobs)

    # -- items and digest ---------------------------------------------------------------------

    def _item(self, key: str) -> bytes | None:
        body = self.store.body(key[2:]) if key[:2] == "j/" else None
        return super()._item(key) if body is None else b"%b\0%b" % (key.encode(), body)

    def _difference(self, added: list[bytes], removed: list[bytes]) -> tuple[int, int]:
        total, count = self.store.digest(self.position, self.changed)
        own = self._sum_items(added, removed)
        return int.from_bytes(total) + int.from_bytes(own), count + len(added) - len(removed)

    def at_digest(self, key: str) -> bytes | None:
        """See `State`."""
        found: tuple[bytes | None] | None = self.store.old_item(key[2:], False) if key[:2] == "j/" else None
        return super().at_digest(key) if found is None else found[0]

    def touched(self) -> Iterable[tuple[str, bytes | None]]:
        """See `State`."""
        return [
            *super().touched(),
            *(("j/" + key, self.store.old_item(key, False)[0]) for key in self.store.touched_keys()),
        ]

    def _load(self, items: Iterable[bytes], is_ordered: bool) -> None:
        super()._load(self._left_to_python(iter(items), is_ordered), is_ordered)
        for key in dict.keys(self.jobs):
            self.store.add_foreign(key)
        for key in self.store.overdue_keys(self.log_time):
            job = self.jobs[key] = self._unpack(key, self.store.take(key))
            self.timers.restore(key, SETTLE, job.settle)
        self.timers.rebuilt()
        self.take_limited_jobs()
        for tenant, limit in list(self.tenants.limits.items()):
            self.tenants.set(tenant, limit, dict.keys(self.jobs))

    def _left_to_python(self, items: Iterator[bytes], is_ordered: bool) -> Iterator[bytes]:
        runs = SortedRuns(list[tuple[int, str, bytes]])
        waiting: list[Any] = []
        while part := list(islice(items, _AT_ONCE)):
            total, finished, others = self.store.load(part)
            self._sum += int.from_bytes(total)
            self._count += len(part) - len(others)
            yield from others
            if is_ordered:
                self.tombstones.put_all({key: body for _, key, body in finished})
            elif len(waiting := waiting + finished) >= MANY:
                runs.add(waiting)
                waiting = []
        runs.add(waiting)
        for _, key, body in runs.drained():
            self.tombstones.put(key, body)

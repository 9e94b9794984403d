"""The open jobs of a state, of which the accelerator holds some."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from finality.core.event import Event
from finality.core.jobs.families.open_children import OpenChildren
from finality.core.jobs.job import Job

__all__ = ["SharedChildren", "SharedJobs"]


class SharedJobs(dict[str, Job]):
    """As a dictionary it holds Python's jobs. Getting another one by its key makes it Python's until it finishes.

    take: does that. copy_of: gives a job that stays with the accelerator.
    """

    def __init__(self, store: Any, take: Callable[[str], Job], copy_of: Callable[[str], Job]) -> None:
        super().__init__()
        self._store, self._take, self._copy_of = store, take, copy_of
        self._count = 0

    def __missing__(self, key: str) -> Job:
        if key not in self._store:
            raise KeyError(key)
        return self._take(key)

    def get(self, key: str, default: Any = None) -> Any:
        """As `dict.get`."""
        return dict.get(self, key) or (self._take(key) if key in self._store else default)

    def __contains__(self, key: object) -> bool:
        return dict.__contains__(self, key) or key in self._store

    def __len__(self) -> int:
        try:
            self._count = len(self._store)
        except RuntimeError:  # The thread for metrics may ask while the store calls back into Python.
            return dict.__len__(self) + self._count
        return dict.__len__(self) + self._count

    def __iter__(self) -> Iterator[str]:
        return iter([*dict.keys(self), *self._store.keys()])

    def keys(self) -> Any:
        """The keys that there are now."""
        return dict.fromkeys(self).keys()

    def values(self) -> Any:
        """All jobs, for reading only."""
        return (dict.get(self, key) or self._copy_of(key) for key in self)

    def items(self) -> Any:
        """All jobs with their keys, for reading only."""
        return ((job.key, job) for job in self.values())


class SharedChildren(OpenChildren):
    """It indexes Python's jobs. The accelerator hands its own over when their parent ends them."""

    def __init__(self, jobs: SharedJobs, store: Any) -> None:
        super().__init__(dict(dict.items(jobs)))
        self._jobs, self._store = jobs, store

    def endings(self, event: Event) -> Iterator[tuple[Job, Event]]:
        """See `OpenChildren`."""
        for key in self._store.unended_children(event.job):
            self._jobs.get(key)
        return super().endings(event)

"""Stores the state of ended runs in compressed pages, because a further event for one is rare.

As objects, they take 1.2 kB each. They would also fragment the heap, and so keep the memory of an import from being
returned to the system.
"""

from __future__ import annotations

from collections import Counter
from itertools import islice
from typing import Generic, TypeVar

import msgspec

from finality.core.jobs.finished_jobs import FinishedJobs

__all__ = ["PackedRuns"]

Facts = TypeVar("Facts")
Shared = TypeVar("Shared", bound=tuple[object, ...])
_Identity = tuple[int, ...]

_PACK_EVERY = 1_024
_encode = msgspec.json.Encoder().encode


class _Row(msgspec.Struct, array_like=True, gc=False):
    identity: _Identity
    facts: msgspec.Raw


_decode_row = msgspec.json.Decoder(_Row).decode


class PackedRuns(Generic[Facts, Shared]):
    """A compressed in-memory store of runs, by job key.

    Each run has its own data (`Facts`), which is serialized, and references to shared objects (`Shared`), which are
    not.
    """

    def __init__(self, facts_type: type[Facts]) -> None:
        self._decode_facts = msgspec.json.Decoder(facts_type).decode
        self._rows = FinishedJobs()
        self._shared: dict[_Identity, Shared] = {}
        self._users: Counter[_Identity] = Counter()
        self._added = 0

    def __len__(self) -> int:
        return len(self._rows)

    def add(self, job: str, facts: Facts, shared: Shared) -> None:
        """Store a run that is not in the store yet."""
        identity = tuple(map(id, shared))
        self._shared.setdefault(identity, shared)
        self._users[identity] += 1
        self._rows.put(job, _encode((identity, facts)))
        self._added += 1
        if self._added % _PACK_EVERY == 0:
            self._rows.pack()

    def pop(self, job: str) -> tuple[Facts, Shared] | None:
        """Remove a run and return its data and shared objects, or None if it is not in the store."""
        if job not in self._rows:
            return None
        row = _decode_row(self._rows.pop(job))
        return self._decode_facts(row.facts), self._release(row.identity)

    def drop_oldest(self, count: int) -> None:
        """Forget the runs that were added first."""
        for job in list(islice(self._rows, count)):
            self._release(_decode_row(self._rows.pop(job)).identity)

    def _release(self, identity: _Identity) -> Shared:
        self._users[identity] -= 1
        if self._users[identity]:
            return self._shared[identity]
        del self._users[identity]
        return self._shared.pop(identity)

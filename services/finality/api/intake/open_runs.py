"""Internal. Remembers the latest `/start` ping of each name in the notes topic, where every API process finds it.

A start is stored before it is answered, and a lookup reads the topic to its end. An ending therefore finds its start,
however soon it follows and whichever process takes it. Start and end are separate notes, so no clocks are compared.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from typing import Any

import msgspec
from litestar.concurrency import sync_to_thread

from finality.core.errors import IntegrityFault, UsageError
from finality.core.notes import Notes
from finality.core.records import Record

__all__ = ["OpenRuns", "Started"]

MAX_NAMES = 1_000  # of one tenant
KEPT_NS = 7 * 86_400 * 10**9
_START, _END = "ping-start", "ping-end"
_PREFIXES = (f"{_START}/".encode(), f"{_END}/".encode())


class Started(msgspec.Struct, frozen=True):
    """A run's ID, and its start in nanoseconds as text."""

    id: str
    start: str


class OpenRuns:
    """read: the records of the notes topic from an offset, or "beginning", to its end. say: stores a note. Both
    may block, and both raise `DependencyError`. Only the server's loop calls the methods."""

    def __init__(
        self, read: Callable[[Any], Iterable[Record]], say: Callable[[str, str, dict[str, Any] | None, int], None]
    ) -> None:
        self._read = read
        self._say = say
        self._notes = Notes()
        self._offset = 0
        self._reading = asyncio.Lock()
        self._read_at = 0  # when the last complete read began

    async def find(self, tenant: str, name: str) -> Started | None:
        """The latest run of this name, if it has not ended."""
        asked_at = time.monotonic_ns()
        async with self._reading:
            if self._read_at <= asked_at:  # Requests that have waited together share one read.
                began = time.monotonic_ns()
                self._offset, records = await sync_to_thread(self._fetch, self._offset)
                for record in records:
                    self._notes.read("", record.key, record.value)
                self._notes.drop_ended(time.time_ns())
                self._read_at = began
        started, ended = (self._one(kind, tenant, name) for kind in (_START, _END))
        return started if started != ended else None

    async def open(self, tenant: str, name: str, run: Started) -> None:
        """Call it after `find`. Raises `UsageError` if the tenant has too many names."""
        if self._one(_START, tenant, name) is None:
            known = self._notes.all(_START, Started, time.time_ns())
            if sum(key.startswith(f"{tenant}/") for key in known) >= MAX_NAMES:
                raise UsageError(f"tenant {tenant} has started over {MAX_NAMES} names in 7 days; add ?rid= to the URLs")
        await self._write(_START, tenant, name, run)

    async def close(self, tenant: str, name: str, run: Started) -> None:
        """Record that a run has ended."""
        await self._write(_END, tenant, name, run)

    def _one(self, kind: str, tenant: str, name: str) -> Started | None:
        return self._notes.one(kind, f"{tenant}/{name}", Started, time.time_ns())

    async def _write(self, kind: str, tenant: str, name: str, run: Started) -> None:
        await sync_to_thread(self._say, kind, f"{tenant}/{name}", msgspec.to_builtins(run), int(run.start) + KEPT_NS)

    def _fetch(self, offset: int) -> tuple[int, list[Record]]:
        records, is_resuming = [], offset > 0
        try:
            for record in self._read(offset or "beginning"):
                offset = record.offset + 1
                if (record.key or b"").startswith(_PREFIXES):
                    records.append(record)
        except IntegrityFault:  # The topic was created again, or no longer has this offset.
            if not is_resuming:
                raise
            return self._fetch(0)
        return offset, records

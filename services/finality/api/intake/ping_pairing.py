"""Stores the latest `/start` ping of each name in the notes topic, where every API process can find it.

The pings of a job that name their host have the name `NAME@HOST` here, so that each host has its own open run.

A start is stored before the response is sent, and a lookup reads the topic to its end. An end ping therefore finds its
start, however soon it follows and whichever process receives it. Start and end are separate records, so no clocks are
compared. While only one process receives pings, it skips most of those reads; see `_SoleWriter`.
"""

from __future__ import annotations

import asyncio
import time
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from typing import Any
from weakref import WeakValueDictionary

import msgspec
from litestar.concurrency import sync_to_thread

from finality.api.intake.own_faults import own_faults
from finality.core.errors import DependencyError, IntegrityFault
from finality.core.note_collections import Collection, CollectionFull, Expiry, Limit, Write, after_days
from finality.core.notes import Notes, note_key
from finality.core.records import Record

_TRUST_NS = 250 * 10**6
_OWN_NS = 30 * 10**9
_FOREIGN_NS = 2 * _OWN_NS  # Another process's record must count as recent for longer than that process assumes.
_NEVER = -(2**62)
_MAX_UNREAD = 10_000
_TIMEOUT_S = 8.0  # A job waits for its ping, so it gets 503 long before the Kafka client gives up.


class Started(msgspec.Struct, frozen=True):
    """A run's ID, and its start in nanoseconds as text."""

    id: str
    start: str


_EXPIRY = Expiry("7 days after the run started", lambda run, _: int(run.start) + 7 * 86_400 * 10**9)
STARTS = Collection(
    "ping-start",
    Started,
    key="TENANT/NAME",
    about="The latest run that a ping started",
    expiry=_EXPIRY,
    limit=Limit(1_000, "names that were started in the last 7 days", "add ?rid= to the URLs", per_tenant=True),
)
_ENDS = Collection("ping-end", Started, key="TENANT/NAME", about="The latest run that a ping ended", expiry=_EXPIRY)


class _ExitCodeUse(msgspec.Struct, frozen=True):
    """Records that a ping name reports exit codes.

    `day` is in days since the Unix epoch, which limits writes to one a day.
    """

    day: int


_EXIT_CODES = Collection(
    "ping-exit-code",
    _ExitCodeUse,
    key="TENANT/NAME",
    about="A name whose last ending carried an exit code",
    expiry=after_days(100),
    limit=Limit(10_000, "names that report exit codes", "use fewer names", True, "Pings beyond it are still accepted."),
)
_RUN_PREFIXES = (note_key(STARTS.kind, ""), note_key(_ENDS.kind, ""))
_PREFIXES = tuple(note_key(collection.kind, "") for collection in (STARTS, _ENDS, _EXIT_CODES))


class OpenRuns:
    """Pairs the end ping of a run with its start ping. Only the server's event loop calls the methods.

    `read` returns the records of the notes topic from an offset, or "beginning", to its end. `put_note` writes a record
    to that topic. Both may block. If either fails, the methods raise `DependencyError`.
    """

    def __init__(self, read: Callable[[Any], Iterable[Record]], put_note: Write) -> None:
        self._read = read
        self._put_note: Write = own_faults()(put_note)
        self._notes = Notes()
        self._offset = 0
        self._reading: asyncio.Task[None] | None = None
        self._opening: WeakValueDictionary[tuple[str, str], asyncio.Lock] = WeakValueDictionary()
        self._read_at = 0  # when the last complete read began
        self._opened: OrderedDict[str, int] = OrderedDict()  # when this process stored each recent run, by its ID
        self._writer = _SoleWriter()
        # This process's writes since the last read, and when each was stored.
        self._unread: dict[bytes, tuple[Started, int]] = {}

    async def find(self, tenant: str, name: str) -> Started | None:
        """The latest run of this name, if it has not ended. It waits for starts that this process is still storing."""
        if (opening := self._opening.get((tenant, name))) is not None:
            async with opening:
                pass
        return await self._latest(tenant, name)

    async def _latest(self, tenant: str, name: str) -> Started | None:
        if not self._writer.may_trust(self._read_at, time.monotonic_ns()):
            await self._catch_up()
        started = self._get(STARTS, f"{tenant}/{name}")
        return started if started != self._get(_ENDS, f"{tenant}/{name}") else None

    def _get(self, runs: Collection[Started], ident: str) -> Started | None:
        own = self._unread.get(note_key(runs.kind, ident))
        return own[0] if own else runs.get(self._notes, ident, time.time_ns())

    async def had_exit_code(self, tenant: str, name: str) -> bool:
        """Whether the last end ping of this name carried an exit code."""
        await self._catch_up()
        return _EXIT_CODES.get(self._notes, f"{tenant}/{name}", time.time_ns()) is not None

    async def note_ending(self, tenant: str, name: str, has_exit_code: bool) -> None:
        """Record whether an end ping carried an exit code. Most calls neither read nor write the notes topic."""
        await self._catch_up(max_age_ns=10**9)
        ident = f"{tenant}/{name}"
        now = time.time_ns()
        use = _ExitCodeUse(now // (86_400 * 10**9)) if has_exit_code else None
        if use != _EXIT_CODES.get(self._notes, ident, now):
            with suppress(CollectionFull):
                if use is None:
                    await _in_time(sync_to_thread(_EXIT_CODES.delete, self._notes, ident, now, via=self._put_note))
                else:
                    await _in_time(sync_to_thread(_EXIT_CODES.put, self._notes, ident, use, now, via=self._put_note))
                self._read_at = 0

    async def _catch_up(self, max_age_ns: int = 0) -> None:
        """Wait for a read that began at most `max_age_ns` ago. Waiting requests share each read, and its failure."""
        asked_at = time.monotonic_ns() - max_age_ns
        for _ in range(2):  # The read that is under way may have begun too early, but the next one has not.
            if self._read_at > asked_at:
                return
            is_new = self._reading is None or self._reading.done()
            if self._reading is None or is_new:
                self._reading = asyncio.create_task(self._read_new())
                self._reading.add_done_callback(_ignore_error)
            reading = self._reading
            await _in_time(asyncio.wait([reading]))  # `shield` would log a traceback for an error after the timeout.
            reading.result()
            if is_new:
                return

    async def _read_new(self) -> None:
        began = time.monotonic_ns()
        with own_faults():
            self._offset, records = await sync_to_thread(self._fetch, self._offset)
        for record in records:
            self._notes.read("", record.key, record.value)
            if (record.key or b"").startswith(_RUN_PREFIXES):
                self._writer.read(record, time.monotonic_ns())
        self._unread = {key: own for key, own in self._unread.items() if own[1] >= began}
        self._notes.drop_ended(time.time_ns())
        self._read_at = began

    async def open(self, tenant: str, name: str, run: Started, retry_ns: int) -> Started:
        """Record a start and return its run, which is the open one if that began at most `retry_ns` earlier.

        After a stall, the retries of a start are read together, however far apart they arrived. A run that was only
        just stored therefore counts as recent too. Raises `UsageError` if the tenant has too many names.
        """
        async with self._opening.setdefault((tenant, name), asyncio.Lock()):
            latest = await self._latest(tenant, name)
            while self._opened and time.monotonic_ns() - next(iter(self._opened.values())) > retry_ns:
                self._opened.popitem(last=False)
            if latest is not None and (latest.id in self._opened or int(run.start) - int(latest.start) <= retry_ns):
                return latest
            await self._write(STARTS, tenant, name, run)
            self._opened[run.id] = time.monotonic_ns()
            return run

    async def close(self, tenant: str, name: str, run: Started) -> None:
        """Record that a run has ended."""
        await self._write(_ENDS, tenant, name, run)

    async def _write(self, runs: Collection[Started], tenant: str, name: str, run: Started) -> None:
        ident = f"{tenant}/{name}"
        key = note_key(runs.kind, ident)
        began = time.monotonic_ns()
        self._writer.begin_write(key, run.id, began)
        await _in_time(sync_to_thread(runs.put, self._notes, ident, run, time.time_ns(), via=self._put_note))
        self._unread[key] = (run, time.monotonic_ns())
        if not self._writer.is_announced(time.monotonic_ns()):
            await self._catch_up()
            if self._writer.has_peer(time.monotonic_ns()):
                await asyncio.sleep(_TRUST_NS / 1e9)
        self._writer.end_write(began)

    def _fetch(self, offset: int) -> tuple[int, list[Record]]:
        records = []
        is_resuming = offset > 0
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


async def _in_time(request: Awaitable[object]) -> None:
    """Wait for a read or write of the notes topic. Raises `DependencyError` if it takes too long."""
    try:
        await asyncio.wait_for(request, _TIMEOUT_S)
    except TimeoutError:
        with own_faults():
            raise DependencyError(f"Kafka has given no answer for {_TIMEOUT_S:g} s") from None


def _ignore_error(task: asyncio.Task[None]) -> None:
    """Keep asyncio from logging the error of a read for which no request waits any more. It has been logged already."""
    if not task.cancelled():
        task.exception()


class _SoleWriter:
    """Tracks whether this API process is the only one that writes start and end pings to the notes topic.

    The only evidence is the ping records in the notes topic. A process trusts its last read for `_TRUST_NS` if that
    read showed a recent record of its own and none from another process. A process that has not written recently reads
    the topic after its first write. If another process may still trust an older read, it waits `_TRUST_NS` before it
    responds. The topic orders the records of both processes, so at least one of them sees the other's (ADR 74). Times
    are monotonic ns.
    """

    def __init__(self) -> None:
        self._unread: dict[bytes, dict[bytes, int]] = {}  # when each own write began, by its key and its run's ID
        self._own_at = _NEVER
        self._foreign_at = _NEVER
        self._announced_at = _NEVER

    def begin_write(self, key: bytes, run_id: str, now: int) -> None:
        """Register a ping record that this process is about to write.

        If the registration is evicted, the record counts as another process's, which is safe.
        """
        if len(self._unread) >= _MAX_UNREAD:
            self._unread.clear()
        self._unread[key] = {**dict(list(self._unread.get(key, {}).items())[-100:]), run_id.encode(): now}

    def read(self, record: Record, now: int) -> None:
        """Classify a ping record from the notes topic as this process's or another's, and record the time."""
        if record.key is None or record.value is None:
            return
        writes = self._unread.get(record.key, {})
        run_id = next((ident for ident in writes if ident in record.value), None)
        if run_id is None:
            self._foreign_at = now
            return
        self._own_at = max(self._own_at, writes.pop(run_id))
        if not writes:
            del self._unread[record.key]

    def may_trust(self, read_at: int, now: int) -> bool:
        """Whether the cached read that started at `read_at` still includes every ping that another process has
        acknowledged.
        """
        return now - read_at < _TRUST_NS and now - self._own_at < _OWN_NS and not self.has_peer(now)

    def has_peer(self, now: int) -> bool:
        """Whether another process has written recently."""
        return now - self._foreign_at < _FOREIGN_NS

    def is_announced(self, now: int) -> bool:
        """Whether every other process has already seen that this one also writes."""
        return now - self._announced_at < _OWN_NS

    def end_write(self, began: int) -> None:
        """Record that the write started at `began` is stored, and that no other process still trusts an
        earlier read.
        """
        self._announced_at = max(self._announced_at, began)

"""Decides when an API process may pair pings from memory, because no other process receives pings.

The only evidence is the ping records in the notes topic. A process trusts its last read for `TRUST_NS` if that read
showed a recent record of its own and none from another process. A process that has not written recently reads the topic
after its first write. If another process may still trust an older read, it waits `TRUST_NS` before it responds. The
topic orders the records of both processes, so at least one of them sees the other's (ADR 74). Times are monotonic ns.
"""

from __future__ import annotations

from finality.core.records import Record

__all__ = ["TRUST_NS", "SoleWriter"]

TRUST_NS = 250 * 10**6
_OWN_NS = 30 * 10**9
_FOREIGN_NS = 2 * _OWN_NS  # Another process's record must count as recent for longer than that process assumes.
_NEVER = -(2**62)
_MAX_UNREAD = 10_000


class SoleWriter:
    """Tracks whether this API process is the only one that writes start and end pings to the notes topic."""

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
        return now - read_at < TRUST_NS and now - self._own_at < _OWN_NS and not self.has_peer(now)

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

"""Decides when an API process may pair pings from memory, because no other process takes any.

The notes of the pings are the only signal. A process trusts its last read for `TRUST_NS` if that read showed a recent
note of its own and no recent note of another process. A process that has been silent reads the topic after its first
write, and if another process may be trusting an older read, it waits that long before it answers. The topic orders the
two processes' notes, so at least one of them sees the other's (ADR 74). Times are monotonic ns.
"""

from __future__ import annotations

from finality.core.records import Record

__all__ = ["TRUST_NS", "SoleWriter"]

TRUST_NS = 250 * 10**6
_OWN_NS = 30 * 10**9
_FOREIGN_NS = 2 * _OWN_NS  # Another process's note must count here for longer than it does there.
_NEVER = -(2**62)
_MAX_UNREAD = 10_000


class SoleWriter:
    """What one process knows about who writes the starts and endings of pings."""

    def __init__(self) -> None:
        self._unread: dict[bytes, dict[bytes, int]] = {}  # when each own write began, by its key and its run's ID
        self._own_at = _NEVER
        self._foreign_at = _NEVER
        self._announced_at = _NEVER

    def begin_write(self, key: bytes, run_id: str, now: int) -> None:
        """Call this before a note is written. A forgotten write counts as another process's, which is safe."""
        if len(self._unread) >= _MAX_UNREAD:
            self._unread.clear()
        self._unread[key] = {**dict(list(self._unread.get(key, {}).items())[-100:]), run_id.encode(): now}

    def read(self, record: Record, now: int) -> None:
        """Take a start or an ending from the topic."""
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
        """Whether the read that began at this time still shows every ping that another process has answered."""
        return now - read_at < TRUST_NS and now - self._own_at < _OWN_NS and not self.has_peer(now)

    def has_peer(self, now: int) -> bool:
        """Whether another process has written recently."""
        return now - self._foreign_at < _FOREIGN_NS

    def is_announced(self, now: int) -> bool:
        """Whether every other process has already seen that this one also writes."""
        return now - self._announced_at < _OWN_NS

    def end_write(self, began: int) -> None:
        """The write that began at this time is stored, and no other process trusts a read from before it."""
        self._announced_at = max(self._announced_at, began)

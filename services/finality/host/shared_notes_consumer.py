"""Shares one consumer of the notes topics (compacted topics of shared state) among all components of a process.

Each component gets a view with its own copy of the notes, because components read and change notes on their own threads
without locking. A view exchanges changes with the shared consumer whenever its owner calls `follow` or `settle`, which
is also when an unshared consumer would read and write.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import Any
from weakref import WeakSet

from finality.core.errors import DependencyError
from finality.core.note_collections import Collection
from finality.core.note_table import Entry
from finality.core.notes import Followed, Notes

_PLACE = "host"
_BUSY_S = 0.1  # The longest that `follow` waits for another component that is waiting for Kafka.


class _Journal(Notes):
    """A store of shared state records (notes) that also tracks which keys have changed."""

    def __init__(self) -> None:
        super().__init__()
        self._fresh: dict[bytes, Entry] = {}
        self.dropped: tuple[int, list[bytes]] | None = None  # When expired notes were dropped, and their keys.

    def drop_ended(self, now: int, home: str | None = None) -> list[bytes]:
        """Remove expired records from memory, and remember their keys so that the other copies can drop them too."""
        keys = super().drop_ended(now, home)
        self.dropped = None if home is None else (now, [*(self.dropped[1] if self.dropped else ()), *keys])
        return keys

    def take(self) -> dict[bytes, Entry]:
        """The latest entry of each key that changed since the last call."""
        fresh, self._fresh = self._fresh, {}
        return fresh

    def _store(self, key: bytes, entry: Entry) -> None:
        super()._store(key, entry)
        self._fresh[key] = entry


class NotesHub:
    """The process's single consumer of the notes topics, which distributes changes to each component's view.

    `follow` creates the consumer, which must store the records in the `Notes` object that it is given.
    """

    def __init__(self, follow: Callable[[Notes], Followed]) -> None:
        self._journal = _Journal()
        self.followed = follow(self._journal)
        self.lock = threading.Lock()
        self._latest: dict[bytes, Entry] = {}
        self.dropped_at = 0  # When the consumer last dropped expired notes. Each view then does the same.
        self._views: WeakSet[NotesView] = WeakSet()

    def view(self, closed: Callable[[], None] = lambda: None, kinds: Sequence[Collection[Any]] = ()) -> NotesView:
        """Create a component's own copy of the shared state (notes), limited to `kinds` if given.

        The view calls `closed` when its owner closes it.
        """
        view = NotesView(self, closed, kinds)
        with self.lock:
            self.distribute()
            known = dict(self._latest)
            self._views.add(view)
        view.receive(known)
        return view

    def distribute(self) -> None:
        """Queue the changed records of the notes topic for every component's view. The caller holds the lock."""
        if self._journal.dropped is not None:
            (self.dropped_at, keys), self._journal.dropped = self._journal.dropped, None
            for key in keys:
                self._latest.pop(key, None)
        if fresh := self._journal.take():
            self._latest |= fresh
            for view in self._views:
                view.inbox.update(fresh)

    def remove(self, view: NotesView) -> None:
        """Stop sending changes to a component's view. The caller holds the lock."""
        self._views.discard(view)

    def close(self) -> None:
        """Release the connections."""
        with self.lock:
            self.followed.close()


class NotesView:
    """One component's copy of the shared state (notes), kept in sync through the process's single consumer.

    Only one thread at a time may use it.
    """

    def __init__(self, hub: NotesHub, closed: Callable[[], None], kinds: Sequence[Collection[Any]] = ()) -> None:
        self._prefixes = tuple(kind.prefix for kind in kinds) or (b"",)
        self._hub = hub
        self._closed: Callable[[], None] | None = closed
        self._journal = _Journal()
        self._dropped_at = 0
        self.notes: Notes = self._journal
        self.inbox: dict[bytes, Entry] = {}  # Guarded by the hub's lock.

    @property
    def trouble(self) -> str:
        """The shared consumer's current write error, or ""."""
        return self._hub.followed.trouble

    @property
    def position(self) -> int:
        """The offset of the next record that the shared consumer reads from the local notes topic."""
        return self._hub.followed.position

    def follow(self) -> None:
        """Send this view's changes to the shared consumer, and apply the changes that have arrived."""
        self._exchange(self._hub.followed.follow, _BUSY_S)

    def settle(self, timeout_s: float) -> None:
        """Block until Kafka has stored this view's changes. Raises `DependencyError`."""
        if not self._exchange(lambda: self._hub.followed.settle(timeout_s), timeout_s):
            raise DependencyError("the notes topic is not accepting records; try again")

    def close(self) -> None:
        """Pass on the remaining changes, and detach from the shared consumer."""
        closed, self._closed = self._closed, None
        if closed is not None:
            self.follow()
            with self._hub.lock:
                self._hub.remove(self)
            closed()

    def _exchange(self, work: Callable[[], None], timeout_s: float) -> bool:
        """Pass on this view's changes, run `work`, and receive the other views' changes.

        Returns False on a lock timeout.
        """
        hub = self._hub
        if not hub.lock.acquire(timeout=timeout_s):
            return False
        try:
            for key, entry in self._journal.take().items():
                hub.followed.notes.read(_PLACE, key, entry.value, entry)
            work()
            hub.distribute()
            inbox, self.inbox = self.inbox, {}
        finally:
            hub.lock.release()
        self.receive(inbox)
        if self._dropped_at != hub.dropped_at:
            self._dropped_at = hub.dropped_at
            self._journal.drop_ended(self._dropped_at)
        return True

    def receive(self, notes: dict[bytes, Entry]) -> None:
        """Apply records from the shared consumer to this view, without queueing them to be written again."""
        for key, entry in notes.items():
            if key.startswith(self._prefixes):
                self._journal.read(_PLACE, key, entry.value, entry)
        self._journal.take()

"""Holds notes: replicated key-value state that a site keeps outside its log, such as tokens, silences and alert state.

A note has a key of the form `KIND/ID`, and the last write wins. Each site stores the notes in a compacted topic, and no
site is the primary: every record carries its write time, and the latest one wins wherever it was written or copied. A
reader of several sites' topics therefore reaches the same state in any order, knows which records each topic is
missing, and writes them there. After a failover, the surviving site has every note that was written while two sites
were readable.

Deleting a note writes a deletion marker, which older copies at other sites cannot override. The marker expires after
400 days, and other notes may have their own expiry. An expired note is replaced by a Kafka tombstone, which compaction
removes. If a site was unavailable for more than 400 days, recreate its topic so that it does not restore deleted notes.

Notes of unknown kinds are replicated like all others. A document with another version than the requested one is
ignored. Features read and write notes through the collections that they declare; see `note_collections.py`.
"""

from __future__ import annotations

from typing import Annotated, Any, Protocol, TypeVar

import msgspec

from finality.core.hashing import encode
from finality.core.note_table import Entry, NoteTable, tenant_of

FORGOTTEN_NS = 400 * 86_400 * 10**9
_Nanoseconds = Annotated[str, msgspec.Meta(pattern=r"^[0-9]{1,19}$")]
_DROPPED_NS = 86_400 * 10**9  # how long an expired note stays in memory
_SAID = ""  # the `place` of notes that this process wrote
_T = TypeVar("_T")


class Note(msgspec.Struct, frozen=True):
    """The value of a record in the notes topic, the compacted topic of shared state.

    `at` is the write time and `ends` the expiry, both in ns UTC (0 means never). `v` is the document's version, and
    `says` is the document, or None if it was deleted.
    """

    at: _Nanoseconds
    says: dict[str, Any] | None
    ends: _Nanoseconds = "0"
    v: int = 1


_decoder = msgspec.json.Decoder(Note)


def note_key(kind: str, ident: str) -> bytes:
    """Return the Kafka key, `KIND/ID`, of a document in the notes topic."""
    return f"{kind}/{ident}".encode()


class Notes:
    """The in-memory copy of the shared key-value state, merged from the notes topics of several sites.

    A `place` argument identifies one site's topic. `changes` increases with each write.
    """

    def __init__(self) -> None:
        self.changes = 0
        self._tables: dict[bytes, NoteTable] = {}
        self._last: dict[str, dict[bytes, bytes | None]] = {}
        # the keys that each place may be missing, oldest change first
        self._unchecked: dict[str, dict[bytes, None]] = {}
        self._checked_at: dict[str, int] = {}

    def table(self, kind: str) -> NoteTable:
        """Return the table of the notes of one kind, creating it if needed. Any thread may call this."""
        return self._table(kind.encode())

    def read(self, place: str, key: bytes | None, value: bytes | None, parsed: Entry | None = None) -> None:
        """Merge the next record of a site's topic. `parsed` is its entry in other notes, which saves parsing it.

        An invalid record counts as if the topic had no note under that key.
        """
        if key is None:
            return
        if value is None:
            self.lost(place, key)
            return
        self._last.setdefault(place, {})[key] = value
        self._recheck(place, key)
        known = self._entry(key)
        if known is not None and known.value == value:
            self._last[place][key] = known.value  # All places share one copy.
            return
        entry = _parse(key, value) if parsed is None else msgspec.structs.replace(parsed, decoded=None)
        if entry is not None and (known is None or (entry.at, value) > (known.at, known.value)):
            self._store(key, entry)

    def values(self) -> dict[bytes, bytes]:
        """The latest value of every key, from which `read` can build a copy. Any thread may call this."""
        tables = self._tables.copy().values()
        return {key: entry.value for table in tables for key, entry in table.entries.copy().items()}

    def changes_of(self, kind: str) -> int:
        """Return a counter that increases with each write to a document of this kind."""
        return self.table(kind).changes

    def lost(self, place: str, key: bytes) -> None:
        """Record that the topic may not contain the latest record of this key, so that it is written again."""
        self._last.get(place, {}).pop(key, None)
        self._recheck(place, key)

    def lacking(self, place: str, now: int) -> dict[bytes, bytes | None]:
        """Return the records that would bring a site's topic up to date. None is a tombstone for an expired note.

        After the first call for a topic, it compares only the keys that were missing, have changed or have expired.
        """
        keys = self._unchecked.get(place, {})
        since = self._checked_at.get(place)
        for table in self._tables.copy().values():
            keys.update(dict.fromkeys(table.entries if since is None else table.expiring(*sorted((since, now)))))
        there = self._last.get(place, {})
        found = {}
        for key in keys:
            if (entry := self._entry(key)) is not None:
                wanted = None if entry.has_ended(now) else entry.value
                if there.get(key) != wanted:
                    found[key] = wanted
        self._unchecked[place] = dict.fromkeys(found)
        self._checked_at[place] = now
        return found

    def drop_ended(self, now: int, home: str | None = None) -> list[bytes]:
        """Free the memory of notes that expired over a day ago, and return their keys.

        `home` is the topic that the caller keeps up to date. A note stays in memory until its tombstone is written
        there.
        """
        there = self._last.get(home, {}) if home is not None else {}
        tables = self._tables.copy().values()
        ended = [key for table in tables for key in table.expiring(0, now - _DROPPED_NS) if key not in there]
        for key in ended:
            self._table(key).remove(key)
            for records in self._last.values():
                records.pop(key, None)
            for keys in self._unchecked.values():
                keys.pop(key, None)
        return ended

    def put_note(self, key: bytes, says: dict[str, Any] | None, now: int, ends: int = 0, version: int = 1) -> None:
        """Write a document of shared state in memory, overriding all earlier values. A `says` of None deletes it.

        The write is then pending for every site's notes topic. For a deletion, `ends` shortens the life of its marker.
        """
        known = self._entry(key)
        at = max(now, known.at + 1 if known else 0)  # another machine's clock may be ahead
        note = Note(str(at), says, str(at + FORGOTTEN_NS if says is None and not ends else ends), version)
        self.read(_SAID, key, bytes(memoryview(encode(note))))  # The copy drops the encoder's spare capacity.

    def count(self, kind: str, now: int) -> int:
        """Count the documents of a kind that are neither deleted nor expired. Any thread may call this."""
        return self.table(kind).count(now)

    def all(self, kind: str, form: type[_T], now: int, version: int = 1) -> dict[str, _T]:
        """Return the current documents of a kind by ID, except those with another version or type."""
        current = (entry for entry in self.table(kind).entries.copy().values() if not entry.has_ended(now))
        found = ((entry.ident, entry.decode(form, version)) for entry in current)
        return {ident: document for ident, document in found if ident is not None and document is not None}

    def _store(self, key: bytes, entry: Entry) -> None:
        self._table(key).store(key, entry)
        self.changes += 1
        for keys in self._unchecked.values():
            keys[key] = None

    def _table(self, key: bytes) -> NoteTable:
        kind = key.partition(b"/")[0]
        return self._tables.get(kind) or self._tables.setdefault(kind, NoteTable())

    def _entry(self, key: bytes) -> Entry | None:
        table = self._tables.get(key.partition(b"/")[0])
        return None if table is None else table.entries.get(key)

    def _recheck(self, place: str, key: bytes) -> None:
        if place in self._unchecked:
            self._unchecked[place][key] = None


def _parse(key: bytes, value: bytes) -> Entry | None:
    try:
        note = _decoder.decode(value)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return None
    ident = _ident_of(key)
    tenant = None if note.says is None else tenant_of(ident or "", note.says)
    return Entry(ident, int(note.at), int(note.ends), note.v, value, tenant)


def _ident_of(key: bytes) -> str | None:
    _, slash, ident = key.partition(b"/")
    try:
        return ident.decode() if slash else None
    except UnicodeDecodeError:
        return None


class Followed(Protocol):
    """An in-memory copy of the shared key-value state that is kept in sync with the notes topic.

    See `FollowedNotes`.
    """

    notes: Notes

    @property
    def trouble(self) -> str:
        """The reason why the notes topic cannot be written at present, or ""."""

    @property
    def position(self) -> int:
        """The offset up to which this site's topic has been read. The next `follow` applies those records."""

    def follow(self) -> None:
        """Apply the records that have arrived. Never blocks."""

    def settle(self, timeout_s: float) -> None:
        """Block until this process's writes are stored. Raises `DependencyError`."""

    def close(self) -> None:
        """Close the connections."""

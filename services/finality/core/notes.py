"""Notes: what a site must remember beside its log, such as access tokens, silences and the state of alerts.

A note has a key, `KIND/ID`, and its latest word counts. They lie in a compacted topic at each site, and no site leads:
every record carries the time at which it was said, and the latest one wins wherever it was written, or copied to. So
whoever reads several sites' topics, in any order, comes to the same notes, and knows what each topic lacks; it writes
that there. After a takeover the surviving site has all that was said while any two of them could be read.

What is taken back leaves a note that says nothing, which other sites' older copies cannot overrule. It ends after 400
days, as others may end on a day of their own; what has ended is replaced by an empty record, and compaction removes it.
A site that was away for longer than that must not bring its old notes back: make its topic anew.

Kinds that nobody here knows are copied like all others. A version of a document that is not asked for is left alone.
Features read and write notes through the collections that they declare; see `note_collections.py`.
"""

from __future__ import annotations

from typing import Annotated, Any, Protocol, TypeVar

import msgspec

from finality.core.hashing import encode
from finality.core.note_table import Entry, NoteTable, tenant_of

__all__ = ["FORGOTTEN_NS", "Followed", "Note", "Notes", "note_key"]

FORGOTTEN_NS = 400 * 86_400 * 10**9
_Nanoseconds = Annotated[str, msgspec.Meta(pattern=r"^[0-9]{1,19}$")]
_DROPPED_NS = 86_400 * 10**9  # after its end, a note leaves memory
_SAID = ""  # the place of what was said here
_T = TypeVar("_T")


class Note(msgspec.Struct, frozen=True):
    """The value of a record. at: when it was said, ns UTC; ends: from when on it says nothing, 0 = never. v: version of
    the document. says: the document of its kind; None: it was taken back."""

    at: _Nanoseconds
    says: dict[str, Any] | None
    ends: _Nanoseconds = "0"
    v: int = 1

    def has_ended(self, now: int) -> bool:
        """Nobody needs it any more."""
        return 0 < int(self.ends) <= now


_decoder = msgspec.json.Decoder(Note)


def note_key(kind: str, ident: str) -> bytes:
    """A record's key."""
    return f"{kind}/{ident}".encode()


class Notes:
    """All notes, from the records of several places (a place is one site's topic). changes: grows with each word."""

    def __init__(self) -> None:
        self.changes = 0
        self._tables: dict[bytes, NoteTable] = {}
        self._last: dict[str, dict[bytes, bytes | None]] = {}
        self._unchecked: dict[str, dict[bytes, None]] = {}  # the keys that each place may lack, oldest change first
        self._checked_at: dict[str, int] = {}

    def table(self, kind: str) -> NoteTable:
        """The notes of one kind. Any thread may call this."""
        return self._table(kind.encode())

    def read(self, place: str, key: bytes | None, value: bytes | None) -> None:
        """The next record of a place. What is no note counts as if the place had none under that key."""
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
        try:
            note = _decoder.decode(value)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            return
        if known is None or (int(note.at), value) > (known.at, known.value):
            ident = _ident_of(key)
            tenant = None if note.says is None else tenant_of(ident or "", note.says)
            entry = Entry(ident, int(note.at), int(note.ends), note.v, value, tenant)
            self._table(key).store(key, entry)
            self.changes += 1
            for keys in self._unchecked.values():
                keys[key] = None

    def values(self) -> dict[bytes, bytes]:
        """The latest value of every key, from which `read` can build a copy. Any thread may call this."""
        tables = self._tables.copy().values()
        return {key: entry.value for table in tables for key, entry in table.entries.copy().items()}

    def changes_of(self, kind: str) -> int:
        """Grows with each word on a note of this kind."""
        return self.table(kind).changes

    def lost(self, place: str, key: bytes) -> None:
        """Nobody knows whether the last record of this key has reached the place."""
        self._last.get(place, {}).pop(key, None)
        self._recheck(place, key)

    def lacking(self, place: str, now: int) -> dict[bytes, bytes | None]:
        """The records that would bring a place up to date; None: an empty one, for what has ended.

        After the first call for a place, it compares only the keys that were lacking, have changed or have expired.
        """
        keys, since = self._unchecked.get(place, {}), self._checked_at.get(place)
        for table in self._tables.copy().values():
            keys.update(dict.fromkeys(table.entries if since is None else table.expiring(*sorted((since, now)))))
        there, found = self._last.get(place, {}), {}
        for key in keys:
            if (entry := self._entry(key)) is not None:
                wanted = None if entry.has_ended(now) else entry.value
                if there.get(key) != wanted:
                    found[key] = wanted
        self._unchecked[place], self._checked_at[place] = dict.fromkeys(found), now
        return found

    def drop_ended(self, now: int, home: str | None = None) -> list[bytes]:
        """Free the memory of notes that ended over a day ago, and return their keys.

        home: the place that the caller keeps up to date. A note stays until its empty record has been written there.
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

    def say(self, key: bytes, says: dict[str, Any] | None, now: int, ends: int = 0, version: int = 1) -> None:
        """Overrule all that was said under this key; from now on every place lacks it. None takes the note back."""
        known = self._entry(key)
        at = max(now, known.at + 1 if known else 0)  # another machine's clock may be ahead
        note = Note(str(at), says, str(at + FORGOTTEN_NS if says is None else ends), version)
        self.read(_SAID, key, bytes(memoryview(encode(note))))  # The copy drops the encoder's spare capacity.

    def one(self, kind: str, ident: str, form: type[_T], now: int) -> _T | None:
        """What the note of a kind with this id says now; see `all`."""
        entry = self._entry(note_key(kind, ident))
        return None if entry is None or entry.has_ended(now) else entry.decode(form)

    def count(self, kind: str, now: int) -> int:
        """How many notes of a kind say something now. Any thread may call this."""
        return self.table(kind).count(now)

    def all(self, kind: str, form: type[_T], now: int, version: int = 1) -> dict[str, _T]:
        """What the notes of a kind say now, by id. Those that are not of this version and form are left out."""
        current = (entry for entry in self.table(kind).entries.copy().values() if not entry.has_ended(now))
        found = ((entry.ident, entry.decode(form, version)) for entry in current)
        return {ident: document for ident, document in found if ident is not None and document is not None}

    def _table(self, key: bytes) -> NoteTable:
        kind = key.partition(b"/")[0]
        return self._tables.get(kind) or self._tables.setdefault(kind, NoteTable())

    def _entry(self, key: bytes) -> Entry | None:
        table = self._tables.get(key.partition(b"/")[0])
        return None if table is None else table.entries.get(key)

    def _recheck(self, place: str, key: bytes) -> None:
        if place in self._unchecked:
            self._unchecked[place][key] = None


def _ident_of(key: bytes) -> str | None:
    _, slash, ident = key.partition(b"/")
    try:
        return ident.decode() if slash else None
    except UnicodeDecodeError:
        return None


class Followed(Protocol):
    """Notes that somebody keeps up to date, see `FollowedNotes`."""

    notes: Notes

    @property
    def trouble(self) -> str:
        """Why nothing can be written at present, ""."""

    @property
    def position(self) -> int:
        """The offset before which the own site's topic has been read. The next `follow` delivers those records."""

    def follow(self) -> None:
        """Take in what has come. Never waits."""

    def settle(self, timeout_s: float) -> None:
        """Return when what was said here is kept. Raises `DependencyError`."""

    def close(self) -> None:
        """Free the connections."""

"""Notes: what a site must remember beside its log, such as access tokens, silences and the state of alerts.

A note has a key, `KIND/ID`, and its latest word counts. They lie in a compacted topic at each site, and no site leads:
every record carries the time at which it was said, and the latest one wins wherever it was written, or copied to. So
whoever reads several sites' topics, in any order, comes to the same notes, and knows what each topic lacks; it writes
that there. After a takeover the surviving site has all that was said while any two of them could be read.

What is taken back leaves a note that says nothing, which other sites' older copies cannot overrule. It ends after 400
days, as others may end on a day of their own; what has ended is replaced by an empty record, and compaction removes it.
A site that was away for longer than that must not bring its old notes back: make its topic anew.

Kinds that nobody here knows are copied like all others. A version of a document that is not asked for is left alone.
"""

from __future__ import annotations

from collections import Counter
from typing import Annotated, Any, NamedTuple, Protocol, TypeVar

import msgspec

from finality.core.hashing import encode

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


class _Word(NamedTuple):
    """The latest word on a key; the greatest one wins."""

    at: int
    value: bytes
    note: Note


_decoder = msgspec.json.Decoder(Note)


def note_key(kind: str, ident: str) -> bytes:
    """A record's key."""
    return f"{kind}/{ident}".encode()


class Notes:
    """All notes, from the records of several places (a place is one site's topic). changes: grows with each word."""

    def __init__(self) -> None:
        self.changes = 0
        self._changes: Counter[bytes] = Counter()
        self._words: dict[bytes, _Word] = {}
        self._last: dict[str, dict[bytes, bytes | None]] = {}

    def read(self, place: str, key: bytes | None, value: bytes | None) -> None:
        """The next record of a place. What is no note counts as if the place had none under that key."""
        if key is None:
            return
        if value is None:
            self._last.get(place, {}).pop(key, None)
            return
        self._last.setdefault(place, {})[key] = value
        try:
            note = _decoder.decode(value or b"")
        except msgspec.DecodeError:
            return
        word = _Word(int(note.at), value or b"", note)
        known = self._words.get(key)
        if known is None or word[:2] > known[:2]:
            self._words[key] = word
            self.changes += 1
            self._changes[key.partition(b"/")[0]] += 1

    def changes_of(self, kind: str) -> int:
        """Grows with each word on a note of this kind."""
        return self._changes[kind.encode()]

    def lost(self, place: str, key: bytes) -> None:
        """Nobody knows whether the last record of this key has reached the place."""
        self._last.get(place, {}).pop(key, None)

    def lacking(self, place: str, now: int) -> dict[bytes, bytes | None]:
        """The records that would bring a place up to date; None: an empty one, for what has ended."""
        there = self._last.get(place, {})
        wanted = ((key, None if word.note.has_ended(now) else word.value) for key, word in self._words.items())
        return {key: value for key, value in wanted if there.get(key) != value}

    def drop_ended(self, now: int, home: str | None = None) -> list[bytes]:
        """Free the memory of notes that ended over a day ago, and return their keys.

        home: the place that the caller keeps up to date. A note stays until its empty record has been written there.
        """
        there = self._last.get(home, {}) if home is not None else {}
        ended = [
            key for key, word in self._words.items() if word.note.has_ended(now - _DROPPED_NS) and key not in there
        ]
        for key in ended:
            del self._words[key]
            for records in self._last.values():
                records.pop(key, None)
        return ended

    def say(self, key: bytes, says: dict[str, Any] | None, now: int, ends: int = 0, version: int = 1) -> None:
        """Overrule all that was said under this key; from now on every place lacks it. None takes the note back."""
        known = self._words.get(key)
        at = max(now, known.at + 1 if known else 0)  # another machine's clock may be ahead
        note = Note(str(at), says, str(at + FORGOTTEN_NS if says is None else ends), version)
        self.read(_SAID, key, encode(note))

    def one(self, kind: str, ident: str, form: type[_T], now: int) -> _T | None:
        """What the note of a kind with this id says now; see `all`."""
        word = self._words.get(note_key(kind, ident))
        if word is None or word.note.says is None or word.note.v != 1 or word.note.has_ended(now):
            return None
        try:
            return msgspec.convert(word.note.says, form)
        except msgspec.ValidationError:
            return None

    def count(self, kind: str, now: int) -> int:
        """How many notes of a kind say something now. Any thread may call this."""
        prefix = note_key(kind, "")
        found = (word.note for key, word in self._words.copy().items() if key.startswith(prefix))
        return sum(note.says is not None and not note.has_ended(now) for note in found)

    def all(self, kind: str, form: type[_T], now: int, version: int = 1) -> dict[str, _T]:
        """What the notes of a kind say now, by id. Those that are not of this version and form are left out."""
        found: dict[str, _T] = {}
        prefix = note_key(kind, "")
        for key, (_, _, note) in self._words.copy().items():  # With the copy, another thread may call this.
            if key.startswith(prefix) and note.says is not None and note.v == version and not note.has_ended(now):
                try:
                    found[key[len(prefix) :].decode()] = msgspec.convert(note.says, form)
                except (msgspec.ValidationError, UnicodeDecodeError):
                    continue
        return found


class Followed(Protocol):
    """Notes that somebody keeps up to date, see `FollowedNotes`."""

    notes: Notes

    @property
    def trouble(self) -> str:
        """Why nothing can be written at present, ""."""

    def follow(self) -> None:
        """Take in what has come. Never waits."""

    def settle(self, timeout_s: float) -> None:
        """Return when what was said here is kept. Raises `DependencyError`."""

    def close(self) -> None:
        """Free the connections."""

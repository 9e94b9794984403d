"""Provides typed access to notes, the key-value records of shared state in the compacted notes topic.

A feature declares each kind of note once, as a `Collection`. Any thread may read. Only the thread that owns the `Notes`
object may write to it; other threads pass `via`, a function that hands the write to the owner. A document is decoded
once and shared by all readers, so a reader must copy it before changing it. All times are ns UTC.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, ItemsView, Iterator, Mapping, ValuesView
from dataclasses import KW_ONLY, dataclass
from typing import Any, Generic, NamedTuple, TypeVar

import msgspec

from finality.core.errors import UsageError
from finality.core.fair_share import has_room
from finality.core.note_table import Entry, NoteTable, tenant_of
from finality.core.notes import Notes, note_key
from finality.core.plurals import counted

_T = TypeVar("_T")
# Stores a note, given its kind, ID, fields (None deletes it) and expiry.
Write = Callable[[str, str, dict[str, Any] | None, int], None]
# Records a change, given the notes, the ID, the old and the new document, the time, the actor and `via`.
Auditor = Callable[[Notes, str, Any, Any, int, str, Write | None], None]


class CollectionFull(UsageError):
    """A new document was rejected, because its collection in the notes topic is at its limit.

    Nothing was written or evicted.
    """


class Expiry(NamedTuple):
    """The retention rule of a collection's documents.

    `text` describes it for the reference, and `ends` computes the expiry time from the document and the write time (0
    means never).
    """

    text: str
    ends: Callable[[Any, int], int] = lambda document, now: 0


def after_days(days: int) -> Expiry:
    """Return an `Expiry` under which a document expires `days` days after its last write."""
    return Expiry(f"{counted(days, 'day')} after the last write", lambda _, now: now + days * 86_400 * 10**9)


class Limit(NamedTuple):
    """The maximum number of documents in a collection.

    `noun` and `advice` are used in the error message, and `remark` in the reference documentation.
    """

    maximum: int
    noun: str
    advice: str
    per_tenant: bool = False
    remark: str = ""


_UNTIL_DELETED = Expiry("Until it is replaced or deleted")


@dataclass(frozen=True, eq=False)
class Collection(Generic[_T]):
    """A typed set of documents of one kind in the notes topic, the compacted topic of shared state.

    `form` is the documents' type, `key` is the pattern of their IDs, and `about` describes what one document holds.
    """

    kind: str
    form: type[_T]
    _: KW_ONLY
    key: str
    about: str
    expiry: Expiry = _UNTIL_DELETED
    limit: Limit | None = None
    audit: Auditor | None = None
    is_audited_by_writer: bool = False  # The writer adds the audit entry, because that includes its reason.

    @property
    def prefix(self) -> bytes:
        """The prefix of the Kafka record keys of this collection."""
        return note_key(self.kind, "")

    def get(self, notes: Notes, ident: str, now: int) -> _T | None:
        """Return the document with the ID `ident`, or None if it is absent, deleted, expired or unreadable."""
        entry = notes.table(self.kind).entries.get(note_key(self.kind, ident))
        return None if entry is None or entry.has_ended(now) else entry.document(self.form)

    def all(self, notes: Notes, now: int) -> dict[str, _T]:
        """All current documents by ID."""
        return _documents(notes.table(self.kind).entries, self.form, now)

    def was_written(self, notes: Notes, ident: str) -> bool:
        """Whether a document exists, or has been deleted in the last 400 days."""
        return note_key(self.kind, ident) in notes.table(self.kind).entries

    def view(self, notes: Notes, now: int) -> Mapping[str, _T]:
        """Return a live mapping of the current documents by ID, which copies nothing and reflects later writes.

        Other threads should use its `get` or `items`.
        """
        return _View(self, notes, now)

    def changes(self, notes: Notes) -> int:
        """Return a counter that increases with each write or deletion in this collection."""
        return notes.changes_of(self.kind)

    def require_room(self, notes: Notes, tenant: str, now: int) -> None:
        """Raise `CollectionFull` if a new document of this tenant would be rejected."""
        if self.limit is not None:
            _require_room(notes.table(self.kind), self.limit, 1.0, tenant, now)

    def put(
        self,
        notes: Notes,
        ident: str,
        document: _T,
        now: int,
        *,
        by: str = "",
        via: Write | None = None,
        ends: int | None = None,
        share: float | None = 1.0,
        replaces: _T | None = None,
    ) -> None:
        """Add or replace a document. Raises `CollectionFull` for a new ID at the limit, and whatever `via` raises.

        `by` is the actor for the audit trail, by default the current user. `replaces` is the previous document for the
        audit entry, if it has another ID. `ends` overrides the collection's expiry time. `share` is the fraction of the
        limit that this writer may fill, or None for a write that must not be rejected.
        """
        fields = msgspec.to_builtins(document)
        if (limit := self.limit) is not None and share is not None and self.get(notes, ident, now) is None:
            _require_room(notes.table(self.kind), limit, share, tenant_of(ident, fields), now)
        before = (replaces or self.get(notes, ident, now)) if self.audit else None
        ends = self.expiry.ends(document, now) if ends is None else ends
        try:
            self._write(notes, ident, fields, now, ends, via)
        finally:  # A write that Kafka has not confirmed stays queued, so its audit entry must be queued too.
            if self.audit:
                self.audit(notes, ident, before, document, now, by, via)

    def delete(
        self, notes: Notes, ident: str, now: int, *, by: str = "", via: Write | None = None, marker_ends: int = 0
    ) -> None:
        """Delete a document at all sites. See `put`. After `marker_ends`, an older copy can restore it."""
        before = self.get(notes, ident, now)
        try:
            self._write(notes, ident, None, now, marker_ends, via)
        finally:
            if self.audit:
                self.audit(notes, ident, before, None, now, by, via)

    def _write(
        self, notes: Notes, ident: str, fields: dict[str, Any] | None, now: int, ends: int, via: Write | None
    ) -> None:
        if via is None:
            notes.put_note(note_key(self.kind, ident), fields, now, ends)
        else:
            via(self.kind, ident, fields, ends)


class Index(Generic[_T]):
    """A secondary index that finds a collection's documents by a value other than their ID.

    `group_of` returns that value, or None to leave a document out of the index.
    """

    def __init__(self, collection: Collection[_T], group_of: Callable[[_T], Hashable]) -> None:
        self._collection = collection
        self._group_of = group_of

    def attach(self, notes: Notes) -> None:
        """Register the index with `notes`, which then keeps it up to date.

        The thread that owns `notes` must call this before the first `get`.
        """
        notes.table(self._collection.kind).add_index(self._grouping)

    def get(self, notes: Notes, group: Hashable, now: int) -> dict[str, _T]:
        """Return the current documents whose index value is `group`, by ID."""
        return _documents(notes.table(self._collection.kind).group(self._grouping, group), self._collection.form, now)

    def _grouping(self, entry: Entry) -> Hashable:
        document = entry.document(self._collection.form)
        return None if document is None else self._group_of(document)


class Derived(Generic[_T]):
    """A lazily computed value that depends on some collections.

    It is cached until one of their documents changes or expires.
    """

    def __init__(self, build: Callable[[Notes, int], _T], *collections: Collection[Any]) -> None:
        self._build = build
        self._collections = collections
        self._known: tuple[object, _T] | None = None

    def get(self, notes: Notes, now: int) -> _T:
        """Return the cached value, rebuilding it first if a collection has changed."""
        tables = [notes.table(collection.kind) for collection in self._collections]
        state = [(table, table.revision, table.count_expired(now)) for table in tables]
        known = self._known
        if known is None or known[0] != state:
            known = self._known = (state, self._build(notes, now))
        return known[1]


class _View(Mapping[str, _T]):
    def __init__(self, collection: Collection[_T], notes: Notes, now: int) -> None:
        self._collection = collection
        self._notes = notes
        self._now = now

    def __getitem__(self, ident: str) -> _T:
        if (document := self._collection.get(self._notes, ident, self._now)) is None:
            raise KeyError(ident)
        return document

    def __iter__(self) -> Iterator[str]:
        return iter(self._all())

    def __len__(self) -> int:
        return len(self._all())

    def items(self) -> ItemsView[str, _T]:
        return self._all().items()

    def values(self) -> ValuesView[_T]:
        return self._all().values()

    def _all(self) -> dict[str, _T]:
        return self._collection.all(self._notes, self._now)


def _require_room(table: NoteTable, limit: Limit, share: float, tenant: str, now: int) -> None:
    maximum = int(limit.maximum * share)
    count = table.count(now, tenant if limit.per_tenant else None)
    if count < maximum:
        return
    if limit.per_tenant or not has_room(maximum, count, table.counts_by_tenant(now), [tenant], 2 * limit.maximum):
        owner = f"tenant {tenant}" if limit.per_tenant else "the site"
        raise CollectionFull(f"{owner} already has {maximum:,} {limit.noun}; {limit.advice}")


def _documents(entries: dict[bytes, Entry], form: type[_T], now: int) -> dict[str, _T]:
    return {
        entry.ident: document
        for entry in entries.copy().values()
        if entry.ident is not None and not entry.has_ended(now) and (document := entry.document(form)) is not None
    }

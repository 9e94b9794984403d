"""Remembers that an installation requires authentication, so that anonymous access never returns.

The marker is a note that never expires. It therefore survives compaction and restarts, and is replicated to every site.
"""

from __future__ import annotations

from finality.api.access.tokens import TOKENS, USES
from finality.core.note_collections import Collection, Expiry
from finality.core.notes import Notes

__all__ = ["is_locked", "lock"]

_MARKER = Collection(
    "access", dict, key="required", about="The marker that ends anonymous access", expiry=Expiry("Permanent")
)


def is_locked(notes: Notes) -> bool:
    """Whether the notes contain the marker, or any trace of a token. Earlier releases wrote no marker."""
    return any(collection.changes(notes) for collection in (_MARKER, TOKENS, USES))


def lock(notes: Notes, now: int) -> None:
    """Add the marker unless it exists. `now` is in ns UTC."""
    if not _MARKER.changes(notes):
        _MARKER.put(notes, "required", {}, now)

"""Internal. Remembers that an installation requires authentication, so that anonymous access never returns.

The marker is a note that never expires. It therefore survives compaction and restarts, and is replicated to every site.
"""

from __future__ import annotations

from finality.api.access.tokens import TOKEN, USE
from finality.core.notes import Notes, note_key

__all__ = ["is_locked", "lock"]

_KIND = "access"


def is_locked(notes: Notes) -> bool:
    """Whether the notes contain the marker, or any trace of a token. Earlier releases wrote no marker."""
    return any(notes.changes_of(kind) for kind in (_KIND, TOKEN, USE))


def lock(notes: Notes, now: int) -> None:
    """Add the marker unless it exists. `now` is in ns UTC."""
    if not notes.changes_of(_KIND):
        notes.say(note_key(_KIND, "required"), {}, now)

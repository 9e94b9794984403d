"""Internal. The part of the audit trail that is kept in the notes: everything that is not a command."""

from __future__ import annotations

import time
from secrets import token_hex
from typing import Any

import msgspec

from finality.core.notes import FORGOTTEN_NS, Notes, note_key
from finality.site.audit.actor import actor
from finality.site.audit.changes import Change, change_of

__all__ = ["AUDIT", "audit_note", "noted_changes", "record_change"]

AUDIT = "audit"


def audit_note(
    kind: str, name: str, before: Any, after: Any, *, tenant: str = "", by: str = "", comment: str = ""
) -> tuple[str, str, dict[str, Any], int]:
    """The kind, ID, contents and expiry of the note for a change. The documents must contain no secrets."""
    now, ident = time.time_ns(), token_hex(8)
    fields = {"id": ident, "at": now // 10**6, "by": by or actor(), "kind": kind, "tenant": tenant, "name": name}
    change = change_of(before, after, comment=comment[:300], **fields)
    return AUDIT, ident, msgspec.to_builtins(change), now + FORGOTTEN_NS


def record_change(
    notes: Notes, kind: str, name: str, before: Any, after: Any, *, tenant: str = "", by: str = "", comment: str = ""
) -> None:
    """Add a change to notes that the caller is about to write. None stands for a document that does not exist."""
    _, ident, says, ends = audit_note(kind, name, before, after, tenant=tenant, by=by, comment=comment)
    notes.say(note_key(AUDIT, ident), says, time.time_ns(), ends)


def noted_changes(notes: Notes, now: int) -> list[Change]:
    """The changes of the last 400 days. now: ns UTC."""
    return list(notes.all(AUDIT, Change, now).values())

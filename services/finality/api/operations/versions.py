"""Versions of the documents in the notes topic, with which a change states what its author has read (ADR 116).

A request's `if_version` is None for an unconditional change, and "" if the document must not exist yet.
"""

from __future__ import annotations

from hashlib import sha256

import msgspec

from finality.core.errors import Conflict


def version_of(document: object) -> str:
    """Return a short hash of a document, or "" if it is None or empty."""
    return sha256(msgspec.json.encode(document)).hexdigest()[:16] if document else ""


def require_version(if_version: str | None, current: str, problem: str) -> None:
    """Raise `Conflict` with the clause `problem`, unless the change is unconditional or names the current version."""
    if if_version not in (None, current):
        raise Conflict(f"{problem}, so nothing was changed; review the current state, and then try again")

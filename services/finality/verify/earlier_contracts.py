"""Tells whether an earlier fold version accepts a contract. Only the verifier has the rules of those versions."""

from __future__ import annotations

from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.strict_json import document_of


def rejection_of(document: bytes, fold_version: int) -> str:
    """Return why a fold version rejects a contract, or "" if it accepts it."""
    try:
        compiled(document_of(document), fold_version)
    except ValueError as error:
        return str(error)
    return ""

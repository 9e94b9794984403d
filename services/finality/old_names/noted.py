"""Keeps `finality.api.noted` of earlier releases importable. Its class is now `NoteStore`."""

from finality.api.backend.notes import NoteStore as Noted
from finality.features.actions.request_history import ORDER
from finality.features.scaling.decisions import DECISION, FLEET

__all__ = ["DECISION", "FLEET", "ORDER", "Noted"]

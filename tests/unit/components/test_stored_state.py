"""Every kind of stored state has a declared behaviour, and a restore follows it."""

from __future__ import annotations

import time

from finality.api.access.auth_required_marker import is_locked
from finality.components.stored_state import NOTES, TOPICS, notes_to_restore
from finality.core.names import Names
from finality.features.actions.request_store import ALL_ACTIONS, PAUSES
from finality.features.archive.store import FolderStore
from finality.kafka.setup.topic_plan import topics
from support.notes.declared import declared_collections


def kinds_in(table):
    return sorted(kind for row in table for kind in row.kinds.split())


def test_every_kind_of_note_is_declared_once():
    assert kinds_in(NOTES) == sorted(one.kind for one in declared_collections()), "edit components/stored_state.py"


def test_every_topic_is_declared_once():
    assert kinds_in(TOPICS) == sorted(plan.name.split(".")[1] for plan in topics(Names(), 1, 1, ["canonical"]))


def test_an_archive_without_notes_restores_locked_and_paused(tmp_path):
    notes = notes_to_restore(FolderStore(tmp_path))
    assert is_locked(notes)
    assert "restored" in PAUSES.get(notes, ALL_ACTIONS, time.time_ns()).reason

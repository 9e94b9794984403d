"""How the follower of the notes topic writes while the broker is slow."""

from __future__ import annotations

import time

import pytest

from finality.core.errors import DependencyError
from finality.core.names import Names
from finality.core.notes import note_key
from finality.kafka.notes_topic import FollowedNotes
from support.notes.loaded_api import MemoryLink


def put(followed, *names):
    for name in names:
        followed.notes.put_note(note_key("pet", name), {}, time.time_ns())


def test_a_burst_waits_for_the_answers_to_the_last_one_unless_its_writer_waits_too(monkeypatch):
    link = MemoryLink()
    followed = FollowedNotes({}, Names.of("test"), "home", link=link)
    with monkeypatch.context() as slow:
        slow.setattr(link.appender, "poll", list)
        put(followed, *"abcde")
        followed.follow()
        put(followed, "f")
        followed.follow()
        assert len(link.stored) == 5
        with pytest.raises(DependencyError, match="no response"):
            followed.settle(0)
        assert len(link.stored) == 6
        put(followed, "g")
        followed.follow()
    followed.follow()
    assert len(link.stored) == 7

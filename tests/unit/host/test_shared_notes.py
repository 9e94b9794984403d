"""Components that share one notes consumer see each other's notes, each in its own copy."""

from __future__ import annotations

import pytest

from finality.core.errors import DependencyError
from finality.core.notes import Notes, note_key
from finality.host.shared_notes_consumer import NotesHub


class Topic:
    """Stands in for the consumer and producer of the notes topic."""

    def __init__(self, notes):
        self.notes = notes
        self.records = {}
        self.trouble = ""

    def follow(self):
        if not self.trouble:
            for key, value in self.notes.lacking("home", 0).items():
                self.records[key] = value
                self.notes.read("home", key, value)

    def settle(self, timeout_s):
        self.follow()
        if self.trouble:
            raise DependencyError(self.trouble)

    def close(self):
        """There is no connection."""


def seen(view):
    return {ident: says["n"] for ident, says in view.notes.all("kind", dict, 0).items()}


def say(notes, ident, number, at):
    notes.put_note(note_key("kind", ident), {"n": number}, at)


def test_note_propagates_only_when_views_call_follow():
    hub = NotesHub(Topic)
    one = hub.view()
    other = hub.view()
    say(one.notes, "a", 1, 10)
    assert hub.followed.records == {}
    one.follow()
    assert list(hub.followed.records) == [b"kind/a"]
    assert seen(other) == {}, "a view must not change while its owner reads it"
    other.follow()
    assert seen(other) == seen(hub.view()) == {"a": 1}


def test_latest_note_wins_in_every_view_regardless_of_writer():
    hub = NotesHub(Topic)
    one = hub.view()
    other = hub.view()
    remote = Notes()
    say(one.notes, "a", 1, 20)
    say(other.notes, "a", 2, 10)
    say(other.notes, "b", 3, 10)
    say(remote, "b", 4, 30)
    for key, value in remote.lacking("dr", 0).items():
        hub.followed.notes.read("dr", key, value)
    for view in (other, one, other):
        view.follow()
    assert seen(one) == seen(other) == {"a": 1, "b": 4}


def test_a_note_is_kept_through_an_outage_and_a_busy_consumer():
    hub = NotesHub(Topic)
    closed = []
    view = hub.view(lambda: closed.append(True))
    say(view.notes, "a", 1, 10)
    with hub.lock:
        view.follow()
        with pytest.raises(DependencyError):
            view.settle(0.01)
    hub.followed.trouble = "no broker"
    with pytest.raises(DependencyError, match="no broker"):
        view.settle(1)
    hub.followed.trouble = ""
    say(view.notes, "b", 2, 10)
    view.close()
    view.close()
    assert sorted(hub.followed.records) == [b"kind/a", b"kind/b"]
    assert closed == [True]


def test_ended_notes_leave_the_memory_of_the_consumer_and_all_views():
    day = 86_400 * 10**9
    hub = NotesHub(Topic)
    view = hub.view()
    notes = hub.followed.notes
    view.notes.put_note(note_key("kind", "ended"), {"n": 1}, 10, ends=20)
    say(view.notes, "lasting", 2, 10)
    view.follow()
    assert notes.drop_ended(2 * day, "home") == [], "its empty record has not been written yet"
    notes.read("home", b"kind/ended", None)
    assert notes.drop_ended(day, "home") == []
    assert notes.drop_ended(2 * day, "home") == [b"kind/ended"]
    view.follow()
    assert seen(view) == seen(hub.view()) == {"lasting": 2}

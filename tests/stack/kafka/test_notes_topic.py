"""Notes on real brokers, at two sites: the same at both, whichever is asked later."""

from __future__ import annotations

import time

import msgspec
import pytest

from finality.core.errors import UsageError
from finality.core.names import Names
from finality.core.notes import Notes, note_key
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import FollowedNotes, read_notes, write_notes
from finality.lab.stack import Stack
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until


class Pet(msgspec.Struct, frozen=True):
    """A document of some kind."""

    legs: int


def legs(notes: Notes) -> dict[str, int]:
    return {name: pet.legs for name, pet in notes.all("pet", Pet, time.time_ns()).items()}


def test_each_site_stores_the_notes_written_at_both(stack1: Stack) -> None:
    names = Names.of(fresh_name())
    sites = {
        site: KafkaSettings.of({"bootstrap.servers": stack1.cluster(site).bootstrap}) for site in ("primary", "dr")
    }
    with pytest.raises(UsageError, match=r"notes at .* is missing: run 'finality setup apply'"):
        read_notes(sites, names)
    KafkaCase(sites["primary"]).create(names.notes, 1, {"cleanup.policy": "compact"})
    notes, away = read_notes(sites, names)
    assert away.keys() == {"dr"}
    notes.put_note(note_key("pet", "rex"), {"legs": 4}, time.time_ns())
    notes.put_note(note_key("pet", "tom"), {"legs": 4}, time.time_ns())
    write_notes({"primary": sites["primary"]}, names, notes)

    KafkaCase(sites["dr"]).create(names.notes, 1, {"cleanup.policy": "compact"})
    follower = FollowedNotes(sites, names, "dr")
    alone = {"dr": sites["dr"]}
    until(lambda: follower.follow() or legs(read_notes(alone, names)[0]) == {"rex": 4, "tom": 4}, "the copies")
    follower.notes.put_note(note_key("pet", "ida"), {"legs": 2}, time.time_ns())
    follower.settle(60)

    notes, away = read_notes(sites, names)
    notes.put_note(note_key("pet", "rex"), None, time.time_ns())
    write_notes(sites, names, notes)
    until(lambda: follower.follow() or legs(follower.notes) == {"tom": 4, "ida": 2}, "the end of one")
    follower.close()
    assert away == {}
    for site, settings in sites.items():
        assert legs(read_notes({site: settings}, names)[0]) == {"tom": 4, "ida": 2}, site

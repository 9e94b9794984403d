"""Collections and the indexed store behave like a store that scans every note, as earlier releases did."""

from __future__ import annotations

import json
from collections import defaultdict
from random import Random

import msgspec
import pytest

from finality.core.note_collections import Collection, CollectionFull, Derived, Index, Limit, after_days
from finality.core.notes import Notes

DAY = 86_400 * 10**9


class Item(msgspec.Struct, frozen=True):
    n: int


ITEMS = Collection("item", Item, key="TENANT/ID", about="", expiry=after_days(1), limit=Limit(3, "items", "wait", True))
BY_PARITY = Index(ITEMS, lambda item: item.n % 2)
IDS = ["a/1", "a/2", "b/1", "b/ü"]
KEYS = [*(f"item/{ident}".encode() for ident in IDS), b"unknown/x", b"items/a/1", b"item", b"item/\xff"]


def record(at, says, ends, version=1):
    return json.dumps({"at": str(at), "ends": str(ends), "says": says, "v": version}, separators=(",", ":")).encode()


class ScanningStore:
    def __init__(self):
        self.latest = {}
        self.places = defaultdict(dict)

    def read(self, place, key, value):
        self.places[place][key] = value
        if value and value.startswith(b"{"):
            self.latest[key] = max(self.latest.get(key, (0, b"")), (int(json.loads(value)["at"]), value))

    def put_note(self, key, says, now):
        at = max(now, self.latest.get(key, (0,))[0] + 1)
        self.read("", key, record(at, says, now + DAY if says else at + 400 * DAY))

    def wanted(self, now):
        return {key: None if 0 < int(json.loads(v)["ends"]) <= now else v for key, (_, v) in self.latest.items()}

    def lacking(self, place, now):
        return {key: value for key, value in self.wanted(now).items() if self.places[place].get(key) != value}

    def drop_ended(self, now, home):
        keys = [key for key, v in self.wanted(now - DAY).items() if v is None and self.places[home].get(key) is None]
        for key in keys:
            for known in (self.latest, *self.places.values()):
                known.pop(key, None)
        return keys

    def current(self, now):
        wanted = self.wanted(now)
        found = {ident: json.loads(wanted.get(f"item/{ident}".encode()) or "{}") for ident in IDS}
        return {ident: note for ident, note in found.items() if note.get("says")}


def change(dice, new, old, now):
    place = dice.choice("xy")
    key = dice.choice(KEYS)
    ident = dice.choice(IDS)
    n = dice.randrange(9)
    match dice.randrange(7):
        case 0:
            ITEMS.put(new, ident, Item(n), now)
            old.put_note(f"item/{ident}".encode(), {"n": n}, now)
        case 1:
            ITEMS.delete(new, ident, now)
            old.put_note(f"item/{ident}".encode(), None, now)
        case 2:
            new.lost(place, key)
            old.read(place, key, None)
        case 3:
            home = dice.choice([place, None])
            assert sorted(new.drop_ended(now, home)) == sorted(old.drop_ended(now, home))
        case 4:
            lacking = new.lacking(place, now)
            assert lacking == old.lacking(place, now)
            for pair in list(lacking.items())[:n]:
                new.read(place, *pair)
                old.read(place, *pair)
        case _:
            says = dice.choice([{"n": n}, {"n": n}, {"other": 1}, None])
            ends = dice.choice([0, now, now + DAY])
            valid = record(now + dice.randint(-1, 1) * DAY, says, ends, dice.choice([1, 1, 1, 2]))
            value = dice.choice([valid, valid, valid, None, b"", b"junk"])
            new.read(place, key, value)
            old.read(place, key, value)


@pytest.mark.parametrize("seed", range(20))
def test_random_histories_give_the_same_documents_and_bytes(seed):
    dice = Random(seed)
    new = Notes()
    old = ScanningStore()
    now = 1_000 * DAY
    derived = Derived(ITEMS.all, ITEMS)
    for step in range(400):
        now += dice.choices([0, DAY // 2, -DAY // 2, 401 * DAY], [60, 30, 9, 1])[0]
        change(dice, new, old, now)
        current = old.current(now)
        items = {ident: Item(**row["says"]) for ident, row in current.items() if row["v"] == 1 and "n" in row["says"]}
        assert ITEMS.all(new, now) == new.all("item", Item, now) == derived.get(new, now) == items
        assert [ITEMS.view(new, now).get(ident) for ident in IDS] == [items.get(ident) for ident in IDS]
        assert new.count("item", now) == len(current)
        assert new.table("item").count(now, "a") == sum(ident[0] == "a" for ident in current)
        if step >= seed:
            BY_PARITY.attach(new)
            assert BY_PARITY.get(new, 0, now) == {ident: item for ident, item in items.items() if item.n % 2 == 0}


def test_only_changed_notes_are_decoded_again():
    notes = Notes()
    for ident in IDS:
        ITEMS.put(notes, ident, Item(1), 1)
    before = ITEMS.all(notes, 1)
    ITEMS.put(notes, "a/2", Item(1), 2)
    assert [ident for ident, item in ITEMS.all(notes, 2).items() if item is not before[ident]] == ["a/2"]


def test_a_limit_rejects_only_new_notes_of_the_tenant_and_evicts_nothing():
    notes = Notes()
    for ident in ("a/1", "a/2", "a/3", "a/3", "b/1"):
        ITEMS.put(notes, ident, Item(1), 1)
    with pytest.raises(CollectionFull, match="tenant a already has 3 items; wait"):
        ITEMS.put(notes, "a/4", Item(1), DAY)
    ITEMS.put(notes, "a/exempt", Item(1), 1, share=None)
    notes.read("other site", b"item/a/copied", record(1, {"n": 1}, 0))
    assert len(ITEMS.all(notes, DAY)) == 6
    ITEMS.put(notes, "a/4", Item(1), DAY + 1)
    assert sorted(ITEMS.all(notes, DAY + 1)) == ["a/4", "a/copied"]


def test_a_record_that_is_not_utf8_is_ignored():
    notes = Notes()
    notes.read("x", b"item/a/1", b'{"at":"1","says":{"n":"\xff"}}')
    assert notes.changes == 0

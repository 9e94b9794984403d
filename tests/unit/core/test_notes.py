"""Notes: whoever reads the same records comes to the same notes, whatever the order, and every place gets them all."""

from __future__ import annotations

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from finality.core.notes import FORGOTTEN_NS, Notes, note_key
from support.histories.effort import search_settings

KEY = note_key("pet", "rex")
DAY = 86_400 * 10**9


class Pet(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A document of some kind."""

    legs: int


def said(*words: dict[str, int] | None, at: int = 1, ends: int = 0) -> Notes:
    notes = Notes()
    for word in words:
        notes.put_note(KEY, word, at, ends)
    return notes


def copy(notes: Notes, source: str, target: Notes, place: str, now: int = 2) -> None:
    """Write to a place what it lacks, where another one reads it."""
    for key, value in notes.lacking(source, now).items():
        target.read(place, key, value)


def test_the_last_write_wins_even_if_the_clock_went_back() -> None:
    notes = Notes()
    notes.put_note(KEY, {"legs": 4}, 100)
    notes.put_note(KEY, {"legs": 3}, 50)
    assert notes.all("pet", Pet, 200) == {"rex": Pet(3)}


def test_an_older_copy_does_not_restore_a_deleted_note() -> None:
    old = said({"legs": 4}).lacking("b", 2)[KEY]
    notes = said({"legs": 4}, None)
    notes.read("b", KEY, old)
    assert notes.all("pet", Pet, 2) == {}
    assert notes.lacking("b", 2)[KEY] != old, "the place must learn of it"


def test_an_expired_note_is_hidden_and_replaced_by_a_tombstone() -> None:
    notes = said({"legs": 4}, ends=DAY)
    copy(notes, "a", notes, "a")
    assert (notes.all("pet", Pet, DAY - 1), notes.lacking("a", DAY - 1)) == ({"rex": Pet(4)}, {})
    assert (notes.all("pet", Pet, DAY), notes.lacking("a", DAY)) == ({}, {KEY: None})
    notes.read("a", KEY, None)
    assert notes.lacking("a", DAY) == {}
    gone = said({"legs": 4}, None)
    copy(gone, "a", gone, "a")
    assert gone.lacking("a", FORGOTTEN_NS) == {}
    assert gone.lacking("a", FORGOTTEN_NS + DAY) == {KEY: None}


def test_unknown_kinds_versions_and_fields_are_ignored_but_replicated() -> None:
    notes = Notes()
    notes.put_note(note_key("pet", "new"), {"legs": 4}, 1, version=2)
    notes.put_note(note_key("pet", "odd"), {"legs": 4, "wings": 2}, 1)
    notes.put_note(note_key("plant", "fern"), {"leaves": 9}, 1)
    notes.read("a", note_key("pet", "text"), b"no note")
    assert notes.all("pet", Pet, 2) == {}
    assert notes.lacking("a", 2).keys() == {b"pet/new", b"pet/odd", b"plant/fern"}, "others know what they mean"


@search_settings(100)
@given(
    st.lists(
        st.tuples(st.sampled_from("ab"), st.sampled_from("xyz"), st.none() | st.integers(0, 9), st.integers(1, 5)),
        max_size=20,
    ),
    st.randoms(use_true_random=False),
)
def test_two_sites_end_with_the_same_notes(words: list[tuple[str, str, int | None, int]], chance: object) -> None:
    """Each is told things, at clocks that differ; then all records pass to the other, in any order."""
    sites = {"a": Notes(), "b": Notes()}
    log: dict[str, list[tuple[bytes, bytes | None]]] = {"a": [], "b": []}
    for site, ident, legs, at in words:
        sites[site].put_note(note_key("pet", ident), None if legs is None else {"legs": legs}, at)
        for key, value in sites[site].lacking(site, 6).items():
            log[site].append((key, value))
            sites[site].read(site, key, value)
    for site, other in (("a", "b"), ("b", "a")):
        records = list(log[other])
        chance.shuffle(records)  # type: ignore[attr-defined]
        for key, value in records:
            sites[site].read(other, key, value)
    found = [notes.all("pet", Pet, 6) for notes in sites.values()]
    assert found[0] == found[1]
    for site, notes in sites.items():
        after = Notes()
        for key, value in [*log[site], *notes.lacking(site, 6).items()]:
            after.read(site, key, value)
        assert after.all("pet", Pet, 6) == found[0], "whoever reads one topic alone, as after the other site's end"
        compacted = dict([*log[site], *notes.lacking(site, 6).items()])
        last = Notes()
        for key, value in compacted.items():
            last.read(site, key, value)
        assert last.all("pet", Pet, 6) == found[0], "and when only the last record of each key is left"

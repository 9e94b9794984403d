"""How far a source was taken is what the fold says, not what lies in the input."""

from __future__ import annotations

from finality.core.log.source_offsets import folded_marks
from finality.core.records import EVENT, KIND, SOURCE, Coordinate, Record

PLACE = ("raw", 0)


def records(*marks: str) -> list[Record]:
    return [Record(0, 0, None, b"{}", ((KIND, EVENT), (SOURCE, f"raw 0 0 {mark}".encode()))) for mark in marks]


def test_a_record_after_a_gap_does_not_advance_the_source_mark() -> None:
    assert folded_marks(records("1.0 <0.0"), {}) == {}
    assert folded_marks(records("0.0 ^0", "5.0 <3.0"), {}) == {PLACE: Coordinate(0, 0)}


def test_source_marks_resume_from_a_saved_state() -> None:
    assert folded_marks(records("5.0 <3.0", "0.0 ^0"), {PLACE: Coordinate(3, 0)}) == {PLACE: Coordinate(5, 0)}

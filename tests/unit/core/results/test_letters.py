"""Dead letters read back from their plain topic: what was refused, why, from where, and with which bytes."""

from __future__ import annotations

import json

import pytest

from finality.core.event import Event, encode_event
from finality.core.log.read_entries import CertifiedEntry
from finality.core.records import FAULT, RAW, SOURCE, Coordinate, Headers, Record, SourceMark, encode_source
from finality.core.results.dead_letter import SourceOffset, is_event, letter_of, place_of, raw_headers, remedy, ways_out
from finality.core.results.output_record import project

HASH = "0" * 64
MARK = encode_source(SourceMark("AAAAAAAAAAAAAAAAAAAAAA", 3, 0, Coordinate(17, 1), None, 5))
REJECTED = {"code": "BAD_ROW", "kind": "rejected", "length": 3, "position": 9, "sha256": HASH}
BEYOND = {"horizon": "5", "job": "t/s/i/k/1", "kind": "beyond-memory", "length": 3, "position": 9, "sha256": HASH}
HEADERS: Headers = [(SOURCE, MARK), (RAW + "producer", b"p1"), ("fn-cause", b"BAD_ROW")]


def published(entry: dict[str, object], value: bytes, headers: Headers = HEADERS) -> Record:
    """The record that the projector makes of an entry, as it lies in partition 2."""
    attested = CertifiedEntry(41, 9, 0, json.dumps(entry).encode(), b"", b"", 0, 1, 1, ("r1",))
    ((_, projected),) = [row for row in project(attested) if row[0] == "dead-letters"]
    out = projected.out(2, b"s" * 32, Record(2, 8, b"k", value, headers))
    return Record(2, 0, out.key, out.value, out.headers, 1_000)


def test_a_dead_letter_has_its_bytes_code_origin_and_remedy() -> None:
    letter = letter_of(published(REJECTED, b"raw"))
    assert letter is not None
    assert letter.place == "2:41"
    assert letter.code == "BAD_ROW"
    assert letter.job == ""
    assert letter.value == b"raw"
    assert letter.origin == SourceOffset("AAAAAAAAAAAAAAAAAAAAAA", 3, 17)
    assert letter.origin.header == b"AAAAAAAAAAAAAAAAAAAAAA 3 17"
    assert raw_headers(letter.headers) == [("producer", b"p1")]
    assert "replay it" in remedy(letter)
    assert "if the record itself is invalid, fix its producer" in remedy(letter)
    as_it_is, corrected = ways_out(letter)
    assert as_it_is.endswith("finality dead-letters replay 2:41")
    assert "--save FILE" in corrected
    assert "finality replay --source" in corrected


def test_a_dead_letter_has_fault_details_if_they_are_known() -> None:
    fault = {"detail": "phase is 'x'; write RUNNING", "field": "phase", "found": "'x'", "wanted": "write RUNNING"}
    headers = [*HEADERS, *((FAULT + name, text.encode()) for name, text in fault.items())]
    letter = letter_of(published(REJECTED, b"raw", headers))
    other = letter_of(published(REJECTED, b"raw"))
    assert letter is not None
    assert other is not None
    assert (letter.fault, other.fault) == (fault, dict.fromkeys(fault, ""))


def test_a_dead_letter_has_its_job_if_it_is_known() -> None:
    letter = letter_of(published(BEYOND, b"raw"))
    assert letter is not None
    assert letter.code == "BEYOND_MEMORY"
    assert letter.job == "t/s/i/k/1"
    assert "rejected again" in remedy(letter)
    assert ways_out(letter) == []  # no command helps


def test_digests_are_skipped_and_a_record_without_a_source_has_no_origin() -> None:
    digest = {"digest": HASH, "items": 1, "kind": "digest", "position": 9}
    assert letter_of(published(digest, b"")) is None
    letter = letter_of(published(REJECTED, b"raw", ()))
    assert letter is not None
    assert letter.origin is None


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (encode_event(Event(job="t/s/i/k/1", phase="RUNNING")), True),
        (b'{"job":"no key"}', False),
        (b"5,,3418309,0,3", False),
        (b"\xff", False),
        (b"", False),
    ],
)
def test_canonical_events_are_distinguished_from_raw_bytes(value: bytes, expected: bool) -> None:
    assert is_event(value) == expected


@pytest.mark.parametrize(
    ("text", "place"), [("2:41", (2, 41)), ("2", None), ("", None), ("a:1", None), ("-1:3", None), ("1:2:3", None)]
)
def test_dead_letter_positions_are_parsed(text: str, place: tuple[int, int] | None) -> None:
    assert place_of(text) == place

"""Maps the records of a file through a source as ingest would, and keeps each record's events or rejection.

`assert_valid_mapping` checks what every source must guarantee for arbitrary bytes.
"""

from __future__ import annotations

import csv
import random
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from finality.core.errors import Rejected
from finality.core.event import ENDED, MAX_EVENT_BYTES, Event, check_event, encode_event
from finality.sources.base import Headers, Reading, Source
from support.records.mapped_files import SEEDS


class MappingResult(NamedTuple):
    """The result of mapping one record. code: the rejection code, or "" if the record was accepted."""

    events: tuple[Event, ...]
    unknown: tuple[str, ...] = ()
    code: str = ""


def map_record(source: Source, reading: Reading) -> MappingResult:
    """Map one record. A rejection is returned as its code."""
    try:
        mapped = source.map(reading.value, reading.headers)
    except Rejected as error:
        return MappingResult((), (), error.code)
    return MappingResult(mapped.events, mapped.unknown)


def assert_valid_mapping(source: Source, value: bytes, headers: Headers = ()) -> None:
    """Assert that mapping gives either a well-formed rejection code or valid canonical events.

    Events in Finality's own format are passed through as written, so only the fold's rules apply to them.
    """
    source.looks_like(value, headers)
    given = map_record(source, Reading(value, tuple(headers)))
    assert re.fullmatch(r"([A-Z][A-Z0-9_]{2,30})?", given.code)
    assert all(len(word) <= 128 for word in given.unknown)
    for event in given.events:
        check_event(event)
        assert len(encode_event(event)) <= MAX_EVENT_BYTES
        assert all(map(str.isascii, (*event.labels, *event.metrics, *event.conditions)))
        if source.name not in ("canonical", "cloudevents"):
            assert event.job.split("/")[1] == source.name
            assert event.phase in ENDED or event.end == ""
            assert not (event.start and event.end) or int(event.start) <= int(event.end)


def map_records(source: Source, path: Path) -> list[MappingResult]:
    """Map every record of a file, in file order."""
    return [map_record(source, reading) for reading in source.read(path)]


def events_of(given: Iterable[MappingResult]) -> list[Event]:
    """All events, in order."""
    return [event for one in given for event in one.events]


def delivery_orders(readings: list[Reading]) -> Iterator[tuple[str, list[Reading]]]:
    """The same records in orders that a topic may deliver: as in the file, reversed, shuffled and duplicated."""
    yield "file order", readings
    yield "reversed", readings[::-1]
    for seed in SEEDS:
        shuffled = readings * (1 + seed % 2)
        random.Random(seed).shuffle(shuffled)
        yield f"shuffled by {seed}{' and doubled' if seed % 2 else ''}", shuffled
    yield "each twice in a row", [reading for reading in readings for _ in range(2)]


def read_table(path: Path) -> list[dict[str, str]]:
    """The rows of a tab-separated table of expected results."""
    with path.open(newline="") as lines:
        return list(csv.DictReader(lines, delimiter="\t"))

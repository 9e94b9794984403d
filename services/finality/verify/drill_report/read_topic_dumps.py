"""Reads the Kafka records stored in a drill report: one JSON row each, ordered by partition and offset."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from finality.core.errors import Failed
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.refold.event_packs import events_of

Headers = list[tuple[str, bytes | None]]
Place = tuple[str, int]  # a source partition: Kafka's topic id, number
_SOURCE = re.compile(
    rb"([!-~]{1,249}) ([0-9]{1,9}) -?[0-9]{1,9} ([0-9]{1,18})\.[0-9]{1,9}"
    rb" (?:<[0-9]{1,18}\.[0-9]{1,9}|\^-?[0-9]{1,18})"
)


class Record(NamedTuple):
    """One stored Kafka record. `timestamp` is in ms since 1970."""

    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: Headers


def records(folder: Folder, name: str) -> Iterator[Record]:
    """Yield the records of a raw file. Raises `Failed` for a row that is invalid or out of order."""
    last = (-1, -1)
    for number, row in enumerate(folder.rows(name), 1):
        try:
            partition, offset, timestamp, key, value, headers = row
            if not all(type(part) is int and -1 <= part < 2**63 for part in row[:3]):
                raise ValueError
            pairs = [(_name(title), _bytes(content)) for title, content in headers]
            record = Record(partition, offset, timestamp, _bytes(key), _bytes(value), pairs)
        except ValueError, TypeError, AttributeError:
            wanted = "[partition, offset, timestamp, key, value, headers]"
            raise Failed(f"{name}, line {number}: is not a record {wanted}") from None
        if (partition, offset) <= last:
            raise Failed(f"{name}, line {number}: partition {partition}, offset {offset} is out of order after {last}")
        last = (partition, offset)
        yield record


def _bytes(text: Any) -> bytes | None:
    return None if text is None else text.encode("latin-1")


def _name(text: str) -> str:
    if not text.isascii():
        text.encode()  # This rejects a lone surrogate, which cannot have come from Kafka.
    return text


class Stream:
    """Reads a raw file's records one partition at a time, in ascending order. A missing file has no records."""

    def __init__(self, folder: Folder, name: str) -> None:
        self._name = name
        self._rows = records(folder, name) if name in folder.files else iter(())
        self._next = next(self._rows, None)

    def of(self, partition: int) -> Iterator[Record]:
        """Yield the records of one partition."""
        while self._next is not None and self._next.partition == partition:
            record, self._next = self._next, next(self._rows, None)
            yield record

    def end(self) -> None:
        """Raise `Failed` if records remain after all known partitions have been read."""
        if self._next is not None:
            raise Failed(f"{self._name}: partition {self._next.partition} is not in the genesis")


def header(headers: Headers, name: str) -> bytes | None:
    """Return the value of the first header with this name, or None."""
    return next((content for title, content in headers if title == name), None)


def places_of(value: bytes | None, headers: Headers) -> list[tuple[Place, int]]:
    """Return the source partition and offset of each event in an input record, if it has source coordinates."""
    marks = [header(headers, "fn-src") or b""]
    if header(headers, "fn-kind") == b"pack":
        marks = [mark for _, mark in events_of(value or b"", headers) or ()]
    found = [match for mark in marks if (match := _SOURCE.fullmatch(mark))]
    return [((match[1].decode(), int(match[2])), int(match[3])) for match in found]

"""Finds when outcomes flowed again after each takeover, and how long they paused."""

from __future__ import annotations

import json
from array import array
from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from typing import NamedTuple

from finality.verify.drill_report.active_site_history import Home
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.read_topic_dumps import Place, header, records
from finality.verify.refold.validate_records import LogRow

_OUTCOME = b"dev.finality.outcome.v1"


class FirstOutcome(NamedTuple):
    """A partition's first outcome of a run that was reported after the fault: its index, and its entry's SHA-256."""

    number: int
    digest: bytes


class FreshRuns:
    """Finds the `FirstOutcome` of each epoch in one partition.

    `starts` has, by epoch, the offset in each source partition from which all records are later than the fault.
    """

    def __init__(self, starts: Mapping[int, Mapping[Place, int]]) -> None:
        self._starts = starts
        self._reported: dict[tuple[int, str], int] = {}  # the first input position, by epoch and run
        self.found: dict[int, FirstOutcome] = {}

    def take_events(self, epoch: int, position: int, value: bytes, sources: Sequence[tuple[Place, int]]) -> None:
        """Process an accepted input record, which has one event in each line."""
        if epoch in self.found or epoch not in self._starts:
            return
        starts = self._starts[epoch]
        for line, (place, offset) in zip(value.split(b"\n") if len(sources) > 1 else [value], sources, strict=False):
            if place in starts and offset >= starts[place]:
                self._reported.setdefault((epoch, _member(line, "job")), position)

    def take_block(self, epoch: int, rows: Iterable[LogRow]) -> None:
        """Process a block's entries, after the input that caused them."""
        for row in rows if epoch in self._starts and epoch not in self.found else ():
            if b'"outcome"' not in row.entry or _member(row.entry, "kind") != "outcome":
                continue
            if self._reported.get((epoch, _member(row.entry, "job")), row.position + 1) <= row.position:
                self.found[epoch] = FirstOutcome(row.index, sha256(row.entry).digest())
                self._reported = {key: position for key, position in self._reported.items() if key[0] != epoch}
                return


def _member(document: bytes, name: str) -> str:
    try:
        return str(json.loads(document)[name])
    except ValueError, KeyError, TypeError, RecursionError:
        return ""


class Published:
    """The outcomes in one site's output topic. `wanted` has the first outcomes to look for, by partition and epoch.

    `times` has the timestamps of all outcomes, and `first_at` those of the wanted ones, by partition and epoch.
    """

    def __init__(self, folder: Folder, home: Home, wanted: Mapping[tuple[int, int], FirstOutcome]) -> None:
        name = f"raw/{home[0]}/outcomes{f'.g{home[1]}' if home[1] > 1 else ''}.ndjson.gz"
        self.is_known = name in folder.files
        self.times: dict[tuple[int, int], array[int]] = {}
        self.first_at: dict[tuple[int, int], int] = {}
        for record in records(folder, name) if self.is_known else ():
            epoch = header(record.headers, "fn-epoch") or b""
            if header(record.headers, "ce_type") != _OUTCOME or not epoch.isdigit() or len(epoch) > 18:
                continue
            key = (record.partition, int(epoch))
            self.times.setdefault(key, array("q")).append(record.timestamp)
            first = wanted.get(key)
            is_first = first is not None and header(record.headers, "fn-index") == b"%d" % first.number
            if first is not None and is_first and sha256(record.value or b"").digest() == first.digest:
                self.first_at.setdefault(key, record.timestamp)


def longest_gap(times: Iterable[int], start: int, end: int) -> int:
    """Return the longest time without an outcome, from the last one up to `start`, or else from `start`, to `end`."""
    ordered = sorted(times)
    last = max((at for at in ordered if at <= start), default=start)
    longest = 0
    for at in [*(at for at in ordered if start < at < end), end]:
        longest = max(longest, at - last)
        last = at
    return longest

"""Reads the input and the log of one site and generation once, for all metrics of a drill.

The records start at the beginning of the topic, or after a certified position (`report_start_checkpoint.py`).
"""

from __future__ import annotations

import sys
from bisect import bisect_left
from collections.abc import Iterable
from typing import Any, NamedTuple

import msgspec

from finality.core.log.accept_input import Home
from finality.core.log.packs import events_in, single_records
from finality.core.log.partition_copy import InputTail
from finality.core.log.read_entries import LogStart, LogView
from finality.core.log.source_offsets import places_of
from finality.core.records import COPY, EVENT, KIND, PACK, SOURCE, Record
from finality.features.drills.consumer_goals import digest_of, is_consumed
from finality.features.drills.report_start_checkpoint import Since

Place = tuple[str, int, int]  # source topic, partition, offset


class Chain:
    """The hash chain of a log, by position. Each value covers all earlier ones. `first` is the starting position."""

    def __init__(self, first: int, value: bytes) -> None:
        self.first = first
        self.values = [value]

    @property
    def last(self) -> int:
        """The position of the last value."""
        return self.first + len(self.values) - 1

    def at(self, place: int) -> bytes | None:
        """Return the value at a position, or None if it is unknown."""
        return self.values[place - self.first] if self.first <= place <= self.last else None

    def shared(self, other: Chain) -> int:
        """Find by binary search the last position where both chains agree, or else the one before their overlap."""
        high = min(self.last, other.last)
        low = min(max(self.first, other.first) - 1, high)
        return low + bisect_left(range(low + 1, high + 1), True, key=lambda place: self.at(place) != other.at(place))


class Counted(NamedTuple):
    """One valid record of the input log, as a drill's metrics see it.

    `epoch` is the epoch before it, and `at` its timestamp. `sources` has the source positions of its events, and is
    empty if it has no source. `jobs` has the run of each of them.
    """

    epoch: int
    at: int
    sources: tuple[Place, ...]
    jobs: tuple[str, ...]


class Ended(NamedTuple):
    """An outcome in a certified log. `position` is that of the input record that caused it."""

    epoch: int
    number: int
    position: int
    job: str
    digest: str


class _Run(msgspec.Struct):
    job: str


class LeadershipTimes(NamedTuple):
    """When a site became a partition's leader in an epoch, and first certified an entry. In ms, or 0 if not yet."""

    led: int
    certified: int


class InputHistory:
    """The valid input records of one partition, and the number of events written in each second since `began`."""

    def __init__(self, home: Home, records: Iterable[Record], began: int, since: Since | None = None) -> None:
        self.rows: list[Counted] = []
        self.seconds: dict[int, int] = {}
        tail = InputTail(home, since.input if since is not None else None)
        self.chain = Chain(tail.place, tail.tip.chain)
        for record in records:
            epoch = tail.tip.epoch
            if tail.take(record):
                continue
            headers = dict(record.headers)
            places = places_of((record,)) if SOURCE in headers else ()
            sources = tuple([(topic, number, at.offset) for (topic, number), at in places])
            self.chain.values.append(tail.tip.chain)
            self.rows.append(Counted(epoch, record.timestamp, sources, _jobs_in(record) if sources else ()))
            if COPY not in headers and headers.get(KIND) in (EVENT, PACK):
                second = (record.timestamp - began) // 1000
                self.seconds[second] = self.seconds.get(second, 0) + events_in(record)


def _jobs_in(record: Record) -> tuple[str, ...]:
    """Return the run of each event in an input record, or "" for a rejected source record."""
    jobs = []
    for event in single_records((record,)):
        try:
            jobs.append(sys.intern(msgspec.json.decode(event.value or b"", type=_Run).job))
        except msgspec.DecodeError, ValueError, RecursionError:
            jobs.append("")
    return tuple(jobs)


class LogHistory:
    """One partition's certified log.

    - `chain`: its chain values, by index.
    - `led`: the epochs in which this site was the leader.
    - `attested`: input positions, each with the chain value that the voters certified there.
    - `said`: the latest phase and outcome of each job.
    - `outcomes`: the number of outcome entries of each job.
    - `ended`: those entries.
    - `consumable`: the digest of each entry that a consumer of the outcomes gets, by index.
    - `seconds`: the number of entries certified at this site in each second.
    """

    def __init__(
        self,
        genesis: bytes,
        partition: int,
        home: Home,
        records: Iterable[Record],
        began: int,
        since: Since | None = None,
    ) -> None:
        self.attested: list[tuple[int, bytes]] = []
        self.led: dict[int, LeadershipTimes] = {}
        self.said: dict[str, tuple[str, str]] = {}
        self.outcomes: dict[str, int] = {}
        self.ended: list[Ended] = []
        self.consumable: dict[int, str] = {}
        self.seconds: dict[int, int] = {}
        self._began = began
        view = LogView(genesis, partition, home, LogStart(since.log, 0) if since is not None else None)
        self.chain = Chain(view.tip.index, view.tip.chain)
        for record in records:
            leaders = view.leaders
            blocks = view.blocks
            entries = view.read(record)
            is_copy = any(name == COPY for name, _ in record.headers)
            if not is_copy and view.leaders > leaders:
                self.led.setdefault(view.tip.epoch, LeadershipTimes(record.timestamp, 0))
            if not is_copy and view.blocks > blocks:
                self._certify(view.tip.epoch, record.timestamp, len(entries))
            if view.blocks > blocks:
                self.attested.append((view.tip.position, view.tip.input_chain))
            for entry in entries:
                self.chain.values.append(entry.chain)
                document = entry.decoded()
                self._hear(document)
                if document["kind"] == "outcome":
                    self.ended.append(
                        Ended(entry.epoch, entry.number, entry.position, str(document["job"]), digest_of(entry.entry))
                    )
                if is_consumed(document):
                    self.consumable[entry.number] = digest_of(entry.entry)

    def _certify(self, epoch: int, at: int, count: int) -> None:
        led = self.led.get(epoch)
        if led is not None and not led.certified:
            self.led[epoch] = LeadershipTimes(led.led, at)
        second = (at - self._began) // 1000
        self.seconds[second] = self.seconds.get(second, 0) + count

    def _hear(self, entry: dict[str, Any]) -> None:
        if entry["kind"] in ("delta", "outcome", "amendment"):
            job = str(entry["job"])
            outcome = str(entry.get("outcome", ""))
            self.said[job] = (str(entry.get("phase", "")) if outcome else "", outcome)
            if entry["kind"] == "outcome":
                self.outcomes[job] = self.outcomes.get(job, 0) + 1

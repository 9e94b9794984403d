"""Verifies one partition from whatever is still stored of it, in Kafka or in an archive.

Every stored block is validated: its hash chain, its quorum and its signatures. Every snapshot is compared with its
digest entry. Entries are recomputed from the genesis if the input is complete, and otherwise from the oldest snapshot
after which the stored input has no gap. The result says which entries got which check.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Any, NamedTuple

from finality.core.log.accept_input import Home
from finality.core.quorum.snapshot import Snapshot, Unreadable
from finality.core.quorum.state_topic import CommitRecord
from finality.core.records import Record
from finality.state_files.temporary import TemporaryStorage
from finality.verify.disk_space import space_in
from finality.verify.refold import Refold
from finality.verify.refold.find_first_difference import damage_in, difference_of
from finality.verify.refold.hashing import digest_of, stream_of
from finality.verify.refold.validate_certified_log import HEAD_WINDOW, LogWalk, walk_from_head
from finality.verify.refold.validate_records import Input, Log, LogRow, Rule, rules_of

_WAITS = 5


class LogRange(NamedTuple):
    """A contiguous range of a stored log partition, starting at the offset `first`.

    `read` yields its records from an offset on. `end` is the offset at which a known gap follows, or None for the last
    range. `wait` waits briefly for a record at an offset, and returns whether it has arrived.
    """

    first: int
    read: Callable[[int], Iterable[Record]]
    end: int | None = None
    wait: Callable[[int], bool] = lambda offset: False

    def continues(self, offset: int) -> bool:
        """Return whether this range contains `offset`, and therefore every record from there to its end."""
        return self.first <= offset and (self.end is None or offset < self.end)


class Stored(NamedTuple):
    """The stored data of one partition: the contiguous ranges of its certified log and its input, and its snapshots.

    `snapshots` is ordered oldest first, and is read before the logs. `commands` has the control topic's values, from
    which earlier voter sets are taken.
    """

    log: Sequence[LogRange]
    input: Sequence[LogRange]
    snapshots: Iterable[Snapshot | Unreadable] = ()
    commands: Sequence[bytes] = ()


def verify_history(genesis: bytes, partition: int, home: Home, stored: Stored) -> dict[str, Any]:
    """Verify one partition's stored logs and snapshots, and return the result document that `schemas/cli/verify.json`
    defines.
    """
    return _Verification(genesis, partition, home, stored).run()


class _Recomputation:
    """Runs the independent fold implementation over one contiguous range of the input."""

    def __init__(self, refold: Refold, run: LogRange, offset: int) -> None:
        self.refold = refold
        self.run = run
        self._records = self._read(offset)

    def _read(self, offset: int) -> Iterator[Record]:
        """Yield the input records from `offset` on.

        A standby's certified log can be slightly ahead of its input, so this waits briefly for missing records.
        """
        for _ in range(_WAITS):
            for record in self.run.read(offset):
                offset = record.offset + 1
                yield record
            if self.refold.input.position >= self.refold.log.position or not self.run.wait(offset):
                return

    def take(self, rows: Sequence[LogRow]) -> None:
        """Compare a certified block's entries with the recomputed ones.

        The input is read only as far as needed, which bounds the memory use.
        """
        refold = self.refold
        if refold.verdict() is None:
            refold.take(rows)
            self.read_input(refold.log.position)

    def read_input(self, upto: float) -> None:
        """Feed the input up to a position, or to its end."""
        while self.refold.input.position < upto and (record := next(self._records, None)) is not None:
            self.refold.feed_input(record.key, record.value, record.headers)


class _Verification:
    def __init__(self, genesis: bytes, partition: int, home: Home, stored: Stored) -> None:
        self._genesis = genesis
        self._partition = partition
        self._home = home
        self._stored = stored
        self._stream = stream_of(genesis, partition)
        self._claims = _Claims(self._stream)
        self._differences: list[dict[str, Any]] = []
        self._walks: list[LogWalk] = []
        self._recomputed: list[tuple[int, int]] = []
        self._behind = self._repeats = 0

    def run(self) -> dict[str, Any]:
        starts = self._read_snapshots()
        for number, run in enumerate(self._stored.log):
            own = [starts[key] for key in sorted(starts) if key[0] == number]
            walk, records = self._open(run)
            if walk is not None:
                self._walks.append(walk)
                self._read_log(walk, records, own, is_last=run.end is None)
        return self._document()

    def _read_snapshots(self) -> dict[tuple[int, int], tuple[Snapshot, LogRange]]:
        """Register each snapshot for checking.

        Return the oldest usable snapshot for each pair of a contiguous log range and a contiguous input range.
        """
        starts: dict[tuple[int, int], tuple[Snapshot, LogRange]] = {}
        for snapshot in self._stored.snapshots:
            if not self._claims.add(snapshot) or isinstance(snapshot, Unreadable):
                continue
            marker = snapshot.marker
            for at_log, log in enumerate(self._stored.log):
                for at_input, run in enumerate(self._stored.input):
                    is_usable = log.continues(marker.block_offset) and run.continues(marker.offset + 1)
                    known = starts.get((at_log, at_input))
                    is_oldest = known is None or marker.index < known[0].marker.index
                    if is_usable and is_oldest and (log.first or run.first):
                        starts[at_log, at_input] = (snapshot, run)
        return starts

    def _open(self, run: LogRange) -> tuple[LogWalk | None, Iterator[Record]]:
        records = iter(run.read(run.first))
        genesis = json.loads(self._genesis)
        if not run.first:
            return LogWalk(Log.begin(genesis, self._stream), self._home), records
        window = list(islice(records, HEAD_WINDOW))
        voter_sets = [*self._claims.voter_sets, *_voter_sets(self._stored.commands), rules_of(genesis["sites"])]
        head = [(record.value, record.headers) for record in window]
        walk, skipped, damaged = walk_from_head(head, self._stream, self._home, voter_sets)
        if damaged is not None:
            before = walk.log if walk is not None else Log.begin(genesis, self._stream)
            place = {"index": before.index, "detail": f"a record near offset {run.first} of the log is damaged"}
            self._differences.append(damage_in(damaged, before, lambda index: None) | place)
        return walk, chain(window[skipped:], records)

    def _read_log(
        self, walk: LogWalk, records: Iterable[Record], starts: list[tuple[Snapshot, LogRange]], *, is_last: bool
    ) -> None:
        current: _Recomputation | None = None
        first_input = next(iter(self._stored.input), None)
        if walk.records == 0 and first_input is not None and not first_input.first:
            current = _Recomputation(self._refold(walk), first_input, 0)
        for record in records:
            rows = walk.feed(record.value, record.headers)
            if isinstance(rows, str) or not rows:
                continue
            if self._claims.compare(rows):
                walk.alternatives = []
            while starts and starts[0][0].marker.index <= walk.log.index:
                self._finish(current, is_last=False)
                current = self._resume(walk, *starts.pop(0))
            if current is not None:
                current.take(rows)
        self._finish(current, is_last=is_last)
        if walk.damaged is not None:
            computed = current.refold.computed if current is not None else lambda index: None
            self._differences.append(damage_in(walk.damaged, walk.log, computed))
        elif is_last:
            self._claims.require_reached(walk.log)

    def _refold(self, walk: LogWalk) -> Refold:
        refold = Refold(self._genesis, self._partition, *self._home, space_in(TemporaryStorage()))
        refold.follow(walk)
        return refold

    def _resume(self, walk: LogWalk, snapshot: Snapshot, run: LogRange) -> _Recomputation | None:
        marker = snapshot.marker
        refold = self._refold(walk)
        if not self._claims.is_certified(marker):
            return None
        after = Input(marker.after.position, marker.after.chain, marker.after.epoch, marker.after.active)
        try:
            refold.resume(snapshot.items(), marker.index, marker.chain, after)
        except ValueError as error:
            self._differences.append(_snapshot_fault(snapshot.origin, str(error), marker))
            return None
        return _Recomputation(refold, run, marker.offset + 1)

    def _finish(self, work: _Recomputation | None, *, is_last: bool) -> None:
        if work is None:
            return
        refold = work.refold
        is_open = is_last and work.run.end is None
        if is_open and refold.verdict() is None:
            work.read_input(float("inf"))
            self._behind = max(0, refold.index - refold.log.index)
        if (is_open or refold.verdict() is not None) and (difference := difference_of(refold)) is not None:
            self._differences.append(difference)
        last = min(refold.compared, refold.index)
        if last >= refold.first:
            self._recomputed.append((refold.first, last))
        self._repeats += refold.repeats

    def _document(self) -> dict[str, Any]:
        walks = self._walks
        differences = [*self._claims.faults, *self._differences]
        entries = walks[-1].log.index if walks else self._claims.last_index
        ranges = [row for walk in walks for row in _ranges(walk.first, walk.log.index, self._recomputed)]
        counts = {"recomputed": 0, "chain": 0}
        for row in ranges:
            counts[row["check"]] += row["last"] - row["first"] + 1
        return {
            "ok": not differences,
            "entries": entries,
            "blocks": sum(walk.blocks for walk in walks),
            "leaders": sum(walk.leaders for walk in walks),
            "ignored": dict(sorted(sum((walk.refused for walk in walks), Counter[str]()).items())),
            "behind": self._behind,
            "repeats": self._repeats,
            "chain": walks[-1].log.chain.hex() if walks else "",
            "difference": min(differences, key=lambda row: row["index"], default=None),
            "recomputed": counts["recomputed"],
            "chain_only": counts["chain"],
            "expired": entries - sum(counts.values()),
            "ranges": ranges,
            "snapshots": self._claims.certified,
        }


def _ranges(first: int, last: int, recomputed: Sequence[tuple[int, int]]) -> Iterator[dict[str, Any]]:
    """Split the entry indexes from `first` to `last` into ranges by how they were verified: recomputed, or by hash
    chain only.
    """
    for low, high in recomputed:
        if first <= low <= last:
            if first < low:
                yield {"first": first, "last": low - 1, "check": "chain"}
            yield {"first": low, "last": high, "check": "recomputed"}
            first = high + 1
    if first <= last:
        yield {"first": first, "last": last, "check": "chain"}


def _voter_sets(commands: Sequence[bytes]) -> list[tuple[Rule, ...]]:
    """Return the voter sets in the control topic's `voters` commands, newest first."""
    found = []
    for value in reversed(commands):
        if b'"voters"' in value and (command := json.loads(value)).get("op") == "voters":
            try:
                found.append(rules_of(command.get("sites", [])))
            except ValueError:
                continue  # The fold rejected it too.
    return found


def _snapshot_fault(origin: str, reason: str, marker: CommitRecord | None = None) -> dict[str, Any]:
    """Build the report item (class SNAPSHOT) for a damaged snapshot.

    Its index is 0 if the snapshot's commit record is unreadable.
    """
    index, position = (0, 0) if marker is None else (marker.index, marker.position)
    place = {"index": index, "position": position, "ordinal": 0, "class": "SNAPSHOT"}
    return {**place, "certified": "", "computed": "", "detail": f"{origin} is damaged: {reason}"}


class _Claim(NamedTuple):
    marker: CommitRecord
    origin: str


class _Claims:
    """Checks one partition's snapshots against its log. Each must have the digest of the entry at its position.

    `faults` lists the differences, and `certified` counts the snapshots that matched. `voter_sets` has the voters of
    the oldest snapshot, and `last_index` is the highest index of any snapshot.
    """

    def __init__(self, stream: bytes) -> None:
        self._stream = stream
        self._open: defaultdict[int, list[_Claim]] = defaultdict(list)  # by index
        self._digest: tuple[int, str] = (0, "")  # of the last digest entry, with its position
        self._matched: set[tuple[int, bytes, str]] = set()
        self.faults: list[dict[str, Any]] = []
        self.voter_sets: list[tuple[Rule, ...]] = []
        self.certified = self.last_index = 0

    def add(self, snapshot: Snapshot | Unreadable) -> bool:
        """Register a snapshot for comparison with the log.

        Return False, and record a fault, if it is unreadable or its items do not match its digest.
        """
        if isinstance(snapshot, Unreadable):
            self.faults.append(_snapshot_fault(*snapshot))
            return False
        marker = snapshot.marker
        try:
            if marker.tip is None or marker.tip.stream != self._stream:
                raise ValueError("it belongs to another installation or partition")
            if digest_of(snapshot.items()) != (marker.digest, marker.items):
                raise ValueError("its items do not match its digest")
        except ValueError as error:
            self.faults.append(_snapshot_fault(snapshot.origin, str(error), marker))
            return False
        if not self.voter_sets:
            rows = [{"site": r.site, "voters": r.voters, "quorum": r.quorum, "keys": r.keys} for r in marker.tip.sites]
            self.voter_sets.append(rules_of(rows))
        self._open[marker.index].append(_Claim(marker, snapshot.origin))
        self.last_index = max(self.last_index, marker.index)
        return True

    def compare(self, rows: Sequence[LogRow]) -> bool:
        """Compare the entries of an accepted block with the registered snapshots. Return whether they certify one."""
        before = self.certified
        for row in rows if self._open else ():
            if row.entry.startswith(b'{"digest":'):
                self._digest = (row.position, json.loads(row.entry)["digest"])
            for marker, origin in self._open.pop(row.index, ()):
                if row.chain == marker.chain and self._digest == (marker.position, marker.digest):
                    self.certified += 1
                    self._matched.add((marker.index, marker.chain, marker.digest))
                else:
                    self.faults.append(_snapshot_fault(origin, "the log certifies a different state", marker))
        return self.certified > before

    def is_certified(self, marker: CommitRecord) -> bool:
        """Whether the log has confirmed this snapshot."""
        return (marker.index, marker.chain, marker.digest) in self._matched

    def require_reached(self, log: Log) -> None:
        """Record a fault if the log ends before a snapshot, because a snapshot is only taken of certified entries."""
        beyond = min((index for index in self._open if index > log.index), default=0)
        if beyond:
            detail = f"the log ends at index {log.index}, but {self._open[beyond][0].origin} was taken at {beyond}"
            place = {"index": log.index + 1, "position": log.position, "ordinal": 0, "class": "LOG"}
            self.faults.append({**place, "certified": "", "computed": "", "detail": detail})

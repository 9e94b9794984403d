"""Compares snapshots with the certified log: each must have the digest of the entry at its position."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, NamedTuple

from finality.core.quorum.snapshot import Snapshot, Unreadable
from finality.core.quorum.state_topic import CommitRecord
from finality.verify.refold.hashing import digest_of
from finality.verify.refold.validate_records import Log, LogRow, Rule, rules_of

__all__ = ["Claims", "snapshot_fault"]


def snapshot_fault(origin: str, reason: str, marker: CommitRecord | None = None) -> dict[str, Any]:
    """Build the report item (class SNAPSHOT) for a damaged snapshot.

    Its index is 0 if the snapshot's commit record is unreadable.
    """
    index, position = (0, 0) if marker is None else (marker.index, marker.position)
    place = {"index": index, "position": position, "ordinal": 0, "class": "SNAPSHOT"}
    return {**place, "certified": "", "computed": "", "detail": f"{origin} is damaged: {reason}"}


class _Claim(NamedTuple):
    marker: CommitRecord
    origin: str


class Claims:
    """Checks one partition's snapshots against its log.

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
            self.faults.append(snapshot_fault(*snapshot))
            return False
        marker = snapshot.marker
        try:
            if marker.tip is None or marker.tip.stream != self._stream:
                raise ValueError("it belongs to another installation or partition")
            if digest_of(snapshot.items()) != (marker.digest, marker.items):
                raise ValueError("its items do not match its digest")
        except ValueError as error:
            self.faults.append(snapshot_fault(snapshot.origin, str(error), marker))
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
                    self.faults.append(snapshot_fault(origin, "the log certifies a different state", marker))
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

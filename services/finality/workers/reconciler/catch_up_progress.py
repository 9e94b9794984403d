"""Tracks a reconciler's recovery after a start: whether each partition used a saved state, and how long it took.

A process has recovered when each partition has read its input and log to end offsets fetched after the start, and
agrees with the log. It then logs one line, and keeps the details for status reports.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from finality.core.interfaces import Log
from finality.core.plurals import counted
from finality.core.quorum.check_saved_state import REASONS
from finality.core.quorum.replica import Replica
from finality.workers.reconciler.reader_liveness import Liveness


class ReplicaStart(NamedTuple):
    """The point from which a partition started.

    `position` is the input position of its state, where 1 is the genesis. `reason` explains why no saved state was
    used, or is "". `records` counts the records read from the `state` topic. `is_local` means that the state came
    from the voter's own file.
    """

    position: int
    reason: str
    records: int
    is_local: bool = False


class CatchUp(NamedTuple):
    """One partition's recovery. `folded` counts input records since `origin`, and `seconds` since the process start."""

    partition: int
    origin: ReplicaStart
    folded: int
    seconds: float


class CatchUps:
    """Tracks the recovery of all partitions. `began_at` is in monotonic ns, and `rows` lists the recovered ones."""

    def __init__(self, began_at: int, origins: Mapping[int, ReplicaStart], log: Log) -> None:
        self._began_at = began_at
        self._missing = dict(origins)
        self._log = log
        self.rows: list[CatchUp] = []

    def look(self, replica: Replica, feeds: tuple[Liveness, Liveness], now: int) -> None:
        """Check whether a partition has caught up. `feeds` tracks its input and log readers."""
        origin = self._missing.get(replica.partition)
        if origin is None or not replica.agrees:
            return
        if not all(feed.stood_at_end_of(self._began_at) for feed in feeds):
            return
        del self._missing[replica.partition]
        folded = max(replica.input.position - origin.position, 0)
        self.rows.append(CatchUp(replica.partition, origin, folded, (now - self._began_at) / 1e9))
        if not self._missing:
            seconds = max(row.seconds for row in self.rows)
            folded = sum(row.folded for row in self.rows)
            values = {"partitions": len(self.rows), "seconds": round(seconds, 1), "folded": folded}
            self._log.event("recovered", self.line(), "info", **values)

    def lacks(self) -> str:
        """Describe the partitions that are still catching up, or return "" if there are none."""
        return f"{counted(len(self._missing), 'partition')} catching up" if self._missing else ""

    def line(self) -> str:
        """Summarise the recovery in one line."""
        rows = sorted(self.rows)
        known = [row for row in rows if not row.origin.reason]
        records = sum(row.origin.records for row in known)
        local = sum(row.origin.is_local for row in known)
        files = f"{local} from {'its file' if local == 1 else 'their files'}, " if local else ""
        parts = [
            f"recovered {counted(len(rows), 'partition')} in {max([row.seconds for row in rows], default=0.0):.1f} s",
            f"{len(known)} from the state ({files}{counted(records, 'record', grouped=True)})",
            f"{counted(sum(row.folded for row in rows), 'input record', grouped=True)} processed",
        ]
        whys: dict[str, list[str]] = {}
        for row in rows:
            if row.origin.reason:
                whys.setdefault(row.origin.reason, []).append(str(row.partition))
        parts += [
            f"from genesis because of {why} ({REASONS.get(why, why)}): partitions {', '.join(which)}"
            for why, which in sorted(whys.items())
        ]
        return "; ".join(parts)

"""How a process came to where its peers are: from a flushed state or from the beginning, in what time.

A process has recovered when each of its partitions was folded up to an end of input and log that was fetched after the
start, and agrees with that log. It says so in one line; the rows are there for whoever shows the state of services.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from finality.core.interfaces import Log, log_of
from finality.core.plurals import counted
from finality.core.quorum.check_state import REASONS
from finality.core.quorum.replica import Replica
from finality.workers.reconciler.liveness import Liveness

__all__ = ["CatchUp", "CatchUps", "ReplicaStart"]


class ReplicaStart(NamedTuple):
    """Where a partition began. position: of the state, 1 = genesis; reason: why not later, "" where a state was found.

    records: read from the topic `state`.
    """

    position: int
    reason: str
    records: int


class CatchUp(NamedTuple):
    """One partition's way. folded: input records since its origin. seconds: from the start of the process."""

    partition: int
    origin: ReplicaStart
    folded: int
    seconds: float


class CatchUps:
    """See the module's head. began_at: monotonic ns. rows: partitions that have arrived."""

    def __init__(self, began_at: int, origins: Mapping[int, ReplicaStart], log: Log | Callable[[str], None]) -> None:
        self._began_at = began_at
        self._missing = dict(origins)
        self._log = log_of(log)
        self.rows: list[CatchUp] = []

    def look(self, replica: Replica, feeds: tuple[Liveness, Liveness], now: int) -> None:
        """See whether a partition has arrived. feeds: of input and log."""
        origin = self._missing.get(replica.partition)
        if origin is None or not replica.agrees:
            return
        if not all(feed.stood_at_end_of(self._began_at) for feed in feeds):
            return
        del self._missing[replica.partition]
        folded = max(replica.input.position - origin.position, 0)
        self.rows.append(CatchUp(replica.partition, origin, folded, (now - self._began_at) / 1e9))
        if not self._missing:
            seconds, folded = max(row.seconds for row in self.rows), sum(row.folded for row in self.rows)
            values = {"partitions": len(self.rows), "seconds": round(seconds, 1), "folded": folded}
            self._log.event("recovered", self.line(), "info", **values)

    def lacks(self) -> str:
        """What keeps this process from being where its peers are, "" when nothing does."""
        return f"{counted(len(self._missing), 'partition')} catching up" if self._missing else ""

    def line(self) -> str:
        """The whole in one line."""
        rows = sorted(self.rows)
        known = [row for row in rows if not row.origin.reason]
        records = sum(row.origin.records for row in known)
        parts = [
            f"recovered {counted(len(rows), 'partition')} in {max([row.seconds for row in rows], default=0.0):.1f} s",
            f"{len(known)} from the state ({counted(records, 'record', grouped=True)})",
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

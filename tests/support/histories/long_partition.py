"""A partition with the default memory of 30 days, on which hours and days pass."""

from __future__ import annotations

import json
from typing import Any

from finality.core.jobs.fold import Fold
from finality.core.jobs.state import State
from finality.core.log.genesis import FOLD_VERSION, encode_genesis
from finality.verify.refold.state_machine import Folding
from support.histories.small_partition import Partition

SECOND = 10**9
MINUTE = 60 * SECOND
HOUR = 3600 * SECOND
DAY = 86_400 * SECOND
YEAR = 365 * DAY
START = 1_800_000_000 * SECOND


def key(name: object, source: str = "s", tenant: str = "default") -> str:
    """A job key."""
    return f"{tenant}/{source}/i/run/{name}"


class LongPartition(Partition):
    """Every record also goes through the second implementation, which must produce the same entries.

    In events mode, two jobs of the source `clock` advance log time, and every record is followed by a digest.
    """

    def __init__(self, contract: dict[str, Any] | None = None, fold: int = FOLD_VERSION, **parameters: Any) -> None:
        self.is_ticking = parameters.get("log_time", "ticks") == "ticks"
        super().__init__(None, fold, **({} if self.is_ticking else {"digest_every": 1}), **parameters)
        self.second = Folding(json.loads(encode_genesis(self.genesis)))
        if contract is not None:
            self.contract(contract)
        self.wait(START)

    @property
    def state(self) -> State:
        """The state of the first implementation."""
        return self.fold.state

    def record(self, kind: bytes, value: bytes, headers: Any = ()) -> list[dict[str, Any]]:
        """Fold a record with both implementations."""
        entries = super().record(kind, value, headers)
        assert [json.loads(row) for row in self.second.fold(self.position, kind, value, list(headers))] == entries
        return entries

    def wait(self, duration: int) -> None:
        """Let log time pass in one step."""
        if self.is_ticking:
            self.tick(duration)
            return
        self.time += duration
        for name in "ab":
            self.event("RUNNING", key(name, "clock"), at=self.time)

    def days(self, count: int) -> None:
        """Let log time pass a day at a time."""
        for _ in range(count):
            self.wait(DAY)

    def restart(self) -> None:
        """Continue from the exported state."""
        self.fold = Fold(self.genesis, State.restore(self.genesis, list(self.state.items()), self.state.index))

    def result(self, phase: str, job: str, **fields: Any) -> str:
        """Fold an event. Return the outcome, rejection code or kind of the job's first entry."""
        entry = next(row for row in self.event(phase, job, **fields) if row.get("job") == job)
        return str(entry.get("outcome") or entry.get("code") or entry["kind"])

    def last(self, job: str) -> dict[str, Any]:
        """The latest entry about a job."""
        return next(row for row in reversed(self.entries) if row.get("job") == job)

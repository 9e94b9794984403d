"""Finds the events of a dry run that cannot change a verdict, so that a suggestion need not fold them.

Most runs succeed well within every limit. For them, the ending says everything, and their start and their slot cost
twice as much to fold. The entries then lack the slot, so only a caller that looks at verdicts may leave these out.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import parse_duration
from finality.core.event import MAX_TIME
from finality.index.runs import StoredRun


class Shortcuts:
    """Applies to suggested contracts without requirements on other runs, which must not see fewer entries."""

    def __init__(self, contracts: Sequence[Contract]) -> None:
        limits_ns = [limit for one in contracts for limit in (one.deadline, one.run_time, one.latency) if limit]
        self._limit_ns = min(limits_ns, default=MAX_TIME)
        self._grace_ns = min((parse_duration(one.expect.grace) for one in contracts if one.expect), default=0)

    def needs_only_ending(self, run: StoredRun) -> bool:
        """Whether a run has succeeded at its first attempt, before any timer could have fired."""
        is_single = (run.attempts or 1) == 1 and not run.succession
        if not (run.phase == "SUCCEEDED" and is_single and run.created and run.start and run.end):
            return False
        began_ns = min(run.created_ns, run.start_ns, run.slot_ns or MAX_TIME)
        return run.start_ns <= int(run.end) < began_ns + self._limit_ns

    def is_needless(self, event: Mapping[str, Any], entry: Mapping[str, Any]) -> bool:
        """Whether an event only gives a satisfied run a slot, from which it was also punctual and within all limits."""
        if (
            event.keys() != {"job", "slot"}
            or entry.get("outcome") != "SATISFIED"
            or not entry.keys() >= {"start", "end"}
        ):
            return False
        slot_ns = int(event["slot"])
        return (
            slot_ns <= int(entry["start"]) < slot_ns + self._grace_ns and int(entry["end"]) < slot_ns + self._limit_ns
        )

"""Describes the earlier attempt whose result counts, and reads it from an entry that lists the run's attempts."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from finality.core.event import ENDED
from finality.index.miss_definition import MISS_CAUSES

if TYPE_CHECKING:
    from finality.index.runs import Run

__all__ = ["EarlierResult", "pending_cause", "read_attempts"]


class EarlierResult(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """The result of a run according to an earlier attempt. Its last fields are those of an entry about that attempt.

    `cause` is the cause under which the result alerts or would have alerted, and `missed_ns` is the time of that miss.
    If the run had exceeded a time limit, `limit_ns` is that limit, and a success after it is a recovery.
    `was_miss` is false for a failure that was still waiting for its outcome or for an action.
    """

    cause: str
    was_miss: bool
    missed_ns: int
    time_ns: int
    attempts: int
    reruns: int
    limit_ns: int = 0
    input_version: int = 0
    outcome: str = ""
    phase: str = ""
    reason: str = ""
    start: str | None = ""
    end: str = ""
    delta: dict[str, str] = {}
    actual: dict[str, str] = {}
    marks: tuple[str, ...] = ()

    @property
    def is_from_input(self) -> bool:
        """Whether no entry had this result, and the validator has found it in the input log."""
        return self.input_version > 0

    @property
    def is_success(self) -> bool:
        """Whether the attempt met the contract."""
        return self.outcome == "SATISFIED" or (self.is_from_input and not self.cause and self.phase != "CANCELLED")

    @property
    def clears_misses(self) -> bool:
        """Whether it is a success, or a correction that has withdrawn a miss."""
        return self.outcome == "SATISFIED" or (self.is_from_input and not self.cause)

    @property
    def ended_attempt(self) -> int:
        """The attempt that had this result. Without attempt numbers, an entry keeps an ending until the next one."""
        is_stale = self.attempts > 1 and self.end and self.start and int(self.end) <= int(self.start)
        return self.attempts - 1 if is_stale else self.attempts


def read_attempts(run: Run) -> None:
    """Set the fields that describe a run's earlier and open attempts from its `attempt_history`."""
    deciding = run.deciding_attempt
    if deciding is None:
        return
    last = run.attempt_history[-1]
    run.is_repeating = bool(run.outcome) and last.phase not in ENDED and (deciding is not last or bool(last.missed))
    if run.outcome and deciding.phase not in ENDED:
        run.end = deciding.missed  # The time of an amendment is that of the first outcome.
    run.earlier = run.carried_miss = None
    if deciding is last or not run.miss:
        return
    cause = run.miss if run.outcome or deciding.result not in MISS_CAUSES else deciding.result
    is_shown = bool(run.outcome) or run.phase == deciding.phase
    unmet = deciding.unmet or {}
    run.earlier = EarlierResult(
        cause=cause,
        was_miss=False,
        missed_ns=int(deciding.missed or deciding.end or run.time or 0),
        time_ns=int(deciding.start or deciding.end or run.time or 0),
        attempts=deciding.number,
        reruns=sum(bool(one.rerun) for one in run.attempt_history if one.number <= deciding.number),
        outcome=run.outcome,
        phase=deciding.phase,
        reason="NEVER_BEGAN" if deciding.number == 0 else run.reason if is_shown else "",
        end=deciding.end,
        delta=run.delta if run.outcome else dict.fromkeys(unmet, "UNKNOWN" if cause == "UNPROVEN" else "UNMET"),
        actual=run.actual if run.outcome else unmet,
    )
    run.carried_miss = cause
    run.message = deciding.message or run.message


def pending_cause(run: Run) -> str:
    """Return the outcome for which an open job would get an action.

    A job that is late only according to its own reported times has no delta.
    """
    if run.outcome or run.phase == "CANCELLED":
        return ""
    if run.delta.get("deadline") == "UNMET" or (run.phase in ENDED and not run.delta):
        return "EXPIRED"
    if run.phase not in ENDED:
        return ""
    return "VIOLATED" if "UNMET" in run.delta.values() else "UNPROVEN"

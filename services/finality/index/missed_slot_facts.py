"""What a missed slot has waited for. Its placeholder job carries these facts as metrics, for verdicts and messages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, NamedTuple

from finality.clock import NS_PER_S

Awaited = Literal["started", "ended", "succeeded"]
NO_START_ADVICE = "set 'expect.reports: end' and a deadline, so that an ending fills the slot that it follows"
OTHER_RUN_REMARK = "There was another run at that time, but the schedule did not start it."
HAD_OTHER_RUN = "finality.had_other_run"
_LACKS_START = "finality.lacks_start"
_OR_END_BY = "finality.or_end_by"
_INTERVAL = "finality.interval"
_CLOSED: dict[Awaited, str] = {
    "started": "finality.start_by",
    "ended": "finality.end_by",
    "succeeded": "finality.success_by",
}


class MissedSlot(NamedTuple):
    """No run had `awaited` by `closed_ns`, which is 0 if it is unknown. Only a rolling schedule has `interval_ns`."""

    awaited: Awaited = "started"
    closed_ns: int = 0
    interval_ns: int = 0
    lacks_start: bool = False  # The last run of the series reported no start time.
    had_other_run: bool = False  # A run that the schedule did not start came in time.
    or_ended_ns: int = 0  # No run had succeeded yet, so one that reports only its end is in time until then.

    @property
    def metrics(self) -> dict[str, str]:
        """The facts as the placeholder's metrics. Times are in seconds."""
        values = {
            _CLOSED[self.awaited]: self.closed_ns // NS_PER_S,
            _INTERVAL: self.interval_ns // NS_PER_S,
            _OR_END_BY: self.or_ended_ns // NS_PER_S,
            _LACKS_START: int(self.lacks_start),
            HAD_OTHER_RUN: int(self.had_other_run),
        }
        return {name: str(value) for name, value in values.items() if value}

    @property
    def remarks(self) -> str:
        """The sentences that help to explain the miss, or ""."""
        advice = f"The last run had no start time; {NO_START_ADVICE}." * self.lacks_start
        return " ".join(filter(None, (advice, OTHER_RUN_REMARK * self.had_other_run)))


def missed_slot_in(metrics: Mapping[str, str]) -> MissedSlot | None:
    """Return the facts in a placeholder's metrics, or None if they have none."""

    def nanoseconds(name: str) -> int:
        value = metrics.get(name, "")
        return int(value) * NS_PER_S if value.isdecimal() and len(value) < 12 else 0

    for awaited, name in _CLOSED.items():
        if closed_ns := nanoseconds(name):
            interval_ns = nanoseconds(_INTERVAL)
            remarks = (_LACKS_START in metrics, HAD_OTHER_RUN in metrics)
            return MissedSlot(awaited, closed_ns, interval_ns, *remarks, nanoseconds(_OR_END_BY))
    return None

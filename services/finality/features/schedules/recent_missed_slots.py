"""Records one contract's latest missed slots, and those that could not be judged."""

from __future__ import annotations

from finality.core.plurals import counted
from finality.features.schedules.expected_runs import Decided, Unjudged, moment
from finality.features.schedules.outage_slots import MAX_GAP_SLOTS, GapSlot
from finality.features.schedules.timetable import Run
from finality.runtime.service_log import SERVICE_LOG

__all__ = ["SlotRecord"]

_MS = 10**6
_SHOWN = 10  # The checkpoint lists this many missed slots, and this many unjudged periods.


class SlotRecord:
    """Keeps one contract's latest missed and unjudged slots for its checkpoint (`Decided`), in ms UTC.

    The methods take ns UTC. `name` identifies the contract in log messages.
    """

    def __init__(self, name: str, note: Decided | None) -> None:
        self.missed = note.missed if note else ()
        self.unjudged = note.unjudged if note else ()
        self.gap_slots = note.gap_slots if note else ()
        self._name = name
        self._gap: int | None = None  # identifies the gap to which the latest unjudged period belongs

    def add_missed(self, slot: int, job: str) -> None:
        """Record a missed slot and its placeholder job."""
        if (slot // _MS, job) not in self.missed:
            self.missed = ((slot // _MS, job), *self.missed)[:_SHOWN]

    def remove_missed(self, job: str) -> None:
        """Forget a missed slot."""
        self.missed = tuple(row for row in self.missed if row[1] != job)

    def missed_by(self, run: Run) -> list[int]:
        """The missed slots that a run may belong to."""
        return [slot * _MS for slot, job in self.missed if job.endswith("Z") or job.endswith(f"~{run.owner.suffix}")]

    def unjudged_for(self, run: Run) -> dict[int, GapSlot]:
        """The unjudged slots that a run may belong to, by their time."""
        owners = ("", run.owner.suffix) if self.gap_slots else ()
        return {row.slot * _MS: row for row in self.gap_slots if row.owner in owners}

    def add_gap_slot(self, slot: int, owner: str, gap: int) -> int:
        """Record a slot that an outage left unjudged and that a late report can still fill.

        Return the number of newly unjudged slots: 0 if it was just recorded for another series, and otherwise 1.
        """
        is_known = bool(self.gap_slots) and self.gap_slots[0].slot == slot // _MS
        self.gap_slots = (GapSlot(slot // _MS, owner), *self.gap_slots)[:MAX_GAP_SLOTS]
        return 0 if is_known else self.add_unjudged([slot], gap)

    def remove_gap_slot(self, filled: GapSlot) -> None:
        """Remove an unjudged slot that a late report has filled."""
        self.gap_slots = tuple(row for row in self.gap_slots if row != filled)
        left = [row.slot for row in self.gap_slots]
        if filled.slot not in left:
            periods = (period.without(filled.slot, left) for period in self.unjudged)
            self.unjudged = tuple(period for period in periods if period.slots > 0)

    def runs_lacking(self, slot: int) -> int:
        """Count the series that have not reported a run for a slot that an outage left unjudged."""
        return len({row.owner for row in self.gap_slots if row.slot == slot // _MS})

    def add_unjudged(self, slots: list[int], gap: int) -> int:
        """Record and log unjudged slots, and return their number.

        The slots of one outage (`gap`) form one period, even if they are decided in several steps.
        """
        period = Unjudged(slots[0] // _MS, slots[-1] // _MS, len(slots))
        earlier = self.unjudged
        if earlier and self._gap == gap:
            period = Unjudged(earlier[0].first, period.last, earlier[0].slots + period.slots)
            earlier = earlier[1:]
        self._gap = gap
        self.unjudged = (period, *earlier)[:_SHOWN]
        text = (
            f"{self._name}: {counted(len(slots), 'expected run')} from {moment(slots[0])} to {moment(slots[-1])} "
            "cannot be judged, because reports from that time may be missing; check them with 'finality jobs list'"
        )
        SERVICE_LOG.event("runs_not_judged", text, "warning")
        return len(slots)

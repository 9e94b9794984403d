"""Internal. Evaluates `expect` on a recording, as the validator does on the input log.

A contract's slots are checked from its first recorded run to the last event of the recording. The records may come in
any order, so nothing is decided before the end.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.event import Event, is_time
from finality.site.promises.admission import example_job
from finality.site.promises.begun_runs import BegunRuns, missed_run, selectors_of
from finality.site.promises.schedule import fault_of
from finality.site.promises.timetable import Timetable

__all__ = ["MOST_MISSED", "RecordedSchedules"]

MOST_MISSED = 1_000  # runs of one contract
_NEVER = 2**62  # No recorded time counts as too far in the future.


class RecordedSchedules:
    """notes: one line for each schedule that was not checked completely."""

    def __init__(self, contracts: Sequence[Contract]) -> None:
        self._selectors = selectors_of(list(contracts))
        self._timetables = {
            (one.tenant, one.name): Timetable(one, 0)
            for one in contracts
            if one.expect is not None and not fault_of(one.expect)[0] and example_job(one) is not None
        }
        self._runs = BegunRuns()
        self._first: dict[tuple[str, str], int] = {}
        self._last = 0
        self.notes: list[str] = []

    def take(self, event: Event, value: bytes) -> dict[str, Any] | None:
        """Note an event and its bytes. Return the event that gives a run its slot, if its deadline needs one."""
        if not self._timetables:
            return None
        self._last = max([self._last, *[int(text) for text in (event.at, event.start, event.end) if is_time(text)]])
        begun = self._runs.take(value, self._selectors, 0, _NEVER)
        timetable = self._timetables.get(begun[:2]) if begun is not None else None
        if begun is None or timetable is None or begun.run.at <= 0:
            return None
        is_too_late = (
            0 < begun.run.slot < begun.run.at - timetable.grace
        )  # The validator has reported the miss by then.
        slot = None if is_too_late else timetable.began(begun.run)
        first = begun.run.at if slot is None else slot
        self._first[begun[:2]] = min(self._first.get(begun[:2], first), first)
        needs_slot = slot is not None and timetable.contract.deadline is not None and not begun.run.slot
        return {"job": event.job, "slot": str(slot)} if needs_slot else None

    def missed(self) -> Iterator[dict[str, Any]]:
        """The event of each run that never began. Call it once, after the last event."""
        for place, timetable in self._timetables.items():
            if place not in self._first:
                self.notes.append(f"{place[1]}: 'expect' was not checked, because the recording has no scheduled run")
                continue
            timetable.upto = self._first[place] - 1
            slots = list(islice(self._empty_slots(timetable), MOST_MISSED + 1))
            if len(slots) > MOST_MISSED:
                self.notes.append(f"{place[1]}: only the first {MOST_MISSED:,} missed runs are counted")
            yield from (missed_run(timetable, slot, self._selectors[place[0]]) for slot in slots[:MOST_MISSED])

    def _empty_slots(self, timetable: Timetable) -> Iterator[int]:
        while timetable.upto < self._last - timetable.grace:
            yield from timetable.decide(self._last)

"""Minds the timetables of all contracts that expect runs, and tells the log what it finds.

For a slot that stayed empty it sends an event of a job named after it, which ends badly by its contract: so the miss
has an outcome and a proof like any other, and alerts and compensations follow. To a run that fills a slot, where a
deadline counts from there, it sends the slot, and under `finishBy` it sends each run its finish time. The notes record
how far the slots were decided, so that another validator can continue. An event that is sent again changes nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.document import Expect
from finality.core.contracts.selectors import SelectorIndex
from finality.core.errors import IntegrityFault, Retry, UsageError
from finality.core.interfaces import Clock
from finality.core.log.ticks import Gap
from finality.core.notes import Followed
from finality.core.plurals import counted
from finality.features.schedules.begun_runs import evidence_for, selectors_of
from finality.features.schedules.expected_runs import (
    RETIRED_NS,
    TIMETABLES,
    Decided,
    Unjudged,
    decided_in,
    moment,
    timetable_id,
)
from finality.features.schedules.gap_slots import (
    MAX_GAP_SLOTS,
    GapSlot,
    NotJudged,
    ends_earlier_slot,
    gap_over,
    slot_filled_late,
)
from finality.features.schedules.input_runs import InputRuns
from finality.features.schedules.per_series import MOST_OWNERS, PerSeries, owners_of, timetable_for
from finality.features.schedules.placeholders import is_selected, missed_job, missed_run
from finality.features.schedules.schedule import fault_of
from finality.features.schedules.series_slots import SeriesSlots
from finality.features.schedules.timetable import Owner, Run, Timetable
from finality.features.schedules.unjudged_slots import record_unjudged
from finality.features.schedules.wake_queue import WakeQueue
from finality.kafka.client.read_to_end import offsets_at, start_offsets
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.set_aside import SetAside, report_item
from finality.site.open_site import OpenSite
from finality.site.own_events import OwnEvents

__all__ = ["Minder", "missed_job"]

_HOUR = 3_600 * 10**9
_REVIEW = 300 * 10**9  # While the contracts stay the same, their notes are compared with them this often.
_SHOWN = 10  # missed slots that a note names


class Minder:
    """site: that leads. notes: followed by their owner. unjudged: how many slots it could not judge.

    known_until: for a contract and a log time, the time before which all its runs have arrived. Later slots wait.
    known_runs: the stored runs of a contract; see `known_runs.py`. not_judged: hears of each empty slot in a gap.
    """

    def __init__(
        self,
        site: OpenSite,
        notes: Followed,
        clock: Clock,
        known_until: Callable[[Contract, int], int] = lambda contract, log_time: log_time,
        known_runs: Callable[[Contract, SelectorIndex], Iterable[Run]] = lambda contract, others: (),
        not_judged: Callable[[NotJudged], None] = lambda slot: None,
        has_job: Callable[[str], object] = lambda job: True,
        series: SeriesSlots | None = None,
        held_by: Callable[[Contract], Hashable] = lambda contract: None,
    ) -> None:
        self._series = series
        self._has_job, self._reviewed_gap = has_job, (0, 0)
        self._not_judged = not_judged
        self._gap_slots: dict[str, tuple[GapSlot, ...]] = {}
        self._noted_gaps: set[Gap] = set()  # They may be older than the input that is read after a start.
        self._known_runs = known_runs
        self._known_until = known_until
        self._site = site
        self._notes = notes
        self._clock = clock
        self._timetables: dict[str, Timetable] = {}
        self._missed: dict[str, tuple[tuple[int, str], ...]] = {}
        self._runs: InputRuns | None = None
        self._events = OwnEvents(site)
        self._unsent: list[dict[str, Any]] = []
        self._unsaid: set[str] = set()
        self._said: dict[str, int] = {}  # how far the notes say that slots were decided
        self._unjudged: dict[str, tuple[Unjudged, ...]] = {}
        self._blind: dict[str, int] = {}  # identifies the gap that a contract's latest unjudged period belongs to
        self._retired: set[str] = set()
        self._selectors: dict[str, SelectorIndex] = {}
        self._queue = WakeQueue(self._complete_until, held_by)
        self._watched: list[Contract] = []
        self._review_at = self._reading_since = 0
        self._invalid: set[str] = set()  # the versions whose schedules cannot be evaluated here
        self._failed = SetAside("the schedule of contract", clock)
        self._dropped: set[str] = set()  # the failed timetables that are still to be rebuilt
        self.unjudged = 0

    @property
    def is_behind(self) -> bool:
        """Something is still to be told."""
        return bool(self._unsent or self._unsaid)

    @property
    def is_current(self) -> bool:
        """Whether it knows the contracts, has read the earlier input, and has sent what the runs in it need."""
        has_read = self._runs is None or self._runs.log_time >= self._reading_since
        return bool(self._review_at) and has_read and not self._unsent

    def watch(self, contracts: Iterable[Contract]) -> None:
        """These are all contracts now. Raises `DependencyError`."""
        every, now = list(contracts), self._clock.wall_ns()
        is_same = every == self._watched and (self._runs is not None or not self._timetables)
        is_same = is_same and all(map(self._failed.is_waiting, self._dropped))
        if is_same and now < self._review_at:
            return
        decided = decided_in(self._notes.notes, now)
        if not is_same:
            self._replace(every, decided)
        wanted = self._timetables.keys() | self._dropped
        self._retire({ident: note for ident, note in decided.items() if ident not in wanted})
        self._watched, self._review_at = every, now + _REVIEW

    def step(self) -> int:
        """Read, decide, tell; how many runs and misses there were. Raises `DependencyError`, and goes on after."""
        if self._runs is None:
            return 0
        found = 0
        try:
            begun = self._runs.step()
        except IntegrityFault as fault:
            if fault.name != "RETENTION_OVERTOOK":
                raise
            self._read_again()
            return 0
        for tenant, contract, run in begun:
            ident = timetable_id(tenant, contract)
            if (timetable := self._timetables.get(ident)) is not None:
                with self._guard(ident, self._timetables):
                    slot = self._fill(ident, timetable, run)
                    found += slot is not None
                    if evidence := evidence_for(timetable, run, slot, self._missed_by(ident, run)):
                        self._unsent.append(evidence)
                    self._wake(ident, timetable)
        if (gaps := self._runs.ticks.gaps) and gaps[-1] != self._reviewed_gap:
            self._review_lost(gaps[-1])
        for ident in self._queue.due(self._runs.log_time):
            if (timetable := self._timetables.get(ident)) is not None:
                with self._guard(ident, self._timetables, resolves=True):
                    found += self._decide(ident, timetable, self._runs)
        self._send()
        return found

    def close(self) -> None:
        """Free the connections. What was not told is found again."""
        if self._runs is not None:
            self._runs.close()
        self._runs = None
        self._events.close()

    @contextmanager
    def _guard(self, ident: str, timetables: dict[str, Timetable], resolves: bool = False) -> Iterator[None]:
        """A timetable that fails may have lost a run or a slot. It is dropped, and later rebuilt from its note."""
        with self._failed.guard(ident, resolves):
            try:
                yield
            except Exception:
                timetables.pop(ident, None)
                self._dropped.add(ident)
                raise

    def _replace(self, every: list[Contract], decided: dict[str, Decided]) -> None:
        known, timetables = self._timetables, dict[str, Timetable]()
        self._dropped, selectors = set(), selectors_of(every)
        for contract in every:
            if contract.expect is None:
                continue
            ident = timetable_id(contract.tenant, contract.name)
            same = known.get(ident)
            if same is not None and same.contract.version == contract.version:
                timetables[ident] = same
                continue
            with self._guard(ident, timetables):
                if self._is_valid(ident, contract, contract.expect):
                    if same is not None and self._runs is not None:
                        self._decide(ident, same, self._runs)  # The new schedule must not apply to the past.
                    timetables[ident] = self._resumed(ident, contract, same, decided.get(ident))
                    self._enrol(timetables[ident], selectors[contract.tenant])
                    self._wake(ident, timetables[ident])
        self._timetables, self._selectors = timetables, selectors
        for timetable in timetables.values():
            if isinstance(timetable, PerSeries):
                for note in timetable.notes():
                    if not is_selected(timetable.contract, note.owner, selectors[timetable.contract.tenant]):
                        timetable.retire(note.owner)
        if not timetables:
            self.close()
        elif self._runs is None or any(known.get(ident) is not row for ident, row in timetables.items()):
            self._read_again()  # The runs of a new or changed contract may have been read before it was known.
        else:
            self._runs.contracts = self._selectors

    def _enrol(self, timetable: Timetable, others: SelectorIndex) -> None:
        if isinstance(timetable, PerSeries):
            for run in self._known_runs(timetable.contract, others):
                timetable.enrol(run)

    def _is_valid(self, ident: str, contract: Contract, expect: Expect) -> bool:
        """The machine that accepted a contract may have had a time zone or holidays that this one lacks."""
        field, reason, advice = fault_of(expect)
        if field and contract.version not in self._invalid:
            self._invalid.add(contract.version)
            text = f"{ident} is not monitored, because expect.{field} {reason}; {advice}"
            SERVICE_LOG.event("schedule_not_monitored", text, "error")
        return not field

    def _wake(self, ident: str, timetable: Timetable) -> None:
        """An idle timetable wakes once an hour, so that its note advances."""
        if timetable.is_changed:
            timetable.is_changed = False
            self._unsaid.add(ident)
        if isinstance(timetable, PerSeries) and timetable.is_full:
            text = f"it has reached the limit of {MOST_OWNERS:,} series and label values; divide the contract"
            report_item(f"a further series of contract {ident}", UsageError(text))
        hourly = timetable.closes_at(timetable.upto) + _HOUR
        self._queue.wake(ident, timetable.contract, min(timetable.wake_time(), hourly))

    def _complete_until(self, contract: Contract, log_time: int) -> int:
        read = log_time if self._runs is None else self._runs.ticks.complete_until(contract.tenant, contract.source)
        return min(read, self._known_until(contract, log_time))

    def _fill(self, ident: str, timetable: Timetable, run: Run) -> int | None:
        """The slot that a run fills. A late report takes its slot off the list of those that were not judged."""
        row = slot_filled_late(timetable, self._gap_slots[ident], run)
        if row is None:
            return None if ends_earlier_slot(timetable, self._gap_slots[ident], run) else timetable.began(run)
        timetable.began(run._replace(slot=row.slot * 10**6))  # With that slot, it cannot fill a later one as well.
        left = self._gap_slots[ident] = tuple(other for other in self._gap_slots[ident] if other != row)
        self._record_gap_slot(ident, timetable.contract, row.slot)
        if all(other.slot != row.slot for other in left):
            periods = (period.without(row.slot, [other.slot for other in left]) for period in self._unjudged[ident])
            self._unjudged[ident] = tuple(period for period in periods if period.slots > 0)
        self._unsaid.add(ident)
        return None if timetable.schedule.is_rolling else row.slot * 10**6

    def _missed_by(self, ident: str, run: Run) -> list[int]:
        rows = self._missed[ident] if run.is_ending else ()
        return [slot * 10**6 for slot, job in rows if job.endswith(("Z", f"~{run.owner.suffix}"))]

    def _decide(self, ident: str, timetable: Timetable, runs: InputRuns) -> int:
        since = timetable.since
        missed = timetable.misses(self._complete_until(timetable.contract, runs.log_time), runs.blind_until)
        earlier = partial(self._known_runs, timetable.contract, self._selectors[timetable.contract.tenant])
        for slot, owner in self._series.expected(timetable, missed, earlier) if self._series else missed:
            event = self._missed_run(timetable, slot, owner)
            if gap := gap_over(timetable, slot, runs.ticks, earlier):
                self._leave_unjudged(ident, NotJudged(timetable.contract, event, gap), owner.suffix if owner else "")
                continue
            self._unsent.append(event)
            self._missed[ident] = ((slot // 10**6, event["job"]), *self._missed[ident])[:_SHOWN]
            SERVICE_LOG.event("run_missed", f"{event['job']}: {event['word']}", "warning")
        if timetable.unjudged:
            self._report_unjudged(ident, timetable.unjudged, runs.blind_until)
            hidden = {slot // 10**6: 1 for slot in timetable.unjudged}
            record_unjudged(self._notes.notes, timetable.contract, hidden, self._clock.wall_ns())
            timetable.unjudged = []
        if missed or timetable.since != since or timetable.upto - self._said.get(ident, 0) >= _HOUR:
            self._unsaid.add(ident)
        self._wake(ident, timetable)
        return len(missed)

    def _missed_run(self, timetable: Timetable, slot: int, owner: Owner | None) -> dict[str, Any]:
        others = self._selectors[timetable.contract.tenant]
        event = missed_run(timetable, slot, others, owner)
        with suppress(Retry):  # A busy index must not delay the miss. Alerting looks for the labels again.
            return self._series.labelled(timetable.contract, event, others) if self._series else event
        return event

    def _leave_unjudged(self, ident: str, found: NotJudged, suffix: str) -> None:
        self._not_judged(found)
        slot, waiting = int(found.event["slot"]), self._gap_slots[ident]
        self._gap_slots[ident] = (GapSlot(slot // 10**6, suffix), *waiting)[:MAX_GAP_SLOTS]
        self._record_gap_slot(ident, found.contract, slot // 10**6)
        if not waiting or waiting[0].slot != slot // 10**6:
            self._report_unjudged(ident, [slot], found.gap[0])

    def _record_gap_slot(self, ident: str, contract: Contract, slot_ms: int) -> None:
        owners = {row.owner for row in self._gap_slots[ident] if row.slot == slot_ms}
        record_unjudged(self._notes.notes, contract, {slot_ms: len(owners)}, self._clock.wall_ns())

    def _review_lost(self, gap: Gap) -> None:
        """After a failover, the notes can list misses that were decided in the gap, whose jobs were lost with it."""
        for ident, timetable in self._timetables.items():
            lost = [row for row in self._missed[ident] if gap[0] < timetable.closes_at(row[0] * 10**6) <= gap[1]]
            for slot, job in reversed([row for row in lost if not self._has_job(row[1])]):
                event = self._missed_run(timetable, slot * 10**6, None) | {"job": job}
                self._missed[ident] = tuple([row for row in self._missed[ident] if row[1] != job])
                self._leave_unjudged(ident, NotJudged(timetable.contract, event, gap), job.partition("~")[2])
        self._reviewed_gap = gap

    def _resumed(self, ident: str, contract: Contract, earlier: Timetable | None, note: Decided | None) -> Timetable:
        """A new contract owes nothing before now, even if the input is being read from days ago."""
        now = max(self._clock.wall_ns(), self._runs.log_time if self._runs is not None else 0)
        self._missed.setdefault(ident, note.missed if note is not None else ())
        self._unjudged.setdefault(ident, note.unjudged if note is not None else ())
        self._gap_slots.setdefault(ident, note.gap_slots if note is not None else ())
        if note is not None and note.gap is not None:
            self._noted_gaps.add((note.gap[0] * 10**6, note.gap[1] * 10**6))
        self._unsaid.add(ident)
        self._retired.discard(ident)
        if earlier is not None:
            resumed = timetable_for(contract, earlier.upto, earlier.since, owners_of(earlier))
        elif note is not None:
            resumed = timetable_for(contract, note.upto * 10**6, note.since * 10**6, note.owners)
        else:
            return timetable_for(contract, now)
        resumed.lacks_starts = earlier.lacks_starts if earlier else bool(note and note.lacks_starts)
        return resumed

    def _retire(self, notes: dict[str, Decided]) -> None:
        """Let the notes of removed contracts expire, so that applying one again reports no runs from in between."""
        now = self._clock.wall_ns()
        for ident in notes.keys() - self._retired:
            TIMETABLES.put(self._notes.notes, ident, notes[ident], now, ends=now + RETIRED_NS)
            for kept in (self._missed, self._unjudged, self._said, self._blind, self._gap_slots):
                kept.pop(ident, None)
        self._retired = set(notes)

    def _read_again(self) -> None:
        """Read from before the first run that may fill an undecided slot."""
        runs, self._runs = self._runs, None
        if runs is not None:
            runs.close()
        first = min(timetable.upto - timetable.grace for timetable in self._timetables.values()) - _HOUR
        partitions = self._site.genesis.partitions
        topic = self._site.names.topic("input")
        starts = offsets_at(self._site.kafka, topic, range(partitions), max(0, first // 10**6))
        heads = start_offsets(self._site.kafka, topic, range(partitions))
        at_head = [partition for partition, offset in starts.items() if offset <= heads[partition]]
        self._runs = InputRuns(self._site.reader("input", starts), partitions, at_head)
        self._runs.ticks.add_gaps([*self._noted_gaps, *(runs.ticks.gaps if runs is not None else ())])
        self._runs.contracts, self._reading_since = self._selectors, self._clock.wall_ns()

    def _report_unjudged(self, ident: str, hidden: list[int], blind_until: int) -> None:
        """Slots from the same gap in the input form one period, even if they are decided in several steps."""
        periods = self._unjudged[ident]
        period = Unjudged(hidden[0] // 10**6, hidden[-1] // 10**6, len(hidden))
        if periods and self._blind.get(ident) == blind_until:
            period, periods = Unjudged(periods[0].first, period.last, periods[0].slots + period.slots), periods[1:]
        self._blind[ident], self._unjudged[ident] = blind_until, (period, *periods)[:_SHOWN]
        self._unsaid.add(ident)
        self.unjudged += len(hidden)
        text = (
            f"{ident}: {counted(len(hidden), 'expected run')} from {moment(hidden[0])} to {moment(hidden[-1])} cannot "
            "be judged, because reports from that time may be missing; check them with 'finality jobs list'"
        )
        SERVICE_LOG.event("runs_not_judged", text, "warning")

    def _send(self) -> None:
        self._events.send(self._unsent)
        self._unsent.clear()
        gaps = self._runs.ticks.gaps if self._runs is not None else []
        gap = (gaps[-1][0] // 10**6, gaps[-1][1] // 10**6) if gaps else None
        for ident in self._unsaid:
            timetable = self._timetables.get(ident)
            if timetable is not None:
                contract = timetable.contract
                upto, since = timetable.upto // 10**6, timetable.since // 10**6
                found = self._missed[ident], self._unjudged[ident], since, owners_of(timetable), timetable.lacks_starts
                says = Decided(contract.tenant, contract.name, upto, *found, self._gap_slots[ident], gap)
                self._said[ident] = timetable.upto
                TIMETABLES.put(self._notes.notes, ident, says, self._clock.wall_ns())
        self._unsaid.clear()

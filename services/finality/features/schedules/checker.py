"""Checks the schedules of all contracts against the input log, and writes the results to that log as events.

For a slot (a scheduled start time) that stayed empty, the checker sends the event of a placeholder job, which misses
its contract. The miss therefore has an outcome and a proof like any other, and alerts and actions follow. A run is sent
its slot if a deadline counts from there, and its finish time under `finishBy`. An event that is sent again changes
nothing. A checkpoint in the notes topic records how far the slots were decided, so that another validator can continue.

`contract_versions.py` tracks which version of a contract was in force when, `schedule_version_periods.py` assigns each
slot and run to one version, and `contract_schedule.py` holds the state of one contract. Times are ns UTC.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import contextmanager
from heapq import heappop, heappush
from typing import Any

from finality.calendar.days_off import NEVER
from finality.clock import NS_PER_DAY, NS_PER_HOUR, NS_PER_MINUTE, NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.core.errors import IntegrityFault
from finality.core.interfaces import Clock
from finality.core.log.ticks import Gap
from finality.core.notes import Followed
from finality.core.series_aliases import NO_ALIASES
from finality.features.schedules.contract_schedule import ContractSchedule, Surroundings
from finality.features.schedules.contract_versions import ContractVersions, Place
from finality.features.schedules.expected_runs import RETIRED_NS, TIMETABLES, Decided, decided_in, timetable_id
from finality.features.schedules.input_runs import InputRuns, Rereader, read_runs
from finality.features.schedules.long_past import LongPast
from finality.features.schedules.outage_history import record_outages
from finality.features.schedules.outage_slots import NotJudged
from finality.features.schedules.slot_pauses_and_labels import SeriesSlots
from finality.features.schedules.started_runs import Begun
from finality.features.schedules.timetable import StartedRun
from finality.features.schedules.validation_and_slots import fault_of
from finality.index.read_index import IndexReader
from finality.runtime.failed_items import SetAside
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.tasks import STEP_BUDGET_NS
from finality.runtime.tenant_queue import TenantQueue
from finality.site.contract_changes import ContractHistory
from finality.site.internal_events import OwnEvents
from finality.site.open_site import OpenSite

# While the contracts stay the same, their stored checkpoints are compared with them this often.
_REVIEW_NS = 5 * NS_PER_MINUTE
_CHANGE_WAIT_NS = NS_PER_MINUTE // 2  # A command that changes nothing may never reach `watch`.
_REMOVAL_LEEWAY_NS = NS_PER_MINUTE  # A removal withdraws a slot that a running validator was just about to report.


class ScheduleChecker:
    """Detects scheduled runs that never started, at the active site. Its caller keeps `notes` up to date.

    - `known_until`: returns, for a contract and a log time, the time before which all its runs have arrived.
    - `held_by`: see `_WakeQueue`.
    - `not_judged`: is called for each empty slot that falls into an outage.
    - `jobs`: the job index. Without it, only the runs that are read from the input log are known.
    - `events`: sends the results, if the usual sender should not. The checker closes it.

    Slots after the time that `known_until` returns are not decided yet.
    """

    def __init__(
        self,
        site: OpenSite,
        notes: Followed,
        clock: Clock,
        known_until: Callable[[Contract, int], int] = lambda contract, log_time: log_time,
        held_by: Callable[[Contract], Hashable] = lambda contract: None,
        not_judged: Callable[[NotJudged], None] = lambda slot: None,
        jobs: IndexReader | None = None,
        series: SeriesSlots | None = None,
        events: OwnEvents | None = None,
    ) -> None:
        self._site = site
        self._clock = clock
        self._known_until = known_until
        versions = ContractVersions(lambda: series.aliases if series else NO_ALIASES)
        self._shared = Surroundings(notes, clock, not_judged, jobs, series, versions=versions)
        self._unmatched: deque[tuple[Begun, bool]] = deque()  # The flag marks a run of a replaced version.
        self._schedules: dict[str, ContractSchedule] = {}  # by checkpoint ID
        self._matched: set[str] = set()  # These schedules have taken runs, and have not sent their evidence.
        self._is_matching = False  # whether the last batch of input still has runs to match or evidence to send
        self._unsaved: set[str] = set()
        self._retired: set[str] = set()
        self._closing: set[str] = set()  # A replaced version of these contracts selects other runs, and has open slots.
        self._queue = _WakeQueue(self._complete_until, held_by)
        self._due = TenantQueue()  # These schedules are due, but the last step ran out of time.
        self._events = events or OwnEvents(site)

        self._runs: InputRuns | None = None
        self._long_past = LongPast(site)
        self._current_from = 0
        # Runs since an edit may be waiting for their finish time, so they must not queue behind a long pass.
        self._recent = Rereader(site, clock)
        self._earlier = Rereader(site, clock)
        self._noted_gaps: set[Gap] = set()  # They may be older than the input that is read after a start.
        self._reviewed_gap = (0, 0)

        self._watched: tuple[list[Contract], tuple[int, int] | None] = ([], None)
        self._changing: dict[Place, tuple[tuple[int, int], int]] = {}  # a command, and until when to wait for it
        self._review_at = 0
        self._invalid: set[str] = set()  # the versions whose schedules cannot be evaluated here
        self._failed = SetAside("the schedule of contract", clock)
        self._dropped: set[str] = set()  # the failed schedules that are still to be rebuilt

    @property
    def unjudged(self) -> int:
        """The number of slots that could not be judged, because their reports may have been lost."""
        return self._shared.unjudged

    @property
    def version_7_since(self) -> int:
        """See `Surroundings`."""
        return self._shared.version_7_since

    @property
    def is_behind(self) -> bool:
        """Whether an event or a schedule checkpoint is still to be written."""
        return bool(self._shared.unsent or self._unsaved)

    @property
    def is_current(self) -> bool:
        """Whether the checker knows the contracts, has caught up with the input log since it started, and has no unsent
        events.
        """
        has_read = self._runs is None or self._runs.log_time >= self._current_from
        waiting = (self._schedules.get(timetable_id(*place)) for place in self._long_past.places)
        has_read &= not any(schedule is not None and schedule.runs_need_evidence for schedule in waiting)
        return bool(self._review_at) and has_read and not self._shared.unsent and not self._unmatched

    @property
    def unread(self) -> int:
        """The number of input records that the checker has yet to read, as far as that is known."""
        return self._long_past.unread + (self._runs.unread if self._runs is not None else 0)

    def watch(self, contracts: Iterable[Contract], history: ContractHistory | None = None) -> None:
        """Set the contracts whose schedules are checked. Raises `DependencyError`.

        `contracts` are all applied contracts, and `history` must be at least as new as they are.
        """
        now_ns = self._clock.wall_ns()
        self._shared.version_7_since = history.version_7_since if history else 0
        watched = (list(contracts), history.last if history else None)
        is_same = watched == self._watched and (self._runs is not None or not self._schedules)
        is_same = is_same and all(map(self._failed.is_waiting, self._dropped))
        if is_same and now_ns < self._review_at:
            return
        notes = decided_in(self._shared.notes.notes, now_ns)
        if not is_same:
            self._shared.versions.update(watched[0], history, now_ns)
            self._update(watched[0], notes, now_ns)
        self._retire(notes, now_ns)
        self._watched = watched
        self._review_at = now_ns + _REVIEW_NS

    def step(self) -> int:
        """Read new input, detect missed slots and send the resulting events. Return the number of runs and misses
        found.

        A batch of input may take several steps, and each of them counts as at least one run, so that the caller does
        not sleep. After a `DependencyError`, call it again.
        """
        if (runs := self._runs) is None:
            return 0
        if not self._is_matching:
            self._reread(self._earlier)
            self._reread(self._recent)
            try:
                runs = self._read_input(runs)
            except IntegrityFault as fault:
                if fault.name != "RETENTION_OVERTOOK":
                    raise
                self._open_input()
                return 0
        self._is_matching = True
        found = self._match_runs()
        if self._unmatched or self._matched:
            return max(found, 1)
        self._is_matching = False
        if (gaps := runs.ticks.gaps) and gaps[-1] != self._reviewed_gap:
            for ident, schedule in self._schedules.items():
                schedule.review(gaps[-1])
                self._wake(ident)
            recent = [gap for gap in gaps if gap[1] > self._reviewed_gap[0]]
            record_outages(self._shared.notes.notes, recent, self._clock.wall_ns())
            self._reviewed_gap = gaps[-1]
        found += self._decide(runs)
        self._send(runs)
        return found

    def send(self, event: dict[str, Any]) -> None:
        """Queue an event, which the next step sends."""
        self._shared.unsent.append(event)

    def close(self) -> None:
        """Close the connections. The next validator detects again whatever was not sent."""
        if self._runs is not None:
            self._runs.close()
        self._runs = None
        self._long_past.close()
        self._unmatched.clear()
        self._recent.close()
        self._earlier.close()
        self._events.close()

    @contextmanager
    def _guard(self, ident: str, resolves: bool = False) -> Iterator[None]:
        """Catch an error in one schedule, so that the others continue.

        The failed schedule may have lost a run or a slot, so it is dropped and rebuilt from its checkpoint.
        """
        with self._failed.guard(ident, resolves):
            try:
                yield
            except Exception:
                self._schedules.pop(ident, None)
                self._dropped.add(ident)
                raise

    @contextmanager
    def _working_on(self, ident: str, resolves: bool = False) -> Iterator[ContractSchedule]:
        with self._guard(ident, resolves):
            yield self._schedules[ident]
            self._wake(ident)

    def _update(self, contracts: list[Contract], notes: dict[str, Decided], now_ns: int) -> None:
        applied = {timetable_id(contract.tenant, contract.name): contract for contract in contracts}
        removed = self._removed_places(notes, now_ns)
        self._schedules = {ident: one for ident, one in self._schedules.items() if ident in applied or ident in removed}
        self._dropped = set()
        for ident, contract in applied.items():
            if contract.expect is not None or ident in self._schedules or ident in notes:
                with self._guard(ident):
                    self._report_fault(ident, contract)
                    self._follow(ident, (contract.tenant, contract.name), notes.get(ident), now_ns)
        for ident, place in removed.items():
            with self._guard(ident):
                self._follow(ident, place, notes.get(ident), now_ns)
        if not self._schedules:
            self.close()
        elif self._runs is None:
            self._open_input()
            if not notes and not any(schedule.contract.finish_by for schedule in self._schedules.values()):
                self._current_from = 0  # These are the site's first schedules, and no run waits for them.
        self._select_former()

    def _removed_places(self, notes: dict[str, Decided], now_ns: int) -> dict[str, Place]:
        """Return the removed contracts that may have undecided slots, by checkpoint ID.

        A schedule starts only before the input is opened, because a reader of earlier input has only applied contracts.
        """
        found = {}
        for place, removed_ns in self._shared.versions.removals().items():
            ident = timetable_id(*place)
            may_start = self._runs is None and (ident in notes or now_ns - removed_ns < NS_PER_DAY)
            if may_start or ident in self._schedules:
                found[ident] = place
        return found

    def _follow(self, ident: str, place: Place, note: Decided | None, now_ns: int) -> None:
        """Bring a schedule to the newest version of its contract, and request the input that it has not seen."""
        versions = self._shared.versions.of(place)
        schedule = self._schedules.pop(ident, None)
        is_new_version = schedule is None or schedule.periods.latest is not versions[-1]
        is_just_removed = False
        if schedule is None or schedule.periods.latest not in versions:
            schedule = self._start(place, note, now_ns)
        elif is_new_version:
            self._edit(schedule)
            schedule.forget_series()
            is_just_removed = schedule.periods.latest.contract is None
        if not (schedule.periods.open() or is_just_removed):  # The checkpoint must record what a removal has withdrawn.
            return
        self._schedules[ident] = schedule
        self._retired.discard(ident)
        schedule.update_owners(is_new_version)
        if is_new_version and (early := schedule.periods.early_start()):
            self._earlier.request(place, early - NS_PER_HOUR)
        self._wake(ident)

    def _start(self, place: Place, note: Decided | None, now_ns: int) -> ContractSchedule:
        log_time = 0 if self._runs is None else self._runs.log_time
        schedule = ContractSchedule(place, self._shared, note, max(now_ns, log_time))
        if note is not None and note.gap is not None:
            self._noted_gaps.add((note.gap[0] * NS_PER_MS, note.gap[1] * NS_PER_MS))
        if self._runs is not None and schedule.periods.open():
            self._recent.request(place, max(schedule.periods.latest.since, now_ns - NS_PER_HOUR) - NS_PER_MINUTE)
            first = schedule.periods.first_run_time()
            if note is not None or first > schedule.periods.all[-1].since or first < now_ns - NS_PER_HOUR:
                self._earlier.request(place, first - NS_PER_HOUR)
        return schedule

    def _edit(self, schedule: ContractSchedule) -> None:
        """Apply a contract's new versions to its schedule, and reread the runs that were read under the old
        one since.
        """
        versions = self._shared.versions.of(schedule.place)
        added = versions[versions.index(schedule.periods.latest) + 1 :]
        since = min(added[0].since, schedule.periods.unsettled_since())
        for version in added:
            schedule.periods.add(version, _REMOVAL_LEEWAY_NS)
        schedule.is_changed = True
        self._recent.request(schedule.place, since - NS_PER_MINUTE)

    def _report_fault(self, ident: str, contract: Contract) -> None:
        """Report a schedule that cannot be evaluated here, for example because of a missing time zone or holidays."""
        if contract.expect is None or contract.version in self._invalid:
            return
        field, reason, advice = fault_of(contract.expect)
        if field:
            self._invalid.add(contract.version)
            text = f"{ident} is not monitored, because expect.{field} {reason}; {advice}"
            SERVICE_LOG.event("schedule_not_monitored", text, "error")

    def _select_former(self) -> None:
        former = {ident: one for ident, row in self._schedules.items() if (one := row.periods.former_selection())}
        self._closing = set(former)
        if self._runs is not None:
            self._runs.former = self._shared.versions.selectors_with(list(former.values())) if former else {}

    def _retire(self, notes: dict[str, Decided], now_ns: int) -> None:
        """Set an expiry on the stored checkpoints of removed contracts and schedules."""
        unused = notes.keys() - self._schedules.keys() - self._dropped
        for ident in unused - self._retired:
            TIMETABLES.put(self._shared.notes.notes, ident, notes[ident], now_ns, ends=now_ns + RETIRED_NS)
        self._retired = unused

    def _open_input(self) -> None:
        """Open the input log before the first run that may fill an undecided slot, except for the long past."""
        gaps = list(self._noted_gaps)
        former = {} if self._runs is None else self._runs.former
        if self._runs is not None:
            gaps += self._runs.ticks.gaps
            self._runs.close()
        self._runs = None
        starts = {
            schedule.place: schedule.periods.first_run_time() - NS_PER_HOUR for schedule in self._schedules.values()
        }
        self._runs = read_runs(self._site, self._long_past.plan(starts, self._clock.wall_ns()))
        self._runs.ticks.add_gaps(gaps)
        self._runs.contracts_at = self._shared.versions.selectors_at
        self._runs.former = former
        self._current_from = self._clock.wall_ns()
        self._matched.update(self._schedules)  # This wakes those that were waiting for the long past.

    def _read_input(self, main: InputRuns) -> InputRuns:
        """Read a batch of new input and one of the long past, and return the main reader, which may be another."""
        past = self._long_past
        if not past.is_near(main):
            self._queue_runs(main.step(), main, lambda place: place not in past)
            self._await_changes(main.changes)
        if (second := past.reader(main)) is None:
            return main
        runs, places = second
        self._queue_runs(runs.step(main.offsets), runs, places.__contains__)
        self._runs = past.replace(main)
        if self._runs is runs:
            self._matched.update(timetable_id(*place) for place in places)  # This wakes them.
        return self._runs

    def _queue_runs(self, found: list[Begun], runs: InputRuns, serves: Callable[[Place], bool]) -> None:
        for batch, is_former in ((found, False), (runs.former_runs, True)):
            self._unmatched.extend((begun, is_former) for begun in batch if serves((begun.tenant, begun.contract)))

    def _reread(self, rereader: Rereader) -> None:
        begun, complete = rereader.step(self._shared.versions.current)
        self._unmatched.extend((one, False) for one in begun)
        for place, blind_until in complete.items():
            if (ident := timetable_id(*place)) in self._schedules:
                with self._working_on(ident) as schedule:
                    schedule.blind_until = max(schedule.blind_until, blind_until)

    def _match_runs(self) -> int:
        """Match the runs that have been read to their slots.

        If the time is up or the job index is unavailable, the rest wait for the next step, and no slot is decided
        before them.
        """
        found = 0
        end = self._clock.monotonic_ns() + STEP_BUDGET_NS
        while self._unmatched:
            if self._clock.monotonic_ns() >= end:
                return found
            (tenant, name, run), is_former = self._unmatched[0]
            ident = timetable_id(tenant, name)
            if ident in self._schedules and (not is_former or ident in self._closing):
                rivals: list[StartedRun] = []
                with self._failed.guard(ident, resolves=False):
                    run, rivals = self._schedules[ident].look_up(run)
                self._matched.add(ident)
                with self._guard(ident):
                    if is_former:
                        self._schedules[ident].take_former(run)
                    else:
                        found += self._schedules[ident].take(run, rivals)
            self._unmatched.popleft()
        self._matched &= self._schedules.keys()
        for ident in sorted(self._matched):
            with self._working_on(ident) as schedule:
                schedule.send_evidence()
            self._matched.remove(ident)
            if self._clock.monotonic_ns() >= end:
                break
        return found

    def _await_changes(self, changes: dict[Place, tuple[int, int]]) -> None:
        """Hold back the slots of the contracts that the input log has changed, until `watch` has those changes.

        The fold already uses the new version, so a placeholder for the old one could become a miss without a contract.
        """
        if (known := self._watched[1]) is None:
            return
        now_ns = self._clock.monotonic_ns()
        for place, command in changes.items():
            earlier, until = self._changing.get(place, (command, now_ns + _CHANGE_WAIT_NS))
            self._changing[place] = (max(earlier, command), until)
        self._changing = {place: row for place, row in self._changing.items() if row[0] > known and row[1] > now_ns}

    def _decide(self, runs: InputRuns) -> int:
        found = 0
        self._due.extend(self._queue.due(runs.log_time))
        end = self._clock.monotonic_ns() + STEP_BUDGET_NS
        while self._due and self._clock.monotonic_ns() < end:
            ident = self._due.peek()
            self._due.advance()
            if ident not in self._schedules or self._is_rereading(self._schedules[ident].place):
                continue  # The end of the pass wakes it again.
            with self._working_on(ident, resolves=True) as schedule:
                if schedule.place in self._changing:
                    continue  # It stays due.
                complete_until = self._complete_until(schedule.contract, runs.log_time)
                found += schedule.decide(complete_until, runs.ticks, runs.blind_until)
            if ident in self._closing and not schedule.periods.former_selection():
                self._select_former()
        return found

    def _is_rereading(self, place: Place) -> bool:
        return place in self._recent or place in self._earlier or place in self._long_past

    def _wake(self, ident: str) -> None:
        schedule = self._schedules[ident]
        self._queue.wake(ident, schedule.contract, schedule.wake_time())
        if schedule.is_changed:
            self._unsaved.add(ident)

    def _complete_until(self, contract: Contract, log_time: int) -> int:
        read = log_time if self._runs is None else self._runs.ticks.complete_until(contract.tenant, contract.source)
        return min(read, self._known_until(contract, log_time))

    def _send(self, runs: InputRuns) -> None:
        """Send the pending events, and then store the changed checkpoints.

        A slot must not be recorded as decided before its event is stored.
        """
        self._events.send(self._shared.unsent)
        self._shared.unsent.clear()
        gap = runs.ticks.gaps[-1] if runs.ticks.gaps else None
        for ident in self._unsaved & self._schedules.keys():
            schedule = self._schedules[ident]
            TIMETABLES.put(self._shared.notes.notes, ident, schedule.note(gap), self._clock.wall_ns())
            schedule.mark_noted()
            if schedule.periods.latest.contract is None and not schedule.periods.open():
                del self._schedules[ident]
        self._unsaved.clear()


class _WakeQueue:
    """Orders timetables by the log time at which they next need attention, so that idle ones cost nothing.

    Contracts of one tenant and source share a heap, because a collector that lags delays all of them alike. For
    `known_until`, see `ScheduleChecker`. It must depend only on a contract's tenant, source and `held_by`, which
    separates the contracts that wait for different items of a collector.
    """

    def __init__(
        self, known_until: Callable[[Contract, int], int], held_by: Callable[[Contract], Hashable] = lambda row: None
    ) -> None:
        self._known_until = known_until
        self._held_by = held_by
        self._heaps: dict[tuple[str, str | None, Hashable], tuple[Contract, list[tuple[int, str]]]] = {}
        self._times: dict[str, int] = {}  # Any other entry of the heaps is outdated.
        self._earliest = NEVER

    def wake(self, ident: str, contract: Contract, at: int) -> None:
        """Schedule the timetable `ident` to be checked at the log time `at`, unless it is already scheduled earlier."""
        if at < self._times.get(ident, NEVER):
            self._times[ident] = at
            group = contract.tenant, contract.source, self._held_by(contract)
            heappush(self._heaps.setdefault(group, (contract, []))[1], (at, ident))
            self._earliest = min(self._earliest, at)

    def due(self, log_time: int) -> list[str]:
        """Remove and return the timetables whose time has come."""
        if log_time < self._earliest:
            return []
        found = []
        for contract, heap in self._heaps.values():
            known = self._known_until(contract, log_time) if heap and heap[0][0] <= log_time else -1
            while heap and heap[0][0] <= known:
                at, ident = heappop(heap)
                if self._times.get(ident) == at:
                    del self._times[ident]
                    found.append(ident)
        self._earliest = min((heap[0][0] for _, heap in self._heaps.values() if heap), default=NEVER)
        return found

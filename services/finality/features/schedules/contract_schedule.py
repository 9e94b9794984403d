"""Tracks one contract's schedule: it matches runs to slots, and reports each empty slot as missed or not judged."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from finality.calendar.days_off import NEVER
from finality.clock import NS_PER_HOUR, NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.core.contracts.schedule_fields import NO_ACTION_METRIC
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.errors import Retry, UsageError
from finality.core.interfaces import Clock
from finality.core.log.ticks import Completeness, Gap
from finality.core.notes import Followed
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.schedules.companions import Companions
from finality.features.schedules.contract_versions import ContractVersions, Place
from finality.features.schedules.expected_runs import Decided, GapSlot, timetable_id
from finality.features.schedules.known_runs import (
    ObservedStarts,
    has_scheduled_run,
    known_runs,
    latest_runs,
    retries_failure,
    runs_between,
    with_stored_start,
)
from finality.features.schedules.missed_run_events import in_silence, is_selected, missed_run, under_version
from finality.features.schedules.outage_slots import (
    NotJudged,
    SlotRecord,
    ends_earlier_slot,
    gap_over,
    interval_filled_late,
)
from finality.features.schedules.per_series import PerSeries, owners_of
from finality.features.schedules.run_facts import MAX_OWNERS
from finality.features.schedules.schedule_version_periods import Period, Periods
from finality.features.schedules.slot_assignment import SKEW
from finality.features.schedules.slot_pauses_and_labels import SeriesSlots
from finality.features.schedules.timetable import Owner, Placed, StartedRun, Timetable, evidence_for
from finality.features.schedules.unjudged_slots import record_unjudged
from finality.features.schedules.unscheduled_triggers import ScheduledSeries
from finality.index.missed_slot_facts import HAD_OTHER_RUN, OTHER_RUN_REMARK
from finality.index.missed_slots import derived_slots
from finality.index.read_index import IndexReader
from finality.index.slot_keys import NEEDS_SCHEDULER
from finality.runtime.failed_items import report_item
from finality.runtime.service_log import SERVICE_LOG

_MAX_UNSCHEDULED = 16
_RECOUNT_EVERY_NS = 10 * 10**9
_RECOUNT_FOR_NS = 120 * 10**9  # The job index has judged a late report this long after `settle`.


@dataclass
class Surroundings:
    """The dependencies of `ScheduleChecker`, and the state that the schedules of all contracts share.

    `unsent` holds the events that the checker has yet to send, and `unjudged` counts the slots that could not be
    judged. Companions and implied time limits apply from `version_7_since`, because an older fold would start actions
    for the former and ignore the latter.
    """

    notes: Followed
    clock: Clock
    not_judged: Callable[[NotJudged], None]
    jobs: IndexReader | None
    series: SeriesSlots | None
    versions: ContractVersions = field(default_factory=ContractVersions)
    unsent: list[dict[str, Any]] = field(default_factory=list)
    unjudged: int = 0
    version_7_since: int = NEVER


class ContractSchedule:
    """The state of one contract's schedule, resumed from its stored checkpoint (`note`) if it has one. Times are ns
    UTC.

    `is_changed` means that the checkpoint is outdated. Input of this contract from before `blind_until` may be missing.
    """

    def __init__(self, place: Place, shared: Surroundings, note: Decided | None, now_ns: int) -> None:
        self.place = place
        self.periods = Periods(shared.versions.of(place), note, now_ns)
        self.is_changed = True
        self.blind_until = 0
        self._shared = shared
        self._record = SlotRecord(timetable_id(*place), note)
        self._starts = ObservedStarts(note.observed_starts if note else {})
        self._noted_upto = 0
        self._recount_at = NEVER  # when to correct the list of missed slots from the job index
        self._recount_until = 0
        self._aliases = NO_ALIASES
        self._started = now_ns
        self._removed_selectors: SelectorIndex | None = None
        self._unscheduled: tuple[StartedRun, ...] = ()  # the latest runs that can fill no slot
        self._taken: dict[
            Timetable, tuple[Period, dict[str, StartedRun]]
        ] = {}  # the runs that `send_evidence` has yet to see
        self._scheduled = ScheduledSeries(self._has_scheduled_run)

    @property
    def contract(self) -> Contract:
        """The newest version of the contract that has a schedule."""
        return self.periods.all[-1].timetable.contract

    @property
    def runs_need_evidence(self) -> bool:
        """Whether the outcome of a run can depend on the finish time or the slot that the checker sends it."""
        contracts = (period.timetable.contract for period in self.periods.open())
        return any(contract.finish_by or contract.deadline for contract in contracts)

    def forget_series(self) -> None:
        """Forget which series have scheduled runs, because the contract may select other runs after an edit."""
        self._scheduled = ScheduledSeries(self._has_scheduled_run)

    def update_owners(self, is_new_version: bool) -> None:
        """Learn from the stored runs whether they report starts.

        Drop the expected series that another contract selects. Under `per: series`, add those that have run before.
        """
        period = self.periods.all[-1]
        timetable = period.timetable
        if is_new_version and timetable.starts.state == "unknown" and self._shared.jobs is not None:
            with suppress(Retry):
                for run in latest_runs(self._shared.jobs, timetable.contract):
                    timetable.starts.learn(run)
        if not isinstance(timetable, PerSeries | Companions) or period.until != NEVER:
            return
        self._follow_renames()
        if is_new_version and isinstance(timetable, PerSeries):
            timetable.enrol_stored(list(self._stored_runs(timetable)))
        series = self._shared.series if is_new_version else None  # It has not seen an undo from before its start.
        for note in timetable.notes():
            is_undone = series is not None and series.has_lost_its_runs(self.place[0], note.owner.key[0], note.last)
            if is_undone or not is_selected(timetable.contract, note.owner, self._selectors):
                timetable.retire(note.owner)

    def look_up(self, run: StartedRun) -> tuple[StartedRun, list[StartedRun]]:
        """Return a run with its stored start, and the stored runs that may have filled its decided slots.

        Raises `Retry` for a busy index.
        """
        if (jobs := self._shared.jobs) is None:
            return run, []
        aliases = self._follow_renames()
        run = with_stored_start(jobs, run).under(aliases, self.place[0])
        if retries_failure(jobs, run):
            run = run._replace(cannot_be_early=True)
        timetable = self.periods.of_run(run).timetable_of(run)
        period = timetable.unknown_period(run, self._started)
        stored = runs_between(jobs, timetable.contract, run, period) if period else ()
        rivals = [rival.under(aliases, self.place[0]) for rival in stored]
        return run, sorted(rivals, key=lambda rival: rival.job == run.job)  # Placing it last shows whom it displaces.

    def take(self, run: StartedRun, rivals: Iterable[StartedRun] = ()) -> bool:
        """Match a run to a slot, and return True if it fills one. Both arguments come from `look_up`.

        A run that fills no slot of the schedule in force may be an early run for the first slot of a later schedule.
        """
        first = self.periods.all[0]
        if 0 < run.open_since < min(run.at, first.since - first.timetable.grace):  # It is older than the schedule.
            run = run._replace(at=run.open_since, is_ending=False)
        run = self._scheduled.classify(self._starts.track(run))
        if run.is_unscheduled and not run.is_success:
            self._unscheduled = (*self._unscheduled[1 - _MAX_UNSCHEDULED :], run)
        own = self.periods.of_run(run)
        self._plan_recount(own.timetable, run)
        others = [
            period
            for period in self.periods.open()
            if period is not own and (period.since > own.since or period.timetable.schedule.is_rolling)
        ]
        filled = self._fill(run, [own, *others], [self._scheduled.classify(rival) for rival in rivals])
        period = filled or own
        runs = self._taken.setdefault(period.timetable_of(run), (period, {}))[1]
        if not run.is_repeat or run.is_cancelled or run.job in runs:
            runs[run.job] = run
        return filled is not None and not run.is_repeat

    def take_former(self, run: StartedRun) -> None:
        """Match a run that only a replaced contract version selects to that version's remaining slots."""
        run = self._starts.track(run.under(self._follow_renames(), self.place[0]))
        own = self.periods.of_run(run)
        for period in self.periods.all:
            if period.until != NEVER and (period is own or (period.is_open and period.timetable.schedule.is_rolling)):
                self._fill(self._scheduled.classify(run), [period], [])
                period.timetable_of(run).moved()

    def send_evidence(self) -> None:
        """Queue the slots and finish times of the runs that were taken, and of those that they have displaced.

        Calling this once for many runs keeps their order of arrival from affecting what they are sent.
        """
        for timetable, (period, runs) in self._taken.items():
            changes = [timetable.placed(run) for run in runs.values()]
            others = [placed for placed in timetable.moved() if placed.run.job not in runs]
            changes += [placed for placed in others if period.timetable_of(placed.run) is timetable]
            for placed in changes:
                self._send_evidence(period, timetable, placed)
        self._taken = {}

    def decide(self, complete_until: int, ticks: Completeness, blind_until: int) -> int:
        """Report the slots that have stayed empty up to `complete_until`, and return their number."""
        self._follow_renames()
        blind_until = max(blind_until, self.blind_until)
        if self._recount_at <= complete_until:
            self._recount(complete_until)
        return sum(self._decide(period, complete_until, ticks, blind_until) for period in self.periods.open())

    def review(self, gap: Gap) -> None:
        """Reclassify as not judged the missed slots in an ingest gap whose placeholder jobs a failover has lost."""
        jobs = self._shared.jobs
        for slot_ms, job in reversed(self._record.missed):
            timetable = self.periods.of_slot(slot_ms * NS_PER_MS).timetable
            if gap[0] < timetable.closes_at(slot_ms * NS_PER_MS) <= gap[1] and jobs is not None and not jobs.job(job):
                event = self._placeholder(timetable, slot_ms * NS_PER_MS, None) | {"job": job}
                self._record.remove_missed(job)
                self._leave_unjudged(NotJudged(timetable.contract, event, gap, timetable.series), job.partition("~")[2])

    def wake_time(self) -> int:
        """Return the log time at which to check the schedule again.

        It is at least hourly, so that the checkpoint advances.
        """
        times = [self._recount_at]
        for period in self.periods.open():
            timetable = period.timetable
            self.is_changed |= timetable.is_changed
            timetable.is_changed = False
            if isinstance(timetable, PerSeries) and timetable.is_full:
                text = f"it has reached the limit of {MAX_OWNERS:,} series and label values; divide the contract"
                report_item(f"a further series of contract {timetable_id(*self.place)}", UsageError(text))
            times += [timetable.wake_time(), timetable.closes_at(timetable.upto) + NS_PER_HOUR]
            if period.until != NEVER:
                times.append(timetable.closes_at(period.until))
        return min(times)

    def note(self, gap: Gap | None) -> Decided:
        """Build the checkpoint from which another validator can continue this schedule.

        `gap` is the latest ingest gap.
        """
        last = self.periods.all[-1]
        closing = next((period.timetable for period in self.periods.open() if period.until != NEVER), None)
        return Decided(
            *self.place,
            upto=(last.timetable.upto if last.until == NEVER else last.until) // NS_PER_MS,
            missed=self._record.missed,
            unjudged=self._record.unjudged,
            since=last.timetable.since // NS_PER_MS,
            owners=owners_of(last.timetable),
            lacks_starts=last.timetable.lacks_starts,
            reporting=last.timetable.starts.state,
            gap_slots=self._record.gap_slots,
            gap=(gap[0] // NS_PER_MS, gap[1] // NS_PER_MS) if gap else None,
            earlier=(closing.upto // NS_PER_MS, closing.since // NS_PER_MS) if closing else None,
            observed_starts=self._starts.checkpoint(self.periods.first_run_time()),
            reopens_from=last.timetable.reopens_from // NS_PER_MS if isinstance(last.timetable, PerSeries) else 0,
        )

    def mark_noted(self) -> None:
        """Record that the schedule's checkpoint has been stored."""
        self.is_changed = False
        self._noted_upto = self.periods.all[-1].timetable.upto

    @property
    def _selectors(self) -> SelectorIndex:
        """The tenant's contracts, including this one even if it was removed."""
        versions = self._shared.versions
        if self.periods.latest.contract is not None:
            return versions.current[self.place[0]]
        if self._removed_selectors is None:
            self._removed_selectors = versions.selectors_with([self.contract])[self.place[0]]
        return self._removed_selectors

    def _plan_recount(self, timetable: Timetable, run: StartedRun) -> None:
        """Follow the job index for a while if a run may withdraw or move a slot that is listed as missed."""
        if not self._record.missed:
            return
        latest = max(slot_ms for slot_ms, _ in self._record.missed) * NS_PER_MS
        if (run.created or run.at) <= timetable.closes_at(latest) + timetable.schedule.interval:
            now_ns = self._shared.clock.wall_ns()
            self._recount_at = min(self._recount_at, now_ns)
            self._recount_until = now_ns + (timetable.contract.settle or 0) + _RECOUNT_FOR_NS

    def _recount(self, log_time: int) -> None:
        self._recount_at = log_time + _RECOUNT_EVERY_NS
        if (jobs := self._shared.jobs) is not None and jobs.catching_up:
            return
        with suppress(Retry):
            if jobs is not None:
                self.is_changed |= self._record.correct_missed(jobs.ask(derived_slots, self.place))
            if log_time >= self._recount_until:
                self._recount_at = NEVER

    def _follow_renames(self) -> Aliases:
        """Return the site's aliases, after applying a change of them to the series that are expected."""
        series = self._shared.series
        aliases = series.aliases if series else NO_ALIASES
        if series is None or aliases is self._aliases:
            return aliases
        if timetables := [one.timetable for one in self.periods.all if isinstance(one.timetable, PerSeries)]:
            # After an undo, a series is expected under its former name, unless its job has begun to use the new one.
            undone = {
                (tenant, new): former
                for (tenant, former), new in self._aliases.former.items()
                if tenant == self.place[0] and (tenant, former) not in aliases.former
                if series.reported_name(tenant, new) in ("", former)
            }
            for timetable in timetables:
                timetable.rename(Aliases(undone | aliases.former))
        self._aliases = aliases
        return aliases

    def _stored_runs(self, timetable: Timetable) -> Iterable[StartedRun]:
        contract = self.periods.latest.contract or timetable.contract
        runs = () if self._shared.jobs is None else known_runs(self._shared.jobs, contract, self._selectors)
        return (run.under(self._aliases, contract.tenant) for run in runs)

    def _has_scheduled_run(self, series: str) -> bool:
        contract = self.periods.latest.contract or self.contract
        return self._shared.jobs is not None and has_scheduled_run(self._shared.jobs, contract, self._selectors, series)

    def _fill(self, run: StartedRun, periods: list[Period], rivals: list[StartedRun]) -> Period | None:
        """Match a run to a slot in the first of `periods` that has one for it, and return that period.

        The run also restarts the rolling interval of every period that has one.
        """
        filled = None
        for period in periods:
            if period.is_open and bool(period.timetable.expect.success_every) != run.is_success:
                continue  # After such an edit, the old and the new version each read the run in their own way.
            if period.timetable.schedule.is_rolling:
                self._restart_interval(period, run)
            elif filled is None and self._fills(period, period.with_former_grace(run), rivals):
                filled = period
        return filled

    def _fills(self, period: Period, run: StartedRun, rivals: list[StartedRun]) -> bool:
        if isinstance(period.timetable, PerSeries):
            period.timetable.enrol(run)
        timetable = period.timetable_of(run)
        if rivals:
            timetable.recall(rival for rival in rivals if period.timetable_of(rival) is timetable)
        follows_gap = run.is_ending and ends_earlier_slot(timetable, self._unjudged_in(period, run), run)
        period.timetable.began(run._replace(cannot_be_early=True) if follows_gap else run)
        if timetable.emptied:  # A report that is read again must not decide its slot twice.
            timetable.emptied -= {*self._record.missed_by(run), *self._record.unjudged_for(run)}
        return period.has_slot(timetable.filled_by(run) or 0)

    def _restart_interval(self, period: Period, run: StartedRun) -> None:
        """Restart a rolling interval. A late report can also end one that was recorded as not judged."""
        period.timetable.began(run)
        timetable = period.timetable_of(run)
        waiting = self._unjudged_in(period, run)
        if not run.lacks_success and (unjudged := interval_filled_late(timetable, waiting, run)):
            self._remove_unjudged(waiting[unjudged])

    def _unjudged_in(self, period: Period, run: StartedRun) -> dict[int, GapSlot]:
        rows = self._record.unjudged_for(run)
        return {slot: row for slot, row in rows.items() if self.periods.of_slot(slot) is period}

    def _send_evidence(self, period: Period, timetable: Timetable, placed: Placed) -> None:
        run, slot, is_overdue, _, lost_slot = placed
        unjudged = None if timetable.schedule.is_rolling else self._record.unjudged_for(run).get(slot)
        if unjudged is not None:
            self._remove_unjudged(unjudged)
        elif is_overdue and slot <= timetable.resumed_at and slot not in self._record.missed_by(run):
            placed = Placed(run, lost_slot=lost_slot)  # Its slot may have had a run, and would make a healthy one late.
        elif slot and not timetable.schedule.is_rolling and self._is_withdrawn(timetable, slot, run):
            placed = Placed(run, lost_slot=lost_slot)
        if placed.slot and not timetable.schedule.is_rolling and (closes := timetable.closes_at(slot)) <= run.reported:
            # The last validator may have reported the slot as missed, and stopped before it stored its checkpoint.
            placed = placed._replace(is_reported_late=slot <= timetable.upto or closes <= self._started)
        elif timetable.implies_end and placed.slot in self._record.missed_by(run):
            placed = placed._replace(is_reported_late=True)  # The slot closed earlier while no success was known.
        contract = self.periods.contract_at(run.seen)
        if contract is None or contract.expect is None:
            return
        if evidence := evidence_for(timetable, placed, contract, period.since):
            self._shared.unsent.append(evidence)
            if "slot" in evidence or lost_slot:
                timetable.record_given(run, placed.slot)

    def _is_withdrawn(self, timetable: Timetable, slot: int, run: StartedRun) -> bool:
        """Whether a run's slot is not expected of its series, and has no placeholder that the run could repair."""
        series = self._shared.series
        is_withdrawn = series is not None and series.is_withdrawn_for(timetable, slot, run)
        return is_withdrawn and slot not in self._record.missed_by(run)

    def _decide(self, period: Period, complete_until: int, ticks: Completeness, blind_until: int) -> int:
        timetable = period.timetable
        interval_start = timetable.since
        if isinstance(timetable, Companions):
            timetable.counts_from = self._shared.version_7_since
        closed_until = min(complete_until, period.withdrawn_at)
        empty = [miss for miss in timetable.misses(closed_until, blind_until) if miss[0] <= period.until]
        stored_runs = partial(self._stored_runs, timetable)
        series = self._shared.series
        for slot, owner in series.expected(timetable, empty, stored_runs) if series else empty:
            event = self._placeholder(timetable, slot, owner)
            if period.is_removed:
                event["metrics"] = event.get("metrics", {}) | {NO_ACTION_METRIC: "1"}
            if series and series.has_moved(timetable.contract, event, self._selectors):
                continue
            if gap := gap_over(timetable, slot, ticks, stored_runs):
                found = NotJudged(timetable.contract, event, gap, owner.series if owner else timetable.series)
                self._leave_unjudged(found, owner.suffix if owner else "")
            else:
                self._shared.unsent.append(event)
                self._record.add_missed(slot, event["job"])
                SERVICE_LOG.event("run_missed", f"{event['job']}: {event['word']}", "warning")
        if isinstance(timetable, Companions):
            for name in timetable.take_aged():
                if series is not None:
                    series.retire_if_silent(self.place[0], name, complete_until)
        if unread := [slot for slot in timetable.unjudged if slot <= period.until]:
            self._shared.unjudged += self._record.add_unjudged(unread, blind_until)
            self._count_unjudged({slot // NS_PER_MS: 1 for slot in unread})
            self._announce_unread(timetable, unread[-1], ticks)
        timetable.unjudged = []
        has_advanced = timetable.since != interval_start or timetable.upto - self._noted_upto >= NS_PER_HOUR
        self.is_changed |= bool(empty) or has_advanced or not period.is_open
        return len(empty)

    def _announce_unread(self, timetable: Timetable, slot: int, ticks: Completeness) -> None:
        """Send a notice about a slot whose input is gone if it also fell into an outage, as after a restore."""
        stored_runs = partial(self._stored_runs, timetable)
        gap = gap_over(timetable, slot, ticks, stored_runs)
        if gap is None or any(slot - SKEW <= run.at <= timetable.closes_at(slot) for run in stored_runs()):
            return
        series = self._shared.series
        if series is None or series.expected(timetable, [(slot, None)], stored_runs):
            event = self._placeholder(timetable, slot, None)
            self._shared.not_judged(NotJudged(timetable.contract, event, gap, timetable.series))

    def _placeholder(self, timetable: Timetable, slot: int, owner: Owner | None) -> dict[str, Any]:
        """Build the placeholder event of a missed slot.

        The contract's newest version must select the event, because the fold will use that version.
        """
        contract = self.periods.latest.contract or timetable.contract
        event = missed_run(timetable, slot, self._selectors, owner)
        others = [run for run in self._unscheduled if owner is None or run.owner.suffix == owner.suffix]
        if any(slot <= run.at <= timetable.closes_at(slot) for run in others):
            event["message"] += f" {OTHER_RUN_REMARK}"
            event["metrics"][HAD_OTHER_RUN] = "1"
        if contract is not timetable.contract:
            event = under_version(event, contract, self._selectors)
        series = event.get("series") or event["name"]
        if series and not timetable.expect.success_every and self._scheduled.has_scheduled(series):
            event["metrics"] = event.get("metrics", {}) | {NEEDS_SCHEDULER: "1"}
        own = (
            timetable.of(StartedRun("", slot, series=owner.series, name=owner.name, labels=owner.labels))
            if owner
            else None
        )
        event = in_silence(event, (own or timetable).silence_of(slot))
        if self._shared.series is not None:
            with suppress(Retry):  # A busy index must not delay the miss. Alerting looks for the labels again.
                return self._shared.series.labelled(contract, event, self._selectors)
        return event

    def _leave_unjudged(self, found: NotJudged, owner: str) -> None:
        self._shared.not_judged(found)
        slot = int(found.event["slot"])
        self._shared.unjudged += self._record.add_gap_slot(slot, owner, found.gap[0])
        self._count_unjudged({slot // NS_PER_MS: self._record.runs_lacking(slot)})

    def _remove_unjudged(self, row: GapSlot) -> None:
        self._record.remove_gap_slot(row)
        self._count_unjudged({row.slot: self._record.runs_lacking(row.slot * NS_PER_MS)})

    def _count_unjudged(self, runs_by_slot_ms: dict[int, int]) -> None:
        record_unjudged(self._shared.notes.notes, self.contract, runs_by_slot_ms, self._shared.clock.wall_ns())
        self.is_changed = True

"""Counts runs as release 1.1 did, only to verify the reports that it has saved. Do not correct these rules."""

from __future__ import annotations

from collections.abc import Iterator

from finality.calendar.compiled import schedule_of
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.features.objectives.counted_runs import ContractRuns, CountedRun
from finality.features.schedules.validation_and_slots import fault_of, slots
from finality.index.period_time import period_time
from finality.index.report_queries import JobEntries
from finality.index.runs import StoredRun
from finality.index.series_members import DAY, is_placeholder_key
from finality.index.timeline.adapter.executions import lacks_lost_report

_SECOND = 10**9
_LATEST_REPORT = 32 * DAY


class ReleasedRuns(ContractRuns):
    """The runs of one contract in a period. Each missed slot takes the first run that fits, in the order of keys."""

    def _join(self) -> None:
        jobs = self._jobs
        for job, _, slot in jobs.joined(self._place):
            if not is_placeholder_key(slot or job.rows[-1].run.job):  # a rerun, or the run of a slot that was lost
                self._take(slot, job)
        for placeholder in jobs.placeholders(self._place, (jobs.span[0] - _LATEST_REPORT, jobs.span[1])):
            missed = placeholder.rows[-1].run
            for job, run in self._candidates(missed):
                is_own = run.group == missed.group and run.member.overlaps(missed.member)
                if (job.id, job.rows[-1].number) not in self._merged and (is_own or "~" not in missed.job):
                    self._take(missed.job, job)
                    break

    def _take(self, slot: str, job: JobEntries) -> None:
        runs = self._runs_of(job)
        self._merged.update((job.id, run.entries[-1][0].number) for run in runs)
        self._late |= {slot: runs[-1]} if slot else {}

    def _candidates(self, missed: StoredRun) -> Iterator[tuple[JobEntries, StoredRun]]:
        slot = missed.slot_ns
        for job, run, trigger in self._between(period_time(missed), period_time(missed)):
            if run.slot and run.slot == missed.slot and trigger not in UNSCHEDULED:
                yield job, run
        contract = self._contract_of(missed.contract[1])
        if contract is None or (expect := contract.expect) is None or fault_of(expect)[0]:
            return
        schedule = schedule_of(expect)
        closes = slot + schedule.grace
        closed = (missed.ended or slot) if expect.reports == "end" else min(missed.ended or slot, closes)
        earliest = 2 * slot - closed
        for job, run, trigger in self._between(earliest, closed) if expect.every and schedule.is_rolling else ():
            was_ignored = trigger != "scheduled" and int(run.stored or 0) <= closed
            if trigger not in UNSCHEDULED and max(run.slot_ns, run.appeared) >= earliest and not was_ignored:
                yield job, run
        halfway = (slot + next(slots(expect, slot), slot + 2 * schedule.grace)) // 2
        still_open = [(job, job.rows[-1].run) for job in self._jobs.open_since(self._place, self._jobs.span[0])]
        for job, run in sorted(still_open, key=lambda one: one[1].appeared):
            is_scheduled = not run.slot and not run.uncounted and run.labels.get(TRIGGER, "scheduled") == "scheduled"
            if is_scheduled and slot <= run.appeared < min(closes, halfway):
                yield job, run
        earliest = slot - schedule.interval + _SECOND
        for job, run, trigger in self._between(earliest, closes) if schedule.is_rolling else ():
            is_success = run.outcome == "SATISFIED" and (run.ended or 0) <= closes
            counts = is_success if expect.success_every else run.appeared >= earliest and trigger == "scheduled"
            if counts and run.time_ns > closes:
                yield job, run

    def _between(self, first: int, last: int) -> Iterator[tuple[JobEntries, StoredRun, str]]:
        for job in self._jobs.between(self._place, (first, last + 1)):
            if not is_placeholder_key((run := job.rows[-1].run).job):
                yield job, run, run.labels.get(TRIGGER, "scheduled")

    def _category_with(self, slot: CountedRun, late: CountedRun) -> str:
        first = slot.entries[0][1]
        empty = slot.execution.empty_slot
        is_punctual = late.execution.first_start <= (empty.closes if first.reruns and empty else first.ended or 0)
        if late.category == "repaired" or (late.category == "met" and is_punctual):
            return "repaired"
        is_unjudged = slot.category == "missed" and late.category == "not_judged" and is_punctual
        return "not_judged" if is_unjudged else slot.category

    def _runs_of(self, job: JobEntries) -> list[CountedRun]:
        last = job.rows[-1]
        if last.run.overdue_ns and not last.run.is_repeating:  # A failed run was missed while its rerun was open.
            job = JobEntries(job.id, [*job.rows[:-1], last.with_timer(True)])
        runs = super()._runs_of(job)
        for one in runs:
            run = one.run
            for _, entry in one.entries:
                if entry.standing_success and not entry.is_repeating:  # The cancellation replaced the success.
                    entry.carried_miss = None
            misses = [old for _, old in one.entries if old.miss and not lacks_lost_report(old, one.execution.is_in_gap)]
            is_undone = run.earlier is not None and not (run.earlier.cause and run.earlier.phase in ENDED)
            if run.outcome == "SATISFIED":
                one.category = "repaired" if misses or run.reruns else "met"
            elif run.outcome and not run.miss and is_undone:
                one.category = "cancelled"
            elif any(old.outcome or old is run for old in misses):
                one.category = "missed"
            else:
                one.category = "not_judged" if run.miss else "cancelled" if run.outcome else "open"
        return runs

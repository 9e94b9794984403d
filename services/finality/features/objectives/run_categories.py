"""Decides in which period and in which category each run counts."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import chain
from operator import itemgetter

from finality.core.contracts.document import BUILT_IN
from finality.core.contracts.quantity import parse_duration
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.core.jobs.entry_flags import GAP_IN_REPORTS
from finality.features.objectives.documents import ExcusedRun
from finality.features.objectives.make_up_run_slot import slot_of_make_up
from finality.features.objectives.objective_history import version_of
from finality.features.objectives.report_inputs import ReportInputs
from finality.features.objectives.unlisted_reruns import unlisted_reruns
from finality.features.schedules.calendar.compiled import schedule_of
from finality.features.schedules.intervals import timetable_of
from finality.features.schedules.validation_and_slots import fault_of, slots
from finality.index.job_query import OPEN
from finality.index.past_entries import period_time
from finality.index.read_index import Row
from finality.index.report_queries import JobEntries, PeriodJobs, Place
from finality.index.runs import Run
from finality.index.series_members import DAY, is_placeholder_key

__all__ = ["COUNTS_AS", "ContractRuns", "CountedRun"]

COUNTS_AS = {"met": "met", "repaired": "met", "missed": "missed", "excused": "missed"}
_SECOND = 10**9
_LATEST_REPORT = 32 * DAY  # The validator gives no ending a slot that is older than this.


@dataclass(slots=True)
class CountedRun:
    """One run in a compliance report, with its entries, oldest first.

    If the run is a missed slot, `late` is the job that reported for that slot afterwards.
    """

    entries: list[tuple[Row, Run]]
    time: int
    category: str
    excuse: ExcusedRun | None = None
    late: CountedRun | None = None

    @property
    def run(self) -> Run:
        """The run as of its latest entry."""
        return self.entries[-1][1]

    @property
    def outcome(self) -> str:
        """The run's current outcome.

        For a run without a contract, a cancelled rerun does not replace the failed outcome.
        """
        if self.category == "without_contract" and (failure := self.run.standing_failure) and self.run.outcome:
            return failure.outcome or failure.cause
        return "SATISFIED" if self.category == "repaired" else self.run.outcome or OPEN

    @property
    def first_outcome(self) -> str:
        """The outcome that was certified first, or UNKNOWN if the index has only amendments of it."""
        first = next((run for _, run in self.entries if run.outcome), None)
        return OPEN if first is None else "UNKNOWN" if first.kind == "amendment" else first.outcome

    @property
    def was_miss(self) -> bool:
        """Whether the run has ever been a miss."""
        return any(run.miss for _, run in self.entries)

    def is_undecided(self, now: int) -> bool:
        """Whether the run could still change the verdict: it is not judged, or is open although it has failed or is
        overdue.
        """
        run = self.run
        if self.category != "open":
            return self.category == "not_judged"
        for item, begin in (("runTime", run.phase == "RUNNING" and run.start), ("latency", run.created)):
            with suppress(ValueError):  # Before fold version 4, no entry says that an open run has passed these.
                is_limited = item in run.expected and run.phase not in ENDED
                if is_limited and begin and int(begin) + parse_duration(run.expected[item].removeprefix("<= ")) < now:
                    return True
        return run.due


class ContractRuns:
    """The runs of one contract in a period. `merged` has the IDs of the jobs that count as part of another miss."""

    def __init__(self, jobs: PeriodJobs, place: Place, inputs: ReportInputs) -> None:
        self._jobs, self._place, self._facts = jobs, place, inputs.facts
        self._late: dict[str, CountedRun] = {}
        self._changes = inputs.contracts.changes.get(place, ())
        self.merged = set(unlisted_reruns(jobs, place, self._changes))
        self._find_late_reports()
        self._find_lost_slots()

    def others(self) -> Iterator[CountedRun]:
        """Yield the runs that need individual accounting, such as misses, which `PeriodJobs.count_plain` leaves out."""
        return self._counted(self._jobs.others(self._place))

    def plain(self) -> Iterator[CountedRun]:
        """Yield the uneventful runs, which `PeriodJobs.count_plain` counts in bulk, newest first."""
        return self._counted(self._jobs.plain(self._place))

    def _counted(self, jobs: Iterable[JobEntries]) -> Iterator[CountedRun]:
        since, until = self._jobs.span
        for run in chain.from_iterable(self._own_runs(job) for job in jobs if job.id not in self.merged):
            if not since <= run.time < until:
                continue
            late = run.late = self._late.get(run.run.job)
            if self._place[1] == BUILT_IN:
                run.category = "without_contract"
            elif late is not None and self._repairs(late, run):
                run.category = "repaired"
            elif run.category == "missed" and late and late.category == "not_judged" and self._was_punctual(late, run):
                run.category = "not_judged"
            elif run.category == "missed":
                run.excuse = self._facts.excuse(run.run) or (self._facts.excuse(late.run) if late else None)
                run.category = "excused" if run.excuse else "missed"
            yield run

    def _repairs(self, late: CountedRun, missed: CountedRun) -> bool:
        """Whether a late run repairs its missed slot. It does if only its report was late, or if it was repaired.

        A first-time success that started after the grace period remains a miss.
        """
        return late.category == "repaired" or (late.category == "met" and self._was_punctual(late, missed))

    def _was_punctual(self, late: CountedRun, missed: CountedRun) -> bool:
        first_start = late.run.appeared if (late.run.attempts or 1) > 1 else late.run.began  # A retry moves `began`.
        slot = missed.entries[0][1]
        closed = slot.ended or 0
        contract = version_of(self._changes, slot.contract[1])
        if slot.reruns and contract is not None and contract.expect is not None and not fault_of(contract.expect)[0]:
            closed = timetable_of(contract, slot.slot_ns).closes_at(slot.slot_ns)  # The end is the make-up run's.
        return first_start <= closed

    def _own_runs(self, job: JobEntries) -> list[CountedRun]:
        """Return a job's runs under this contract. Runs that have used one key can have different contracts."""
        runs = _runs_of(job)
        if job.id not in self._jobs.former_contracts:
            return runs
        return [one for one in runs if one.run.contract[0] == self._place[1] and not one.run.is_rerun]

    def _find_late_reports(self) -> None:
        jobs, slot, candidates = self._jobs, -1, list[tuple[int, CountedRun]]()
        for placeholder in jobs.placeholders(self._place, (jobs.span[0] - _LATEST_REPORT, jobs.span[1])):
            missed = placeholder.rows[-1].run
            if slot != (slot := period_time(missed)):
                found = ((job.id, _runs_of(job)[-1]) for job in jobs.at(self._place, slot))
                candidates = [row for row in found if not is_placeholder_key(row[1].run.job)]
            for job, run in candidates:
                if job not in self.merged and _is_run_of(missed, run.run):
                    self.merged.add(job)
                    self._late[missed.job] = run
                    break
            else:
                self._find_run_of_interval(missed)
            if missed.job not in self._late:
                self._find_open_run(missed)
            if missed.job not in self._late:
                self._find_run_within_interval(missed)

    @cached_property
    def _open_without_slot(self) -> list[tuple[int, int, CountedRun]]:
        """The open runs that may be scheduled but show no slot, with their first times and IDs, oldest first."""
        found = []
        for job in self._jobs.open_since(self._place, self._jobs.span[0]):
            counted = _runs_of(job)[-1]
            run = counted.run
            if not run.slot and not run.uncounted and run.labels.get(TRIGGER, "scheduled") == "scheduled":
                found.append((run.appeared, job.id, counted))
        return sorted(found, key=itemgetter(0))

    def _find_open_run(self, missed: Run) -> None:
        """Find an open run that started within the grace period of a missed slot, but was reported after it.

        If its first report did not name the slot, only its outcome will, and a run that hangs has none.
        """
        contract = version_of(self._changes, missed.contract[1])
        expect = contract.expect if contract is not None else None
        if not self._open_without_slot or expect is None or fault_of(expect)[0]:
            return
        slot = missed.slot_ns
        grace = schedule_of(expect).grace
        following = next(slots(expect, slot), slot + 2 * grace)
        closed = min(slot + grace, (slot + following) // 2)  # A later start may belong to the next slot.
        runs = self._open_without_slot
        first = bisect_left(runs, slot, key=itemgetter(0))
        last = bisect_left(runs, closed, key=itemgetter(0))
        for _, job, late in runs[first:last]:
            if job not in self.merged and _has_same_owner(missed, late.run):
                self.merged.add(job)
                self._late[missed.job] = late
                return

    def _find_run_of_interval(self, missed: Run) -> None:
        """Find the late run of a missed interval slot.

        An interval counts from the last start, so that run can have a slightly different slot, or none.
        """
        contract = version_of(self._changes, missed.contract[1])
        expect = contract.expect if contract is not None else None
        if expect is None or not expect.every or fault_of(expect)[0] or not schedule_of(expect).is_rolling:
            return
        closed = missed.ended or missed.slot_ns
        if expect.reports != "end":  # A rerun of the slot moves its end.
            closed = min(closed, missed.slot_ns + schedule_of(expect).grace)
        earliest = 2 * missed.slot_ns - closed
        for job in self._jobs.between(self._place, (earliest, closed + 1)):
            late = _runs_of(job)[-1]
            if is_placeholder_key(late.run.job) or late.run.labels.get(TRIGGER) in UNSCHEDULED:
                continue
            is_earlier_run = max(late.run.slot_ns, late.run.appeared) < earliest  # It only ended in this span.
            has_other_cause = late.run.labels.get(TRIGGER, "scheduled") != "scheduled"
            if is_earlier_run or (has_other_cause and int(late.run.stored or 0) <= closed):  # It did not fill the slot.
                continue
            if job.id not in self.merged and _has_same_owner(missed, late.run):
                self.merged.add(job.id)
                self._late[missed.job] = late
                return

    def _find_run_within_interval(self, missed: Run) -> None:
        """Find a run that would have prevented the miss of an interval if it had been reported in time."""
        contract = version_of(self._changes, missed.contract[1])
        expect = contract.expect if contract is not None else None
        if expect is None or fault_of(expect)[0] or not (schedule := schedule_of(expect)).is_rolling:
            return
        earliest = missed.slot_ns - schedule.interval + _SECOND  # An interval starts at a whole second.
        closed = missed.slot_ns + schedule.grace
        for job in self._jobs.between(self._place, (earliest, closed + 1)):
            late = _runs_of(job)[-1]
            run = late.run
            if expect.success_every:
                counts = run.outcome == "SATISFIED" and (run.ended or 0) <= closed
            else:
                counts = run.appeared >= earliest and run.labels.get(TRIGGER, "scheduled") == "scheduled"
            was_unknown = run.time_ns > closed and not is_placeholder_key(run.job)
            if counts and was_unknown and job.id not in self.merged and _has_same_owner(missed, run):
                self.merged.add(job.id)
                self._late[missed.job] = late
                return

    def _find_lost_slots(self) -> None:
        """Account for missed slots whose jobs a failover has lost.

        The make-up run counts in place of such a slot, and the slot's late run is merged into it.
        """
        jobs = self._jobs
        for job in jobs.uncounted_reruns(self._place, (jobs.span[0], jobs.span[1] + DAY)):
            make_up = job.rows[-1].run
            contract = version_of(self._changes, make_up.contract[1])
            slot = slot_of_make_up(make_up, contract) if contract is not None else 0
            for other in jobs.at(self._place, slot) if slot else ():
                late = _runs_of(other)[-1]
                is_own = late.run.group == make_up.group and late.run.member.overlaps(make_up.member)
                if is_own and other.id not in self.merged and other.id != job.id and late.run.slot_ns == slot:
                    self.merged.add(other.id)
                    self._late[make_up.job] = late
                    break


def _runs_of(job: JobEntries) -> list[CountedRun]:
    """Split a job's entries into runs. A key that is reused after the state machine has evicted it is a new run."""
    runs: list[list[tuple[Row, Run]]] = []
    for row in job.rows:
        run = row.run
        if not runs or (runs[-1][-1][1].outcome and run.kind in ("delta", "outcome")):
            runs.append([])
        runs[-1].append((row, run))
    return [
        CountedRun(entries, period_time(entries[0][1]), _category_of([run for _, run in entries])) for entries in runs
    ]


def _category_of(entries: list[Run]) -> str:
    last = entries[-1]
    is_in_gap = GAP_IN_REPORTS in last.marks  # An amendment can add the mark to an outcome that was too early for it.
    misses = [run for run in entries if run.miss and not _lacks_lost_report(run, is_in_gap)]
    if last.outcome == "SATISFIED":
        return "repaired" if misses or last.reruns else "met"
    earlier = last.earlier
    if last.outcome and not last.miss and earlier is not None and not (earlier.cause and earlier.phase in ENDED):
        return "cancelled"  # A success, or an ending within the time limit, has undone any earlier miss.
    if any(run.outcome or run is last for run in misses):  # Only a success undoes a miss, not a cancelled rerun.
        return "missed"
    return "not_judged" if last.miss else "cancelled" if last.outcome else "open"


def _lacks_lost_report(run: Run, is_in_gap: bool) -> bool:
    """Whether a run is UNPROVEN only because an outage may have lost the report of its start or of another run."""
    if run.outcome != "UNPROVEN" or not (is_in_gap or GAP_IN_REPORTS in run.marks):
        return False
    return all(item.startswith(("after.", "followedBy.", "relative.", "runTime", "latency")) for item in run.delta)


def _is_run_of(missed: Run, run: Run) -> bool:
    """Whether `run` is the scheduled run for the slot of the placeholder job `missed`."""
    if not run.slot or run.slot != missed.slot or run.labels.get(TRIGGER) in UNSCHEDULED:
        return False
    return _has_same_owner(missed, run)


def _has_same_owner(missed: Run, run: Run) -> bool:
    """Whether a run belongs to the placeholder's series member. Under `per: series`, the key has a suffix for it."""
    return "~" not in missed.job.rpartition("@")[2] or (
        run.group == missed.group and run.member.overlaps(missed.member)
    )

"""Lists the runs of a compliance report with their verdicts, and decides in which period each one counts.

An open run within its limits is shown at its slot, or without one at its start until it ends. Backfills and manual runs
fill no slot, so they count at their ending.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from finality.core.contracts.document import BUILT_IN
from finality.core.contracts.quantity import parse_duration
from finality.core.event import ENDED
from finality.features.objectives.documents import ExcusedRun
from finality.features.objectives.objective_history import version_of
from finality.features.objectives.report_inputs import ReportInputs
from finality.index.job_query import OPEN
from finality.index.period_time import inherited_period_time, period_time, report_time
from finality.index.read_index import Row
from finality.index.report_queries import JobEntries, PeriodJobs, Place
from finality.index.runs import StoredRun
from finality.index.timeline.adapter.executions import execution_of, split_runs
from finality.index.timeline.records import Execution
from finality.index.timeline.verdicts import judge, judge_slot

COUNTS_AS = {"met": "met", "repaired": "met", "missed": "missed", "excused": "missed"}


@dataclass(slots=True)
class CountedRun:
    """One run in a compliance report, with its entries, oldest first.

    If the run is a missed slot, `late` is the job that reported for that slot afterwards.
    """

    entries: list[tuple[Row, StoredRun]]
    time: int
    category: str
    execution: Execution
    excuse: ExcusedRun | None = None
    late: CountedRun | None = None

    @property
    def run(self) -> StoredRun:
        """The run as of its latest entry."""
        return self.entries[-1][1]

    @property
    def judged_row(self) -> Row:
        """The entry that says which requirements were not met. It is that of the late run, if that one has missed."""
        run = self.late if self.late is not None and self.late.category == "missed" else self
        return run.entries[-1][0]

    @property
    def outcome(self) -> str:
        """The run's current outcome.

        For a run without a contract, a cancelled rerun does not replace the failed outcome.
        """
        if self.category == "without_contract" and (failure := self.run.standing_failure) and self.run.outcome:
            return failure.outcome or failure.cause
        is_met = self.category == "repaired" or (self.run.standing_success and self.category != "missed")
        return "SATISFIED" if is_met else self.run.outcome or OPEN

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
    """The runs of one contract in a period. `merged` has the IDs of the jobs that count as part of another run."""

    def __init__(self, jobs: PeriodJobs, place: Place, inputs: ReportInputs) -> None:
        self._jobs = jobs
        self._place = place
        self._facts = inputs.facts
        self._contract_of = partial(version_of, inputs.contracts.changes.get(place, ()))
        self._late: dict[str, CountedRun] = {}  # by the key of the missed slot
        self._merged: set[tuple[int, int]] = set()  # the job and the last entry of each run
        self._moved_slots = jobs.moved_slots(place)
        self._join()
        self.merged = {job for job, _ in self._merged}

    def others(self) -> Iterator[CountedRun]:
        """Yield the runs that need individual accounting, such as misses, which `PeriodJobs.count_plain` leaves out."""
        further = [*self._moved_slots, *self._jobs.belated(self._place)]
        return self._counted(self._jobs.others(self._place, further))

    def plain(self) -> Iterator[CountedRun]:
        """Yield the uneventful runs, which `PeriodJobs.count_plain` counts in bulk, newest first."""
        return self._counted(self._jobs.plain(self._place))

    def _join(self) -> None:
        for job, number, slot in self._jobs.joined(self._place):
            self._merged.add((job.id, number))
            if slot:
                self._late[slot] = next(run for run in self._runs_of(job) if run.entries[-1][0].number == number)

    def _counted(self, jobs: Iterable[JobEntries]) -> Iterator[CountedRun]:
        since, until = self._jobs.span
        for job in jobs:
            for run in self._runs_of(job):
                # The runs that have used one key can have different contracts.
                is_own = run.run.contract[0] == self._place[1] and not run.run.is_rerun
                is_listed = is_own or job.id not in self._jobs.former_contracts
                if run.run.counted_as and not self._jobs.has_earlier_rules:
                    continue  # A successor stands for this earlier use of the key.
                if is_listed and since <= run.time < until and (job.id, run.entries[-1][0].number) not in self._merged:
                    yield self._with_late_run(run)

    def _with_late_run(self, run: CountedRun) -> CountedRun:
        late = run.late = self._late.get(run.run.job)
        if self._place[1] == BUILT_IN:
            run.category = "without_contract"
        elif late is not None:
            run.category = self._category_with(run, late)
        if run.category == "missed":
            run.excuse = self._facts.excuse(run.run) or (self._facts.excuse(late.run) if late else None)
            run.category = "excused" if run.excuse else "missed"
        return run

    def _category_with(self, slot: CountedRun, late: CountedRun) -> str:
        return judge_slot(slot.execution, late.execution)[0].category

    def _runs_of(self, job: JobEntries) -> list[CountedRun]:
        runs = []
        for entries in split_runs(job.rows):
            execution = execution_of([run for _, run in entries], self._contract_of)
            time = self._moved_slots.get(job.id) or self._time_of(entries[0][1], entries[-1][1])
            runs.append(CountedRun(entries, time, judge(execution).category, execution))
        return runs

    def _time_of(self, first: StoredRun, last: StoredRun) -> int:
        is_as_stored = self._jobs.has_earlier_rules or self._place[1] == BUILT_IN
        return inherited_period_time(last) or (period_time(first) if is_as_stored else report_time(first, last))

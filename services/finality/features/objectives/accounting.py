"""Decides in which period and in which category each run counts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain

from finality.core.contracts.document import BUILT_IN
from finality.core.contracts.quantity import parse_duration
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.core.jobs.marks import GAP_IN_REPORTS
from finality.features.objectives.documents import ExcusedRun
from finality.features.objectives.inputs import ReportInputs
from finality.index.job_query import OPEN
from finality.index.members import DAY, is_placeholder_key
from finality.index.past_entries import period_time
from finality.index.period_jobs import JobEntries, PeriodJobs, Place
from finality.index.read_index import Row
from finality.index.said import Said

__all__ = ["COUNTS_AS", "ContractRuns", "CountedRun"]

COUNTS_AS = {"met": "met", "repaired": "met", "missed": "missed", "excused": "missed"}
_LATEST_REPORT = 32 * DAY  # The validator gives no ending a slot that is older than this.


@dataclass(slots=True)
class CountedRun:
    """One run with its entries, oldest first. `late` is the job that reported after this one's slot was missed."""

    entries: list[tuple[Row, Said]]
    time: int
    category: str
    excuse: ExcusedRun | None = None
    late: CountedRun | None = None

    @property
    def said(self) -> Said:
        """Its latest entry."""
        return self.entries[-1][1]

    @property
    def outcome(self) -> str:
        """Its current outcome."""
        return "SATISFIED" if self.category == "repaired" else self.said.outcome or OPEN

    @property
    def first_outcome(self) -> str:
        """The outcome that was certified first, or UNKNOWN if the index has only amendments of it."""
        first = next((said for _, said in self.entries if said.outcome), None)
        return OPEN if first is None else "UNKNOWN" if first.kind == "amendment" else first.outcome

    @property
    def was_miss(self) -> bool:
        """Whether it has ever been a miss."""
        return any(said.miss for _, said in self.entries)

    def is_undecided(self, now: int) -> bool:
        """Whether it is not judged, or open although it has failed or is beyond a limit."""
        said = self.said
        if self.category != "open":
            return self.category == "not_judged"
        for item, begin in (("runTime", said.phase == "RUNNING" and said.start), ("latency", said.created)):
            with suppress(ValueError):  # Before fold version 4, no entry says that an open run has passed these.
                is_limited = item in said.expected and said.phase not in ENDED
                if is_limited and begin and int(begin) + parse_duration(said.expected[item].removeprefix("<= ")) < now:
                    return True
        return said.due


class ContractRuns:
    """The runs of one contract in a period. `merged` has the IDs of the jobs that count as part of a missed slot."""

    def __init__(self, jobs: PeriodJobs, place: Place, inputs: ReportInputs) -> None:
        self._jobs, self._place, self._facts = jobs, place, inputs.facts
        self.merged: set[int] = set()
        self._late: dict[str, CountedRun] = {}
        self._find_late_reports()

    def others(self) -> Iterator[CountedRun]:
        """The runs that `PeriodJobs.count_plain` leaves out."""
        return self._counted(self._jobs.others(self._place))

    def plain(self) -> Iterator[CountedRun]:
        """The runs that it counts, newest first."""
        return self._counted(self._jobs.plain(self._place))

    def _counted(self, jobs: Iterable[JobEntries]) -> Iterator[CountedRun]:
        since, until = self._jobs.span
        for run in chain.from_iterable(_runs_of(job) for job in jobs if job.id not in self.merged):
            if not since <= run.time < until:
                continue
            late = run.late = self._late.get(run.said.job)
            if self._place[1] == BUILT_IN:
                run.category = "without_contract"
            elif late is not None and _repairs(late, run):
                run.category = "repaired"
            elif run.category == "missed":
                run.excuse = self._facts.excuse(run.said) or (self._facts.excuse(late.said) if late else None)
                run.category = "excused" if run.excuse else "missed"
            yield run

    def _find_late_reports(self) -> None:
        jobs, slot, candidates = self._jobs, -1, list[tuple[int, CountedRun]]()
        for placeholder in jobs.placeholders(self._place, (jobs.span[0] - _LATEST_REPORT, jobs.span[1])):
            missed = placeholder.rows[-1].said
            if slot != (slot := period_time(missed)):
                found = ((job.id, _runs_of(job)[-1]) for job in jobs.at(self._place, slot))
                candidates = [row for row in found if not is_placeholder_key(row[1].said.job)]
            for job, run in candidates:
                if job not in self.merged and _is_run_of(missed, run.said):
                    self.merged.add(job)
                    self._late[missed.job] = run
                    break


def _runs_of(job: JobEntries) -> list[CountedRun]:
    """A key stands for a new run if it is used again after the state machine has forgotten it."""
    runs: list[list[tuple[Row, Said]]] = []
    for row in job.rows:
        said = row.said
        if not runs or (runs[-1][-1][1].outcome and said.kind in ("delta", "outcome")):
            runs.append([])
        runs[-1].append((row, said))
    return [CountedRun(run, period_time(run[0][1]), _category_of([said for _, said in run])) for run in runs]


def _category_of(entries: list[Said]) -> str:
    last = entries[-1]
    misses = [said for said in entries if said.miss and not _lacks_lost_report(said)]
    if last.outcome == "SATISFIED":
        return "repaired" if misses or last.reruns else "met"
    if any(said.outcome or said is last for said in misses):  # Only a success undoes a miss, not a cancelled rerun.
        return "missed"
    return "not_judged" if last.miss else "cancelled" if last.outcome else "open"


def _lacks_lost_report(said: Said) -> bool:
    """Whether a run is UNPROVEN only for want of a start or of another run, whose report an outage may have lost."""
    if said.outcome != "UNPROVEN" or GAP_IN_REPORTS not in said.marks:
        return False
    return all(item.startswith(("after.", "followedBy.", "relative.", "runTime", "latency")) for item in said.delta)


def _is_run_of(missed: Said, said: Said) -> bool:
    """Whether a job is the scheduled run that a placeholder stands for. Under `per: series`, its key has a suffix."""
    if not said.slot or said.slot != missed.slot or said.labels.get(TRIGGER) in UNSCHEDULED:
        return False
    return "~" not in missed.job.rpartition("@")[2] or (
        said.group == missed.group and said.member.overlaps(missed.member)
    )


def _repairs(late: CountedRun, missed: CountedRun) -> bool:
    """A success repairs its slot if only its report was late. A start after the grace period remains a miss."""
    was_punctual = late.said.began <= (missed.entries[0][1].ended or 0)
    return late.category == "repaired" or (late.category == "met" and was_punctual)

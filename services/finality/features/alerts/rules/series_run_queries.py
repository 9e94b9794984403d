"""Queries the other runs of a series to judge a miss, for example whether it has already recovered.

Partitions are read in any order, so later runs may have been processed before the miss.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import takewhile

from finality.core.contracts.contract import Contract
from finality.core.event import TRIGGER, UNSCHEDULED
from finality.features.schedules.calendar.compiled import schedule_of
from finality.features.schedules.validation_and_slots import fault_of
from finality.features.series.rename_detection import successor_of
from finality.index.find_runs import RunQuery
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.runs import LATEST, Run
from finality.index.series_members import Activity, is_placeholder_key
from finality.index.slot_recovery import can_recover, needs_scheduler
from finality.index.tables import changed_ms

__all__ = ["SeriesFacts", "arrival_bound", "recovery_time", "success_time"]

_MORE_RUNS = 100  # A lookup passes over this many runs that decide nothing.
_SKEW_MS = 5_000
_MAX_SUCCESSORS = 10  # When more series miss their slots at once, an outage is likelier than a new name.


def arrival_bound(row: Row, run: Run, time_ns: int) -> int:
    """Convert `time_ns` to ms, or return the run's arrival time if `time_ns` is later by more than the allowed clock
    skew.

    The time at which a run became overdue also counts as an arrival, because the index detects that without a new
    entry.
    """
    arrived = max(changed_ms(row.place), run.time_ns // 10**6, run.overdue_ns // 10**6 if run.is_overdue else 0)
    is_future = 0 < arrived < time_ns // 10**6 - _SKEW_MS
    return (int(run.stored or 0) // 10**6 or arrived) if is_future else time_ns // 10**6


def recovery_time(run: Run, slot: str = "") -> int:
    """Return the time before which a success recovers misses, in ns. A rerun of an old slot recovers no later one.

    For another miss of the rerun's own `slot`, such as a run that was reported late, the rerun counts from its start.
    A first attempt without a start time may have been running since its creation, so that time counts (ADR 75).
    """
    created = run.created if (run.attempts or 1) == 1 else ""
    return int((run.reruns and run.slot != slot and run.slot) or run.start or created or run.ended or 0)


def success_time(row: Row, run: Run) -> int:
    """Return when a run that met its contract ended, in ms, or 0 for any other run."""
    if run.earlier is not None and run.earlier.clears_misses and not run.miss:
        return arrival_bound(row, run, run.earlier.missed_ns)
    return arrival_bound(row, run, run.ended or 0) if run.outcome == "SATISFIED" else 0


class SeriesFacts:
    """Looks up the other runs of a series. Results are cached, so use one object for each batch of entries."""

    def __init__(self, jobs: IndexReader) -> None:
        self._jobs = jobs
        self._answers: dict[RunQuery, list[tuple[Row, Run]]] = {}
        self._successors: dict[tuple[str, str], str] = {}
        self._latest: dict[tuple[str, str], Row | None] = {}

    def latest(self, tenant: str, series: str) -> Row | None:
        """The run of a series that has changed last."""
        key = (tenant, series)
        if key not in self._latest:
            rows, _ = self._jobs.page(JobQuery(tenant=tenant, series=series), 1)
            self._latest[key] = rows[0] if rows else None
        return self._latest[key]

    def has_recovered(self, tenant: str, subject: Run, missed: int) -> bool:
        """Whether a run of `subject`'s series (or else its contract) has succeeded since the miss at
        `missed`, in ms.
        """
        return bool(self._recoveries(_peers(tenant, subject, _MORE_RUNS), subject, missed))

    def recovered_at(self, tenant: str, subject: Run, missed: int) -> int:
        """Return when the first run that recovered the miss at `missed` ended, in ms, or 0 if there is none."""
        latest = _peers(tenant, subject, _MORE_RUNS)
        following = latest._replace(since=subject.began, newest_first=False)
        ends = [end for query in (following, latest) for end in self._recoveries(query, subject, missed)]
        return min(ends, default=0)

    def _recoveries(self, query: RunQuery, subject: Run, missed: int) -> list[int]:
        """Return the ends, in ms, of the query's runs that recover the miss of `subject`."""
        good = [(row, run) for row, run in self._runs(query) if run.outcome == "SATISFIED"]
        good = [(row, run) for row, run in good if _can_recover(run, subject)]
        return [
            success_time(row, run)
            for row, run in good
            if run.job == subject.job
            or arrival_bound(row, run, recovery_time(run, subject.slot) if subject.group else run.ended or 0) > missed
        ]

    def missed_slot(self, tenant: str, subject: Run, contract: Contract | None) -> str:
        """The placeholder job of this run's slot, if the run was reported only after that slot had been missed."""
        for _, run in self._runs(_peers(tenant, subject, _MORE_RUNS)) if subject.group else ():
            awaits_action = is_placeholder_key(run.job) and not run.outcome  # Such an entry has no reason and no end.
            if (run.reason == "NEVER_BEGAN" or awaits_action) and run.job != subject.job and run.slot:
                is_within = run.slot_ns <= subject.began <= (run.ended or run.slot_ns + _grace_of(contract))
                is_scheduled = subject.labels.get(TRIGGER) not in UNSCHEDULED and _can_recover(subject, run)
                if run.slot == subject.slot or (is_within and is_scheduled and not subject.slot):
                    return run.job
        return ""

    def late_run(self, tenant: str, subject: Run) -> str:
        """Return the key of the run that came too late for the missed slot `subject`, or "".

        That run can get its outcome first if the schedule check has been delayed.
        """
        runs = (
            self._runs(_peers(tenant, subject, _MORE_RUNS)) if subject.group and subject.reason == "NEVER_BEGAN" else ()
        )
        return next((run.job for _, run in runs if run.slot == subject.slot and not is_placeholder_key(run.job)), "")

    def successor(self, tenant: str, subject: Run) -> str:
        """If `subject` is a missed slot, return the name of a new series that runs in place of its series, or ""."""
        if subject.reason != "NEVER_BEGAN" or not subject.group:
            return ""
        key = (tenant, subject.group)
        if key not in self._successors and len(self._successors) < _MAX_SUCCESSORS:
            self._successors[key] = successor_of(self._jobs, *key)
        return self._successors.get(key, "")

    def is_recurring(self, tenant: str, series: str) -> bool:
        """Whether a series has run on three different days."""

        def latest_start(until: int) -> int:
            runs = self._runs(RunQuery(tenant, 1, series, until=until, newest_first=True))
            return min(runs[0][1].began, until) if runs else 0

        return bool(series) and Activity.of(latest_start, LATEST).third_day > 0

    def streak(self, tenant: str, subject: Run, needed: int, will_miss: Callable[[str], bool]) -> int:
        """Return the length of the streak of consecutive misses that includes `subject`.

        `will_miss` says whether a job's miss is certain although its outcome still waits for an action.
        """

        def is_miss(run: Run) -> bool:
            return bool(run.miss) or run.job == subject.job or will_miss(run.job)

        query = _peers(tenant, subject, needed + _MORE_RUNS)
        for one in (query, query._replace(until=subject.began)):
            runs = [run for _, run in self._runs(one) if run.contract[0] == subject.contract[0]]
            judged = [run for run in runs if is_miss(run) or _ends_streak(run, subject)]
            for at, run in enumerate(judged):
                if run.job == subject.job:
                    sides = judged[at + 1 :], judged[:at][::-1]
                    return _count_misses([run, *(other for side in sides for other in takewhile(is_miss, side))])
        return needed  # The index is inconclusive, and an extra notification is better than a lost one.

    def _runs(self, query: RunQuery) -> list[tuple[Row, Run]]:
        if query not in self._answers:
            self._answers[query] = [(row, row.run) for row in self._jobs.runs(query)]
        return self._answers[query]


def _count_misses(runs: list[Run]) -> int:
    """A missed slot and its late run count as one."""
    missed = {run.slot for run in runs if run.slot and is_placeholder_key(run.job)}
    late = {run.slot for run in runs if not is_placeholder_key(run.job) and run.labels.get(TRIGGER) not in UNSCHEDULED}
    return len(runs) - len(missed & late)


def _can_recover(run: Run, subject: Run) -> bool:
    return can_recover(run, subject.slot_ns // 10**6, needs_scheduler(subject))


def _ends_streak(run: Run, subject: Run) -> bool:
    return run.outcome == "SATISFIED" and (not needs_scheduler(subject) or _can_recover(run, subject))


def _peers(tenant: str, run: Run, limit: int) -> RunQuery:
    if run.group:
        return RunQuery(tenant, limit, run.group, newest_first=True, member=run.member, tie="place")
    return RunQuery(tenant, limit, contract=run.contract[0], newest_first=True)


def _grace_of(contract: Contract | None) -> int:
    expect = contract.expect if contract is not None else None
    return 0 if expect is None or fault_of(expect)[0] else schedule_of(expect).grace

"""Looks up what a new miss needs to know about the other runs of its series."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from finality.features.series.rename_detection import successor_of
from finality.index.find_runs import RunQuery, activity_of
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.runs import StoredRun
from finality.index.timeline.records import MissFacts, Success
from finality.index.timeline.standing import streak_of
from finality.index.timeline.verdicts import Verdict

_MORE_RUNS = 100  # A lookup passes over this many runs that decide nothing.
_MAX_SUCCESSORS = 10  # When more series miss their slots at once, an outage is likelier than a new name.


class SeriesFacts:
    """Looks up the other runs of a series. Results are cached, so use one object for each batch of entries."""

    def __init__(self, jobs: IndexReader) -> None:
        self._jobs = jobs
        self._answers: dict[RunQuery, list[Verdict]] = {}
        self._recurring: dict[tuple[str, str], bool] = {}
        self._successors: dict[tuple[str, str], str] = {}
        self._latest: dict[tuple[str, str], Row | None] = {}

    def latest(self, tenant: str, series: str) -> Row | None:
        """The run of a series that has changed last."""
        key = (tenant, series)
        if key not in self._latest:
            rows, _ = self._jobs.page(JobQuery(tenant=tenant, series=series), 1)
            self._latest[key] = rows[0] if rows else None
        return self._latest[key]

    def successor(self, tenant: str, subject: StoredRun) -> str:
        """If `subject` is a missed slot, return the name of a new series that runs in place of its series, or ""."""
        if subject.reason != "NEVER_BEGAN" or not subject.group:
            return ""
        key = (tenant, subject.group)
        if key not in self._successors and len(self._successors) < _MAX_SUCCESSORS:
            self._successors[key] = successor_of(self._jobs, *key)
        return self._successors.get(key, "")

    def is_recurring(self, tenant: str, series: str) -> bool:
        """Whether a series has run on three different days."""
        if (tenant, series) not in self._recurring:
            self._recurring[tenant, series] = self._jobs.ask(activity_of, tenant, series).third_day > 0
        return self._recurring[tenant, series]

    def has_run(self, tenant: str, series: str, labels: tuple[str, ...]) -> bool:
        """Whether a series has a run with all these labels, each of which is `name=value`."""
        return bool(self._jobs.runs(RunQuery(tenant, 1, series, labels=labels)))

    def streak(self, subject: StoredRun, miss: MissFacts, needed: int, will_miss: Callable[[str], bool]) -> int:
        """Return the length of the streak of consecutive missed runs that includes `subject`.

        `will_miss` says whether a job's miss is certain although its outcome still waits for an action.
        """

        def results(verdicts: Sequence[Verdict]) -> Iterator[Success | None]:
            for one in verdicts:
                job = one.execution.job
                is_miss = one.category in ("missed", "not_judged") or will_miss(job)
                if one.success:
                    yield one.success
                elif is_miss and one.is_counted and job != miss.partner:
                    yield None

        query = RunQuery(subject.tenant, needed + _MORE_RUNS, contract=subject.contract[0], newest_first=True)
        if subject.group:
            query = query._replace(series=subject.group, contract="", member=subject.member, tie="place")
        for some in (query, query._replace(until=subject.began)):
            runs = [one for one in self._verdicts(some) if one.execution.contract[0] == subject.contract[0]]
            for at, one in enumerate(runs):
                if one.execution.job == subject.job:
                    return 1 + streak_of(miss, results(runs[at + 1 :])) + streak_of(miss, results(runs[:at][::-1]))
        return needed  # The index is inconclusive, and an extra notification is better than a lost one.

    def _verdicts(self, query: RunQuery) -> list[Verdict]:
        if query not in self._answers:
            self._answers[query] = self._jobs.verdicts(query)
        return self._answers[query]

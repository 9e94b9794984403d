"""Looks up a contract's earlier runs, for the series that must run, and for starts that the checker has not read."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from hashlib import sha256

from finality.clock import NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.core.job_key import parse_job_key
from finality.features.schedules.run_facts import MAX_OWNERS
from finality.features.schedules.started_runs import is_rerun
from finality.features.schedules.timetable import StartedRun
from finality.index.find_runs import RunQuery
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.search_text import searchable
from finality.index.series_members import DAY, is_placeholder_key, member_of

_MAX_RUNS = 20_000
_MAX_LATEST = 50
_MAX_MATCHES = 200
_MAX_OBSERVED = 1_000
_MAX_AGE_MS = 30 * 86_400_000  # By default, the state machine closes a silent run after this time.


def has_scheduled_run(jobs: IndexReader, contract: Contract, others: SelectorIndex, series: str) -> bool:
    """Whether the contract would select one of the latest runs of a series that are marked `scheduled`."""
    query = RunQuery(contract.tenant, 20, series, contract.name, labels=(f"{TRIGGER}=scheduled",), newest_first=True)
    return any(_is_run_of(contract, others, row.run) for row in jobs.runs(query))


def series_of_earlier_run(jobs: IndexReader, contract: Contract) -> str:
    """Return the series of the latest run that fits a contract which has not judged any run yet, or ""."""
    literals = [text for glob in (contract.names, contract.series) if glob for text in glob.literals()]
    if not (text := max(literals, key=len, default="")):
        return ""
    rows, _ = jobs.page(JobQuery(tenant=contract.tenant, text=text, phrase=searchable(text)), _MAX_MATCHES)
    alone = SelectorIndex([contract], jobs.aliases)
    return next((row.run.series for row in rows if _is_run_of(contract, alone, row.run)), "")


def latest_runs(jobs: IndexReader, contract: Contract) -> Iterator[StartedRun]:
    """Yield the latest runs of a contract's only series, or else of the contract, if `reports` is not stated."""
    if contract.expect is None or contract.expect.reports is not None:
        return
    series = contract.series.name if contract.series is not None else ""
    for row in jobs.runs(RunQuery(contract.tenant, _MAX_LATEST, series, contract.name, newest_first=True)):
        run = row.run
        if run.outcome and not is_placeholder_key(run.job):
            has_succeeded = run.phase == contract.target_phase
            yield StartedRun(run.job, run.began, is_ending=not (run.start or run.created), has_succeeded=has_succeeded)


def with_stored_start(jobs: IndexReader, run: StartedRun) -> StartedRun:
    """Give a run its earlier start from the index, if it has one.

    After a restart or an edit, reading begins in the middle of some runs. Their later reports must not fill a later
    slot, which would hide that slot's miss and also move the run's own deadline.
    """
    is_imported = run.at < run.seen - DAY
    row = None if run.slot or run.is_unscheduled or run.is_success or is_imported else jobs.job(run.job)
    if row is None:
        return run
    stored = row.run
    may_reuse_key = stored.outcome and stored.time_ns < run.at - DAY
    # A new validator reads an hour back, so it has this run's first start. The index has only its creation.
    has_first_start = run.has_start_time and run.at < min(stored.start_ns, stored.created_ns + DAY // 24)
    if stored.slot and not may_reuse_key:
        run = run._replace(given_slot=stored.slot_ns)
    if may_reuse_key or has_first_start:
        return run
    if start := _first_start(stored):
        return run._replace(at=start, is_ending=False, created=0) if start < run.at else run
    return run._replace(open_since=_open_since(stored, run))


def retries_failure(jobs: IndexReader, run: StartedRun) -> bool:
    """Whether a run names a job that has failed. It then repeats that job's slot, and is no early run of the next."""
    return any(row is not None and row.run.phase == "FAILED" for row in map(jobs.job, run.links))


class ObservedStarts:
    """Remembers when one contract's runs without a reported start time were first seen running.

    The job index cannot tell that time from the time at which such a run was queued, so the checkpoint keeps it. It has
    each run's start and end (or 0), in ms UTC, by a hash of its job key.
    """

    def __init__(self, stored: Mapping[str, tuple[int, int]]) -> None:
        self._runs = dict(stored)

    def track(self, run: StartedRun) -> StartedRun:
        """Record a run, and return it with its earlier start if one is known."""
        if run.slot or run.is_unscheduled or run.is_success or (run.has_start_time and not self._runs):
            return run
        key = sha256(run.job.encode()).hexdigest()[:12]
        if run.has_start_time:
            self._runs.pop(key, None)
            return run
        if run.is_ending and key not in self._runs:
            return run
        reported = run.at // NS_PER_MS
        start = min(reported, self._runs.get(key, (reported, 0))[0])
        self._runs[key] = (start, run.end // NS_PER_MS)
        if len(self._runs) > _MAX_OBSERVED:
            ended = (other for other, (_, end) in self._runs.items() if end)
            del self._runs[next(ended, next(iter(self._runs)))]
        return run._replace(at=start * NS_PER_MS, is_ending=False, created=0) if start < reported else run

    def checkpoint(self, needed_from_ns: int) -> dict[str, tuple[int, int]]:
        """Forget the runs that ended too early to fill an undecided slot, and return the others."""
        cutoff = needed_from_ns // NS_PER_MS
        self._runs = {
            key: (start, end) for key, (start, end) in self._runs.items() if (end or start + _MAX_AGE_MS) >= cutoff
        }
        return dict(self._runs)


def runs_between(
    jobs: IndexReader, contract: Contract, run: StartedRun, period: tuple[int, int]
) -> Iterator[StartedRun]:
    """Yield the stored runs that started in a period, and that can compete with `run` for a slot."""
    series = run.series if contract.expect is not None and contract.expect.per == "series" else ""
    for row in jobs.runs(RunQuery(contract.tenant, MAX_OWNERS, series, "" if series else contract.name, *period)):
        stored = row.run
        start = _first_start(stored)
        has_run = start or stored.phase in ENDED or stored.phase == "RUNNING"
        if not has_run or stored.contract[0] != contract.name or is_placeholder_key(stored.job):
            continue
        trigger = stored.labels.get(TRIGGER, "")
        # The index cannot tell a named slot from a given one. The input can, and a cancelled run may have to yield.
        named = run.slot if stored.job == run.job and run.is_cancelled else stored.slot_ns
        yield StartedRun(
            *(stored.job, start or stored.began, named, trigger == "scheduled", stored.series),
            is_unscheduled=trigger in UNSCHEDULED or is_rerun(stored.labels),
            is_ending=not start and stored.phase in ENDED,
            is_cancelled=stored.phase == "CANCELLED",
            is_skipped=stored.phase == "SKIPPED",
            name=stored.name,
            labels=member_of(stored.job, stored.labels, contract.split_by).labels,
            seen=run.seen,
            reported=run.reported,  # A run that this one displaces has not had its new slot before then.
            has_other_cause=trigger not in ("", "scheduled", *UNSCHEDULED),
        )


def _open_since(stored: StoredRun, run: StartedRun) -> int:
    """Return since when a run without a start time has been open, or 0 if it may only now have left its queue."""
    if run.has_start_time or run.created or not stored.created:
        return 0
    if run.is_ending:
        return stored.created_ns
    return max(stored.created_ns, stored.time_ns) if stored.phase == "RUNNING" else 0


def _first_start(run: StoredRun) -> int:
    """Return when a stored run first started, or 0.

    A run can report RUNNING without a start time. If it has been given a slot, its first event stands in for that time.
    """
    if run.start:
        return run.appeared if (run.attempts or 1) > 1 else run.start_ns
    return max(run.created_ns, run.slot_ns) if run.slot and run.created else 0


def _is_run_of(contract: Contract, others: SelectorIndex, run: StoredRun) -> bool:
    key = parse_job_key(run.job)
    chosen = others.select(key.source, key.kind, run.name, run.labels, run.series, key.instance)
    return chosen is contract and not is_placeholder_key(run.job)


def known_runs(jobs: IndexReader, contract: Contract, others: SelectorIndex) -> Iterator[StartedRun]:
    """The latest stored runs that the contract would select among the tenant's other contracts."""
    pattern = contract.series or contract.names
    series = jobs.series_states(contract.tenant)
    aliases = jobs.aliases()
    names = [
        name
        for name, (own, _) in series.items()
        if own == contract.name or (pattern and any(map(pattern.matches, aliases.names(contract.tenant, name))))
    ]
    limit = max(1, min(2 * MAX_OWNERS if contract.split_by else 20, _MAX_RUNS // max(1, len(names))))
    for name in names[:_MAX_RUNS]:
        for row in jobs.runs(RunQuery(contract.tenant, limit, name, newest_first=True)):
            run = row.run
            if _is_run_of(contract, others, run) and run.labels.get(TRIGGER) not in UNSCHEDULED:
                start = _first_start(run)
                yield StartedRun(
                    *(run.job, start or run.began, run.slot_ns, run.labels.get(TRIGGER) == "scheduled", run.series),
                    is_ending=not start and run.phase in ENDED,
                    is_skipped=run.phase == "SKIPPED",
                    name=run.name,
                    labels=member_of(run.job, run.labels, contract.split_by).labels,
                )

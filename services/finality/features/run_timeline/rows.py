"""Places the runs, slots and pauses of a series in a period. Times are ns UTC."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice, takewhile

from finality.clock import NS_PER_MS, rfc3339
from finality.core.contracts.contract import Contract
from finality.core.event import ENDED
from finality.features.forecast.at_risk import Forecast
from finality.features.objectives.objective_history import compiled_version, version_of
from finality.features.run_timeline.documents import PeriodKind, TimelinePeriod, TimelineRow, TimelineRun
from finality.features.schedules.validation_and_slots import fault_of, slots
from finality.features.series.contract_pauses import paused_since
from finality.features.series.overview import Overview
from finality.features.series.repeating_pauses import windows_between
from finality.index.period_runs import MAX_SINGLE, PROBLEMS, PeriodRun, period_runs
from finality.index.read_index import SeriesRuns
from finality.index.runs import LATEST, RunState, StoredRun
from finality.index.series_members import is_placeholder_key
from finality.index.timeline.adapter.host_slots import HOST
from finality.index.timeline.adapter.time_limits import missed_limit
from finality.site.contract_changes import ContractChange, ContractHistory

Span = tuple[int, int]


def time_text(time: int | None) -> str:
    """Format a time to the millisecond, or return "" if it is unknown."""
    return rfc3339(time, "milliseconds") if time and 0 < time <= LATEST else ""


def period_of(span: Span, kind: PeriodKind = "outage") -> TimelinePeriod:
    """Return the document of a period."""
    return TimelinePeriod(time_text(span[0]), time_text(span[1]), kind)


class TimelineRows:
    """Builds the rows of one timeline. A contract that `history` lacks counts as if it had always been applied."""

    def __init__(self, overview: Overview, history: ContractHistory, span: Span, now: int) -> None:
        self._overview = overview
        self._history = history
        self._since, self._until = span
        self._forecast = Forecast(overview.jobs, now)
        self._forecast.use(overview.contracts.values())

    def row(self, series: SeriesRuns, problems: Counter[RunState]) -> TimelineRow:
        """Return the row of a series, given the number of its runs that went wrong in the period."""
        found = self._overview.jobs.ask(period_runs, series.tenant, series.name, self._since, self._until)
        runs = [run for one in found.runs if (run := self._single_run(series.tenant, one))]
        counts = Counter(run.state for run in runs if run.state not in PROBLEMS) + problems
        runs += [
            TimelineRun(key=one.key, state=one.state, start=time_text(one.since), end=time_text(one.until))
            for one in found.stretches
        ]
        pauses = list(self._pauses(series))
        expected = list(islice(self._slots(series, [span for span, _ in pauses]), MAX_SINGLE + 1))
        return TimelineRow(
            tenant=series.tenant,
            name=series.name,
            runs=runs,
            is_summed_up=bool(found.stretches),
            counts={str(state): count for state, count in counts.items()},
            slots=list(map(time_text, expected)) if len(expected) <= MAX_SINGLE else [],
            pauses=[period_of(*pause) for pause in pauses],
        )

    def _single_run(self, tenant: str, found: PeriodRun) -> TimelineRun | None:
        """Return a run's document, or None if the run was over before the period."""
        run = found.row.run
        is_described = _is_described(found, run)
        end = end_of(found)
        if end is not None and end < self._since:
            return None
        return TimelineRun(
            key=run.job,
            state=self._overview.state_of(run, found.state),
            start=time_text(found.began),
            end=time_text(end),
            deadline=time_text(self._deadline(tenant, run)) if is_described and found.state != "missed" else "",
            host=_host_of(run) if is_described else "",
        )

    def _deadline(self, tenant: str, run: StoredRun) -> int | None:
        name, version = run.contract
        contract = self._overview.contracts.get((tenant, name))
        if contract is None or contract.version != version:
            contract = version_of(self._history.changes.get((tenant, name), ()), version)
        return missed_limit(run) or (self._forecast.first_limit(run, contract) if contract else None)

    def _pauses(self, series: SeriesRuns) -> Iterator[tuple[Span, PeriodKind]]:
        """Yield the parts of the period in which the whole series is paused, retired or deleted."""
        since_ms = self._since // NS_PER_MS
        until_ms = self._until // NS_PER_MS
        breaks = self._overview.registry.all_breaks(series.tenant, series.name)
        periods = [one for one in breaks.periods if one.since < until_ms and one.outlasts(since_ms)]
        periods += [window for pause in breaks.repeating for window in windows_between(pause, since_ms, until_ms)]
        for period in periods:
            span = (period.since * NS_PER_MS, (period.until or until_ms) * NS_PER_MS)
            yield span, "deleted" if period.is_deleted else period.kind
        for (first, last), contract in self._contracts(series):
            if (start := paused_since(contract, last - 1)) is not None:
                yield (max(first, start), last), "paused"

    def _contracts(self, series: SeriesRuns) -> Iterator[tuple[Span, Contract]]:
        """Yield each version of the series' contract with the part of the period in which it was applied."""
        judged_by = series.latest.run.contract[0]
        current = self._overview.contract_of(series.tenant, series.name, judged_by)
        changes = self._history.changes.get((series.tenant, current.name if current else judged_by), ())
        for (since, until), contract in _versions(changes, current):
            first = max(since, self._since)
            last = min(until, self._until)
            if first < last:
                yield (first, last), contract

    def _slots(self, series: SeriesRuns, pauses: Sequence[Span]) -> Iterator[int]:
        """Yield the slots of each version of the series' contract in its own time, except in pauses."""
        for (first, last), contract in self._contracts(series):
            if contract.expect is not None and not fault_of(contract.expect)[0]:
                for slot in takewhile(last.__gt__, slots(contract.expect, first - 1)):
                    if not any(start <= slot < end for start, end in pauses):
                        yield slot


def _versions(changes: Sequence[ContractChange], current: Contract | None) -> Iterator[tuple[Span, Contract]]:
    if not changes and current is not None:
        yield (0, LATEST), current
    ends = [*(change.at for change in changes[1:]), LATEST]
    for change, end in zip(changes, ends, strict=False):
        if contract := compiled_version(change.document):
            yield (change.at, end), contract


def _is_described(found: PeriodRun, run: StoredRun) -> bool:
    """Whether a job's latest entry is about this run, and not about a later one that has used its key again."""
    return found.began >= min(run.appeared, run.slot_ns or LATEST)


def end_of(found: PeriodRun) -> int | None:
    """Return when a run stopped or timed out, or None while it is open."""
    run = found.row.run
    if found.took is not None or not _is_described(found, run):
        return found.began + (found.took or 0)
    if found.state == "missed":
        return found.began
    if not run.outcome and run.phase not in ENDED:
        return None
    return max(found.began, run.reported_end_ns or run.ended or run.time_ns)


def _host_of(run: StoredRun) -> str:
    """Return a run's host. A missed slot has one only if that host was expected, and not as a copied label."""
    labels = dict(run.member.labels) if is_placeholder_key(run.job) else run.labels
    return labels.get(HOST, "")

"""Finds the open jobs that are unlikely to meet their contract in time.

A run's duration is estimated from its elapsed time and the earlier runs that lasted longer than that. One synthetic run
is added to them, whose chance of lasting until t is elapsed / t. It keeps the estimate defined when a run outlasts all
others.

A run that expired counts as one that never ends. The limit on open jobs is shared equally between the contracts.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from math import inf
from typing import Literal, NamedTuple

import msgspec

from finality.calendar.compiled import schedule_of
from finality.clock import rfc3339
from finality.core.contracts.contract import Contract
from finality.core.contracts.document import BUILT_IN
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.core.jobs.entry_flags import HISTORY as IMPORTED
from finality.features.across_runs.upstream_and_follow_up import after_finding
from finality.features.forecast.documents import AtRisk
from finality.features.schedules.known_runs import has_scheduled_run
from finality.features.schedules.validation_and_slots import next_slots
from finality.index.find_runs import RunQuery
from finality.index.indexed_runs import IndexedRuns
from finality.index.read_index import IndexReader, Row
from finality.index.runs import LATEST, StoredRun

MAX_OPEN = 5_000  # jobs in one forecast; the oldest ones of each contract come first
_MAX_EARLIER = 100  # oldest jobs of a contract that has no time limit now, because an earlier version may have had one
_ENDING_WAIT = 60 * 10**9  # A start that arrives after its limit may be part of an import, with its ending behind it.
_UPSTREAM_WAIT = 30 * 10**9  # The ending of an upstream run can arrive after the start of its dependant.
_WAITING = ("", "PENDING", "UNKNOWN")
_Name = tuple[str, str]  # of a contract, after its tenant
_Reason = Literal["slow", "little time", "upstream late", "upstream failed"]
HISTORY = 50  # the latest runs that count
LEAST = 5  # With fewer runs, a job is at risk once `_NAIVE` of its time has passed.
_NAIVE = 0.8


class Durations:
    """Predicts a run's duration from earlier durations, in any one unit.

    `inf` means a run that expired without ending.
    """

    def __init__(self, earlier: Iterable[float]) -> None:
        self._sorted = sorted(earlier)

    def __len__(self) -> int:
        return len(self._sorted)

    def chance_over(self, elapsed: float, limit: float) -> float:
        """The probability that a run that has lasted `elapsed` lasts longer than `limit`."""
        if limit <= elapsed:
            return 1.0
        longer, too_long = (len(self._sorted) - bisect_right(self._sorted, time) for time in (elapsed, limit))
        return (too_long + elapsed / limit) / (longer + 1)

    def is_at_risk(self, elapsed: float, limit: float) -> bool:
        """Whether the run is more likely than not to exceed the limit."""
        if len(self._sorted) < LEAST:
            return elapsed >= _NAIVE * limit
        return self.chance_over(elapsed, limit) > 0.5

    def expected(self, elapsed: float) -> float | None:
        """Estimate the median total duration of a run that has lasted `elapsed`.

        Return None if the history is too short, or if most runs that lasted this long never ended.
        """
        if len(self._sorted) < LEAST:
            return None
        longer = self._sorted[bisect_right(self._sorted, elapsed) :]
        half = (len(longer) + 1) / 2
        low = elapsed
        for passed, high in enumerate([*longer, inf]):
            # The probability that the synthetic run may add between `low` and `high`.
            room = half - (len(longer) - passed)
            if room >= 0 and elapsed <= room * high and low < inf:
                return max(low, elapsed / room) if room else low
            low = high
        return None


class _Upstream(NamedTuple):
    """The upstream requirement that delays a job.

    `ready` is when its upstream runs are expected to have ended, or None if they cannot satisfy it.
    """

    item: str = ""
    job: str = ""
    ready: int | None = 0
    has_failed: bool = False


class Forecast:
    """A forecast for the open jobs at the time `now`, in ns.

    An open job keeps its contract's version through an edit. `earlier_version` finds a contract's version by its hash.
    A job whose version it does not find gets no forecast.
    """

    def __init__(
        self,
        jobs: IndexReader,
        now: int,
        earlier_version: Callable[[_Name, str], Contract | None] = lambda name, version: None,
    ) -> None:
        self._earlier_version = earlier_version
        self._jobs = jobs
        self._now = now
        self._history = IndexedRuns(jobs)
        self._by_tenant: defaultdict[str, dict[str, Contract]] = defaultdict(dict)
        self._selectors: dict[str, SelectorIndex] = {}
        self._has_scheduled: dict[tuple[Contract, str], bool] = {}
        self._durations: dict[tuple[str, str], Durations] = {}

    def at_risk(self, contracts: Iterable[Contract]) -> Iterator[tuple[Row, AtRisk]]:
        """Yield the open jobs that are likely to be late, given all applied contracts.

        Jobs that are already overdue are left out. Those of a removed contract are not, because it still judges them.
        """
        self.use(contracts)
        for risks in self._by_name(self._busy()).values():
            yield from risks

    def by_contract(self, contracts: Iterable[Contract]) -> list[tuple[Contract, Iterator[tuple[Row, AtRisk]]]]:
        """Return each of these contracts that has open jobs, with a lazy iterator over its jobs at risk."""
        named = {(one.tenant, one.name): one for one in contracts}
        self.use(named.values())
        risks = self._by_name(self._busy() & named.keys()) if named else {}
        return [(contract, risks[name]) for name, contract in named.items() if name in risks]

    def use(self, contracts: Iterable[Contract]) -> None:
        """Set the applied contracts, which decide whether a run counts as scheduled."""
        for contract in contracts:
            self._by_tenant[contract.tenant][contract.name] = contract

    def first_limit(self, run: StoredRun, contract: Contract) -> int | None:
        """Return when the first time limit of a run expires, or None if its contract has none."""
        if not _has_time_limit(contract):
            return None
        times = _due_times(run, contract, run.began, self._fills_slot(run, contract))
        return min((time for time, _ in times), default=None)

    def _busy(self) -> set[_Name]:
        return {(kind.tenant, kind.contract) for kind, _, _ in self._jobs.open_jobs() if kind.contract != BUILT_IN}

    def _by_name(self, names: set[_Name]) -> dict[_Name, Iterator[tuple[Row, AtRisk]]]:
        applied = {(tenant, name): self._by_tenant[tenant].get(name) for tenant, name in sorted(names)}
        timed = {name for name, contract in applied.items() if contract is not None and _has_time_limit(contract)}
        share = MAX_OPEN // max(1, len(timed))
        earlier_share = min(_MAX_EARLIER, MAX_OPEN // max(1, len(names - timed)))
        return {
            name: self._risks(name, contract, max(1, share if name in timed else earlier_share))
            for name, contract in applied.items()
        }

    def _risks(self, name: _Name, applied: Contract | None, limit: int) -> Iterator[tuple[Row, AtRisk]]:
        for row in self._jobs.runs(RunQuery(name[0], limit, contract=name[1], outcomes=("",))):
            run = row.run
            if run.due or IMPORTED in run.marks:
                continue
            version = run.contract[1]
            own = applied if applied and version == applied.version else self._earlier_version(name, version)
            if own is not None and _has_time_limit(own) and (risk := self._risk(run, own)):
                yield row, risk

    def _risk(self, run: StoredRun, contract: Contract) -> AtRisk | None:
        if run.phase in ENDED:
            return None
        is_waiting = run.phase in _WAITING and not run.start
        upstream = self._upstream(run, contract, is_waiting)
        durations = self._of(run.tenant, run.group)
        start = max(self._now, upstream.ready or 0) if is_waiting else run.began
        elapsed = max(0, self._now - start)
        due, item = min(_due_times(run, contract, start, self._fills_slot(run, contract)), default=(None, ""))
        if due is not None and max(due, self._now - _ENDING_WAIT) < run.time_ns:
            return None
        expected = durations.expected(elapsed)
        finish = None if expected is None or (is_waiting and upstream.ready is None) else start + int(expected)
        reason: _Reason
        if upstream.ready is None:
            reason = "upstream failed" if upstream.has_failed else "upstream late"
            item = upstream.item
        elif due is None:
            return None
        elif len(durations) < LEAST:
            if not durations.is_at_risk(max(self._now, start) - run.appeared, due - run.appeared):
                return None
            reason = "little time"
        elif durations.is_at_risk(elapsed, due - start):
            reason = "upstream late" if start > self._now else "slow"
        else:
            return None
        return AtRisk(
            key=run.job,
            tenant=contract.tenant,
            contract=contract.name,
            display_name=run.name or run.series or run.job.rpartition("/")[2],
            series=run.group,
            reason=reason,
            item=item,
            due=_iso(due),
            expected_finish=_iso(finish),
            upstream=upstream.job if reason.startswith("upstream") else "",
        )

    def _fills_slot(self, run: StoredRun, contract: Contract) -> bool:
        """Whether a run is a scheduled run of its contract, by the rule in `schedules/unscheduled_triggers.py`."""
        trigger = run.labels.get(TRIGGER)
        if contract.expect is None or trigger in UNSCHEDULED:
            return False
        if not trigger or trigger == "scheduled":
            return True
        if contract.tenant not in self._selectors:
            self._selectors[contract.tenant] = SelectorIndex(
                self._by_tenant[contract.tenant].values(), self._jobs.aliases
            )
        if (contract, run.group) not in self._has_scheduled:
            others = self._selectors[contract.tenant]
            self._has_scheduled[contract, run.group] = has_scheduled_run(self._jobs, contract, others, run.group)
        return not self._has_scheduled[contract, run.group]

    def _upstream(self, run: StoredRun, contract: Contract, is_waiting: bool) -> _Upstream:
        """Return the `after` requirement that delays a job the most, or that it can no longer meet.

        A job that has not started is judged as if it started now. One that has started cannot wait for its upstream run
        any more.
        """
        latest = _Upstream()
        zone = contract.expect.zone if contract.expect is not None else "UTC"
        started = msgspec.structs.replace(run, start=str(self._now)) if is_waiting else run
        for item, term in contract.terms.after.items() if contract.terms is not None else ():
            finding = after_finding(started, term, zone, self._history, LATEST)
            if isinstance(finding, int) or finding.verdict != "UNMET":
                continue
            row = self._jobs.job(finding.job) if finding.job else None
            other = row.run if row is not None else None
            if other is not None and (other.outcome not in ("", "SATISFIED") or other.phase == "FAILED"):
                return _Upstream(item, finding.job, None, True)
            if not is_waiting and self._now - run.began < _UPSTREAM_WAIT:
                continue
            if not is_waiting:
                return _Upstream(item, finding.job, None)
            began = other.began if other is not None and other.phase not in _WAITING else self._now
            expected = self._of(run.tenant, term.series).expected(max(0, self._now - began))
            if expected is not None and began + int(expected) > (latest.ready or 0):
                latest = _Upstream(item, finding.job, began + int(expected))
        return latest

    def _of(self, tenant: str, series: str) -> Durations:
        if (tenant, series) not in self._durations:
            earlier = self._jobs.durations(tenant, series, HISTORY) if series else []
            self._durations[tenant, series] = Durations(inf if took is None else took for took in earlier)
        return self._durations[tenant, series]


def _has_time_limit(contract: Contract) -> bool:
    limits = (contract.deadline, contract.latency, contract.run_time, contract.finish_by)
    return any(limits) or (contract.terms is not None and bool(contract.terms.after))


def _due_times(run: StoredRun, contract: Contract, start: int, fills_slot: bool) -> Iterator[tuple[int, str]]:
    """Yield the time at which each of a run's time limits expires, with the name of the requirement."""
    slot = 0
    expect = contract.expect
    if expect is not None and fills_slot:
        grace = parse_duration(expect.grace)
        near = [time for time in next_slots(expect, run.appeared - grace - 1, 1) if time <= run.appeared + grace]
        slot = run.slot_ns if run.slot else min(near, default=0)
        with suppress(KeyError, ValueError):  # This machine may lack the time zone or the holidays.
            finish = schedule_of(expect).finish_time_if_extra(run.appeared, run.slot_ns) if contract.finish_by else 0
            if finish:  # A run that fills its slot after the finish time is already overdue, and no longer at risk.
                yield finish, "finishBy"
    begins = {"deadline": slot or run.appeared, "latency": run.appeared, "runTime": start}
    for (item, begin), limit in zip(
        begins.items(), (contract.deadline, contract.latency, contract.run_time), strict=True
    ):
        if limit:
            yield begin + limit, item


def _iso(time: int | None) -> str:
    if time is None or time > LATEST:
        return ""
    return rfc3339(time)

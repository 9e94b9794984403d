"""Gives a time limit to a run that has filled a slot and stays open, if its contract has none.

The limit depends on the series' other runs, so the fold cannot know it. It is sent as a metric shortly before it
passes, which costs nothing for a run that ends in time. The fold then treats it as `limits.latency` of an open run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Any

from finality.calendar.compiled import schedule_of
from finality.calendar.days_off import NEVER
from finality.calendar.pattern import ScheduleError
from finality.clock import NS_PER_DAY, NS_PER_MINUTE, NS_PER_S
from finality.core.contracts.contract import Contract
from finality.core.contracts.schedule_fields import TIME_LIMIT_METRIC
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.core.interfaces import Clock
from finality.core.jobs.entry_flags import HISTORY
from finality.features.schedules.slot_assignment import slots_for
from finality.features.schedules.started_runs import WAITING, is_rerun
from finality.index.find_runs import RunQuery
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key

if TYPE_CHECKING:  # A dry run imports this module, and must not load the clients of Kafka and Redis.
    from finality.features.schedules.checker import ScheduleChecker

CHECK_S = 300.0
_LEAD_NS = 15 * NS_PER_MINUTE  # The limit is sent this long before it passes.
_MAX_RUNS = 1_000  # the open runs of a contract, and the runs of a series, that one check reads


def time_limit_event(
    contract: Contract, job: str, created_ns: int, start_ns: int, slot_ns: int, longest_success_ns: int
) -> tuple[int, dict[str, Any]] | None:
    """Return when a started run becomes overdue, and the event that tells the fold. Return None if it has no slot.

    `slot_ns` is the slot that the run names, or 0. Raises `ScheduleError`.
    """
    assert contract.expect is not None
    schedule = schedule_of(contract.expect)
    interval_ns = schedule.interval
    if not schedule.is_rolling:
        if not (slots := slots_for(schedule, slot_ns or start_ns)):
            return None
        following_ns = next(schedule.slots(slots[0]), NEVER)
        interval_ns = 0 if following_ns == NEVER else following_ns - slots[0]
    due_ns = start_ns + max(interval_ns, NS_PER_DAY, 2 * longest_success_ns)
    limit_s = -((min(created_ns or start_ns, start_ns) - due_ns) // NS_PER_S)
    return due_ns, {"job": job, "metrics": {TIME_LIMIT_METRIC: str(limit_s)}}


class HungRuns:
    """Finds such runs in the job index. `schedules` sends the events.

    `contract_of` returns a contract version. A run keeps the limit of its own version, whatever is applied later.
    """

    def __init__(
        self,
        jobs: IndexReader,
        clock: Clock,
        schedules: ScheduleChecker,
        contract_of: Callable[[str], Contract | None],
    ) -> None:
        self._contract_of = contract_of
        self._jobs = jobs
        self._clock = clock
        self._schedules = schedules
        self._sent: set[str] = set()

    def check(self, contracts: Iterable[Contract]) -> Iterator[None]:
        """Send the limits that pass soon. This yields after each contract."""
        soon_ns = self._clock.wall_ns() + _LEAD_NS
        since_ns = self._schedules.version_7_since
        longest_success_ns = cache(self._longest_success_ns)
        still_open: set[str] = set()
        for contract in contracts:
            query = RunQuery(contract.tenant, _MAX_RUNS, contract=contract.name, outcomes=("",), newest_first=True)
            runs = [row.run for row in self._jobs.runs(query._replace(since=since_ns, until=soon_ns - NS_PER_DAY))]
            still_open.update(run.job for run in runs)
            for run in filter(self._needs_limit, runs):
                own = self._contract_of(run.contract[1]) or contract
                if not own.implies_time_limit:
                    continue
                times = (run.created_ns, run.began, run.slot_ns, longest_success_ns(run.tenant, run.group))
                with suppress(ScheduleError):  # The schedule checker reports it.
                    if (found := time_limit_event(own, run.job, *times)) is not None and found[0] <= soon_ns:
                        self._schedules.send(found[1])
                        self._sent.add(run.job)
            yield
        self._sent &= still_open

    def _needs_limit(self, run: StoredRun) -> bool:
        is_scheduled = run.labels.get(TRIGGER) not in UNSCHEDULED and not is_rerun(run.labels)
        has_started = bool(run.start) or run.phase not in WAITING
        is_settled = run.job in self._sent or run.miss or run.phase in ENDED or HISTORY in run.marks
        return is_scheduled and has_started and not is_settled and not is_placeholder_key(run.job)

    def _longest_success_ns(self, tenant: str, series: str) -> int:
        rows = self._jobs.runs(RunQuery(tenant, _MAX_RUNS, series, newest_first=True)) if series else []
        successes = [row.run for row in rows if row.run.phase == "SUCCEEDED"]
        return max(((one.reported_end_ns or one.began) - one.began for one in successes), default=0)

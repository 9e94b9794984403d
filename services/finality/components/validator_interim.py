"""The tasks that the validator runs at the active site while its job index is rebuilt or it has a backlog."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from math import inf

from finality.components.validator_contracts import ContractLookup
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import DependencyError
from finality.core.interfaces import Clock
from finality.features.alerts.checkpoints import Mark
from finality.features.alerts.rules.downtime_tracking import Outages
from finality.features.alerts.rules.misses_from_entries import Problems
from finality.features.alerts.service import Alerting
from finality.features.collectors.collector_lag import CollectorLag
from finality.features.contracts.apply import applied_contracts
from finality.features.interim_alerts.misses import InterimMisses
from finality.features.interim_alerts.slots import interim_checker
from finality.features.interim_alerts.unread_entries import UnreadEntries
from finality.features.schedules.checker import ScheduleChecker
from finality.features.series.settings_lookup import Registry
from finality.host.shared_resources import Shared
from finality.index.read_index import IndexReader
from finality.index.write_index import backfills_in
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.tasks import Task, TaskTable
from finality.site.contract_commands import contract_history

FAR_ENTRIES = 2_000  # An index catches up with this many entries about as quickly as these tasks start.
_HEAD_START_S = 5.0  # The rebuild pauses for this long, while the misses that are waiting are sent.
_LASTING_NS = 10**9  # The usual tasks clear most backlogs sooner.
_LINGER_NS = 30 * 10**9  # An import comes in waves, and each start of these tasks reads the notes and the log again.
_CONTRACTS_S = 10.0
_PROGRESS_S = 60.0


def lacks_history(jobs: IndexReader, cursors: Mapping[int, Mark]) -> bool:
    """Whether the index must still read much of the log that alerting has processed. It is false if that is unknown."""
    with suppress(DependencyError):
        return _unindexed_before(jobs, cursors) > FAR_ENTRIES
    return False


def _unindexed_before(jobs: IndexReader, cursors: Mapping[int, Mark]) -> float:
    """Return how many entries before the cursors the index lacks, or infinity while it reads the log backwards."""
    indexed = {partition: number for partition, (number, _) in jobs.marks().items()}
    missing = sum(max(0, mark.index - indexed.get(partition, 0)) for partition, mark in cursors.items())
    return inf if jobs.ask(backfills_in) else missing


class BacklogWatch:
    """Tracks for how long the job index or the alert rules have been behind, or have been current."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._current_at_ns = clock.monotonic_ns()
        self._lasted_at_ns = self._current_at_ns - _LINGER_NS
        self.has_lasted = False

    def look(self, unindexed_entries: float, are_rules_behind: bool) -> None:
        """Update `has_lasted`, which says that there is a backlog, and has been one for a while."""
        now_ns = self._clock.monotonic_ns()
        if unindexed_entries <= FAR_ENTRIES and not are_rules_behind:
            self._current_at_ns = now_ns
        self.has_lasted = now_ns - self._current_at_ns >= _LASTING_NS
        if self.has_lasted:
            self._lasted_at_ns = now_ns

    @property
    def is_over(self) -> bool:
        """Whether no backlog has lasted recently."""
        return self._clock.monotonic_ns() - self._lasted_at_ns >= _LINGER_NS


class InterimTasks:
    """Alerts on new misses and empty slots without the job index. One thread runs these tasks.

    `is_sending` says whether this validator sends the job alerts already. `is_alone` says that the usual tasks do not
    run. Beside those, these tasks only read ahead for misses. Creating them raises `DependencyError`.
    """

    def __init__(
        self, shared: Shared, alerting: Alerting, clock: Clock, is_sending: Callable[[], bool], is_alone: bool
    ) -> None:
        self._is_sending = is_sending
        self._index = shared.index()
        self._active = shared.active_site()
        self._alerting = alerting
        self._clock = clock
        self.site = self._index.opened()
        self.leads = False  # Whether the certified log has named this site as the active one.
        self._entries: UnreadEntries | None = None
        self._checker: ScheduleChecker | None = None
        self._has_backlog = False
        options = shared.context.alerts
        max_age_ms = parse_written_duration(options.max_age) // 10**6
        with ExitStack() as on_failure:
            self._notes = shared.notes()
            on_failure.callback(self._notes.close)
            self._notes.follow()
            notes = self._notes.notes
            self._collectors = CollectorLag(shared.context, notes)
            if is_alone:
                registry = Registry(notes, clock.wall_ns)
                self._checker = interim_checker(self.site, self._index.jobs, registry, self._collectors, clock)
            on_failure.pop_all()
        self._outages = Outages(notes)
        contract_of = ContractLookup(self.site).contract_of
        problems = Problems(
            self._index.jobs,
            alerting,
            contract_of,
            lambda ended_ms, arrived_ms: self._outages.age_ms(ended_ms, arrived_ms) > max_age_ms,
            self._collectors.delayed_until,
        )
        has_label_filters = any(receiver.labels for receiver in options.receivers.values())
        settle_ns = int(self.site.genesis.parameters.settle)
        self._misses = InterimMisses(alerting, contract_of, problems.is_history, has_label_filters, settle_ns, clock)
        tasks = [
            Task("interim-notes", self._follow_notes),
            Task("interim-outcomes", self._read_outcomes),
            Task("interim-contracts", self._load_schedules, _CONTRACTS_S),
            Task("interim-schedules", lambda: self._checker.step() if self._checker and self.leads else 0),
            Task("interim-progress", self._log_progress, _PROGRESS_S),
        ]
        self._table = TaskTable("validator", tasks, clock)
        if is_alone:
            self._index.pause(_HEAD_START_S)

    @property
    def is_alone(self) -> bool:
        """Whether these tasks stand in for the usual ones."""
        return self._checker is not None

    def step(self, has_backlog: bool) -> int:
        """Run the tasks that are due, and return the number of log records and runs that they processed.

        Usual tasks that have no backlog get each miss first, because they know more about it.
        """
        self._has_backlog = has_backlog
        return self._table.step()

    def hand_over(self) -> None:
        """Leave the schedules to the usual tasks, and only read ahead of them from now on."""
        checker = self._checker
        self._checker = None
        if checker is not None:
            checker.close()

    def close(self) -> None:
        """Release the connections."""
        with ExitStack() as closing:
            for close in (self._table.close, self._notes.close, self.hand_over, self._stop_reading):
                closing.callback(close)

    def _follow_notes(self) -> None:
        self._notes.follow()
        epoch = self._active.epoch()
        self._collectors.follow(1 if epoch is None else epoch.active.epoch, self._clock.wall_ns())

    def _read_outcomes(self) -> int:
        try:
            entries = self._entries = self._entries or UnreadEntries(self.site, self._alerting.cursors())
            blocks = entries.read()
            with self._alerting.lock:
                if entries.leads and not self.leads:
                    self._alerting.step(self._is_sending())  # Read what the previous holder saved last.
                self.leads = entries.leads
            for partition, block in blocks if self.leads else ():
                self._misses.take(partition, block)
            if self.leads and (self.is_alone or self._has_backlog):
                self._record_misses(entries)
        except BaseException:
            self._stop_reading()  # The next reader starts at the cursors again, so it skips nothing.
            raise
        if self.leads and self.is_alone:
            self._outages.beat(self._clock.wall_ns() // 10**6)
        return len(blocks)

    def _record_misses(self, entries: UnreadEntries) -> None:
        """Record the misses whose links are known. Only the index can have the links from before the cursors."""
        is_indexed = False
        with suppress(DependencyError):
            is_indexed = not _unindexed_before(self._index.jobs, entries.cursors)
        since_ns = entries.read_since_ns if is_indexed else max(entries.read_since_ns, entries.processed_ns)
        self._misses.record(since_ns, not self.is_alone, self._index.jobs if is_indexed else None)

    def _stop_reading(self) -> None:
        if self._entries is not None:
            self._entries.close()
        self._entries = None

    def _load_schedules(self) -> None:
        if self._checker is not None:
            contracts = [row.contract for row in applied_contracts(self.site).values()]
            self._checker.watch(contracts, contract_history(self.site))

    def _log_progress(self) -> None:
        if self.is_alone and (reason := self._index.jobs.catching_up):
            text = f"{reason}; until then, only new misses that need no history are sent"
            SERVICE_LOG.event("index_rebuilding", text, "warning")

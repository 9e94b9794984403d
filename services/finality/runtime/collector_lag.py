"""Follows how far the collectors have read, so that the leader does not expire runs whose endings are still unread."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from typing import NamedTuple

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import FinalityError
from finality.core.interfaces import Clock
from finality.core.log.ticks import COLLECTOR
from finality.core.notes import Notes
from finality.kafka.demand import Demand
from finality.kafka.notes_tail import NotesTail
from finality.options import SourceOptions
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context
from finality.site.collector_positions import KUBERNETES, POSITIONS, Position, position_in
from finality.site.open_site import OpenSite

_MS = 10**6
_LOOK_S = 2.0
_FRESH_NS = 15 * 10**9
_SHORTEST_INTERVAL_MS = 15_000  # Between two holds, every postponed timer must have time to fire.
_TIMEOUT_MS = 6 * 3_600_000  # for an item that fails while others can be read


class Expected(NamedTuple):
    """The timing limits of one collector, in ms, beyond which the deadlines of its runs are paused.

    `ingest` is how long its records may wait in a source topic unnoticed. `overlap` is how late its system may list a
    change. It is None for Kubernetes, which streams its changes.
    """

    scope: str
    interval: int
    ingest: int
    max_lag: int
    items: tuple[str, ...] = ()
    overlap: int | None = None


def expected_collectors(context: Context) -> dict[str, Expected]:
    """Return the timing limits of each configured collector, by the name under which it saves its progress."""
    ingest = int(2_000 * context.max_source_lag_s)
    found = {}
    for name, row in context.collectors.items():
        tenant = row.tenant or context.sources.get(row.kind, SourceOptions()).tenant
        interval = max(parse_written_duration(row.interval) // _MS, _SHORTEST_INTERVAL_MS)
        max_lag = parse_written_duration(row.max_lag) // _MS
        overlap_ms = parse_written_duration(row.overlap) // _MS
        scope = f"{COLLECTOR}{tenant}/{row.kind}"
        found[name] = Expected(scope, interval, ingest, max_lag, tuple(row.watch), overlap_ms)
    if context.kubernetes.enabled:
        found[KUBERNETES] = Expected(f"{COLLECTOR}*/kubernetes", _SHORTEST_INTERVAL_MS, ingest, 300_000)
    return found


def _failing_items(position: Position) -> dict[str, int]:
    """Return since when each item has failed, without those that are no longer waited for."""
    saved_ms = max(position.saved, position.ahead_saved)
    return {item: since for item, since in position.failing.items() if saved_ms - since <= _TIMEOUT_MS}


def _read_until_ms(expected: Expected, position: Position) -> int:
    """Return how far a collector has read the slowest item that is still waited for."""
    failing = _failing_items(position)
    awaited = [item for item in expected.items if item in failing or item not in position.failing]
    return min((position.ahead.get(item, position.until) for item in awaited), default=position.until)


class CollectorHolds:
    """Decides for which collectors the deadlines of runs are paused.

    A pause starts when a collector misses a poll, and ends when it has read past that time and ingest has caught up.
    The age of the collector's position is not enough to decide this, because a slow collector would then pause
    deadlines for ever.
    """

    def __init__(self) -> None:
        self._since: dict[str, int] = {}
        self._released: dict[str, int] = {}

    def scopes(self, collectors: Mapping[str, Expected], notes: Notes, now_ns: int) -> list[str]:
        """Return the scope (tenant and source) of each collector that is behind. One that has never run is omitted."""
        positions = {name: position_in(notes, name, now_ns) for name in collectors}
        return [
            collectors[name].scope
            for name, position in positions.items()
            if position is not None and self._holds(name, collectors[name], position, now_ns // _MS)
        ]

    def _holds(self, name: str, expected: Expected, position: Position, now: int) -> bool:
        saved = max(position.saved, position.ahead_saved)
        slack = expected.interval + expected.ingest
        failing = _failing_items(position)
        until = _read_until_ms(expected, position)
        outage_end = position.gaps[-1][1] if position.gaps else 0
        self._released.setdefault(name, outage_end + expected.ingest)  # An earlier leader may have been holding.
        is_catching_up = outage_end >= position.saved or name in self._since
        if now - min([saved, *failing.values()]) > slack or (is_catching_up and now - until > slack + expected.max_lag):
            self._since.setdefault(name, now)
        elif name in self._since and until >= self._since[name]:
            del self._since[name]
            self._released[name] = saved + expected.ingest
        return name in self._since or now < self._released[name]


class Progress(NamedTuple):
    """The time before which all of a collector's reports are in the input log, if `epoch` is still the site's."""

    epoch: int = 0
    until_ms: int = 0


class IngestedPolls:
    """Remembers the positions of each polling collector until ingest must have read the records before them."""

    def __init__(self) -> None:
        self._pending: dict[str, dict[int, Progress]] = {}  # by collector, and by when it counts as ingested, in ms
        self._ingested: dict[str, Progress] = {}

    def progress(self, collectors: Mapping[str, Expected], notes: Notes, now_ns: int) -> dict[str, Progress]:
        """Return the progress of each collector that polls, by its name. One that has never run is omitted."""
        found = {}
        for name, expected in collectors.items():
            position = position_in(notes, name, now_ns)
            if position is None or expected.overlap is None:
                continue
            pending = self._pending.setdefault(name, {})
            latest = Progress(position.epoch, max(_read_until_ms(expected, position) - expected.overlap, 0))
            pending[max(position.saved, position.ahead_saved) + expected.ingest] = latest
            for ingested_ms in sorted(time_ms for time_ms in pending if time_ms <= now_ns // _MS):
                self._ingested[name] = pending.pop(ingested_ms)
            found[name] = self._ingested.get(name, Progress())
        return found


class CollectorWatch:
    """Reads the collectors' saved progress on a thread, while a partition leader needs it for its clock ticks.

    `context` returns the current configuration. With `is_inline`, as in a simulation, `behind` reads without a thread.
    """

    def __init__(self, site: OpenSite, context: Callable[[], Context], clock: Clock, is_inline: bool = False) -> None:
        self._site = site
        self._context = context
        self._clock = clock
        self._is_inline = is_inline
        self._tail: NotesTail | None = None
        self._holds = CollectorHolds()
        self._polls = IngestedPolls()
        self._progress: dict[str, Progress] | None = None
        self._answer: tuple[int, list[str]] | None = None
        self._demand = Demand()
        self._thread: threading.Thread | None = None

    def behind(self) -> list[str]:
        """Return the scope (tenant and source) of each collector that is behind, without blocking.

        While their progress is unknown, all collectors count as behind.
        """
        if not (collectors := expected_collectors(self._context())):
            return []
        if self._is_inline:
            self._look()
        elif self._thread is None or not self._thread.is_alive():
            self._thread = threading.Thread(target=self._run, name="collector-watch", daemon=True)
            self._thread.start()
        self._demand.want()
        answer = self._answer
        if answer is None or self._clock.monotonic_ns() - answer[0] > _FRESH_NS:
            return [row.scope for row in collectors.values()]
        return answer[1]

    def polled(self, epoch: int) -> dict[str, int]:
        """Return for each polled `TENANT/SOURCE` the time before which its reports are in the input log, in ns UTC.

        The time is 0 while it is unknown. That includes a position from before `epoch`, since a failover may lose
        records. Calls of `behind` keep this up to date.
        """
        context = self._context()
        # With one site, a collector does not follow the epoch, which a restore or an earlier takeover may have raised.
        first_epoch = epoch if len(context.sites) > 1 else 0
        progress = self._progress
        found: dict[str, int] = {}
        for name, expected in expected_collectors(context).items():
            known = Progress() if progress is None else progress.get(name)
            if known is not None and expected.overlap is not None:
                scope = expected.scope.removeprefix(COLLECTOR)
                until_ns = known.until_ms * _MS if known.epoch >= first_epoch else 0
                found[scope] = min(until_ns, found.get(scope, until_ns))
        return found

    def close(self) -> None:
        """End the thread, which then releases its connections. Does not wait."""
        self._demand.close()

    def _run(self) -> None:
        try:
            for _ in self._demand.rounds(_LOOK_S):
                self._look()
        finally:
            if self._tail is not None:
                self._tail.close()
            self._tail = None

    def _look(self) -> None:
        site = self._site
        try:
            tail = self._tail = self._tail or NotesTail({site.name: site.kafka}, site.names, POSITIONS.kind)
            tail.catch_up()
            collectors = expected_collectors(self._context())
            now_ns = self._clock.wall_ns()
            self._progress = self._polls.progress(collectors, tail.notes, now_ns)
            self._answer = self._clock.monotonic_ns(), self._holds.scopes(collectors, tail.notes, now_ns)
        except FinalityError as error:
            text = f"deadlines wait for the jobs of all collectors, because their positions cannot be read: {error}"
            SERVICE_LOG.begins("positions_unread", text, quiet_period_s=30.0)

"""Keeps a collector's lag from being read as missed runs, or its late records as imported history.

A selector names an item by the start of `series` (`OWNER/REPOSITORY/`, `PROJECT@` or `FOLDER/`), by the label
`repository`, `project` or `cluster`, or by Slurm's `instance`. A contract with `after` or `followedBy` waits for all
items. `runtime/collector_lag.py` does the same for time limits and action requests.
"""

from __future__ import annotations

from collections import deque
from functools import lru_cache
from typing import NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.job_key import parse_job_key
from finality.core.metrics import MetricSample
from finality.core.notes import Notes
from finality.options import CollectorOptions, SourceOptions
from finality.settings import Context
from finality.site.collector_positions import KUBERNETES, Position, position_in

_MS = 10**6
_KEPT = 1_000  # positions of one collector that log time has not reached yet
_TIMEOUT_MS = 6 * 3_600_000  # for a failing item, on behalf of contracts that may have nothing to do with it
_LABELS = {"github": "repository", "gitlab": "project", "slurm": "cluster"}
_SERIES_SEPARATORS = {"github": "/", "gitlab": "@", "jenkins": "/"}


class _Collector(NamedTuple):
    tenant: str  # "" for all tenants
    source: str
    overlap_ns: int
    max_lag_ns: int


class CollectorLag:
    """Follows the positions of all configured collectors. Call `follow` before the other methods."""

    def __init__(self, context: Context, notes: Notes) -> None:
        self._notes = notes
        self._options = context.collectors
        self._items_of = lru_cache(65_536)(self._find_items)
        self._collectors = {
            name: _Collector(
                row.tenant or context.sources.get(row.kind, SourceOptions()).tenant,
                row.kind,
                parse_written_duration(row.overlap),
                parse_written_duration(row.max_lag),
            )
            for name, row in context.collectors.items()
        }
        if context.kubernetes.enabled:
            self._collectors[KUBERNETES] = _Collector("", "kubernetes", 5 * 10**9, 300 * 10**9)
        # Log time can be this far ahead of a record that waits in a source topic; see kafka/source_lag.py.
        self._ingest_ns = int(2 * context.max_source_lag_s * 10**9)
        self._latest: dict[str, Position] = {}
        self._pending: dict[str, deque[tuple[int, Position]]] = {name: deque(maxlen=_KEPT) for name in self._collectors}
        self._ingested: dict[str, Position] = {}
        self._epoch = self._started = self._now = 0

    def follow(self, epoch: int, now: int) -> None:
        """Read the collectors' new positions.

        Those of an earlier epoch are ignored, since a failover may lose records.
        """
        self._started = self._started or now
        self._now = now
        if epoch != self._epoch:
            self._epoch = epoch
            self._latest = {}
            self._ingested = {}
            for pending in self._pending.values():
                pending.clear()
        for name, pending in self._pending.items():
            position = position_in(self._notes, name, now)
            if position is not None and position != self._latest.get(name):
                self._latest[name] = position
                if position.epoch == epoch:
                    ingested = max(position.saved, position.ahead_saved) * _MS + self._ingest_ns
                    if pending and pending[-1][0] // 10**9 == ingested // 10**9:
                        pending.pop()  # Many watched items give several positions a second.
                    pending.append((ingested, position))

    def held_by(self, contract: Contract) -> tuple[tuple[str, ...], ...]:
        """Return the watched items that a contract waits for, as a grouping key.

        Contracts of one tenant and source with equal keys have the same `known_until`.
        """
        return tuple(self._items_of(contract).values())

    def _find_items(self, contract: Contract) -> dict[str, tuple[str, ...]]:
        return {name: _items_selected(contract, options) for name, options in self._options.items()}

    def _read_until(self, name: str, contract: Contract) -> int:
        """How far the items that can concern the contract have been read and ingested, in ms."""
        position = self._ingested[name]
        if not position.ahead:
            return position.until
        items = self._items_of(contract).get(name)
        if not items:
            given_up = {item for item, since in position.failing.items() if position.ahead_saved - since > _TIMEOUT_MS}
            if not given_up:
                return position.until
            items = tuple(item for item in self._options[name].watch if item not in given_up)
        return min((position.ahead.get(item, position.until) for item in items), default=position.until)

    def known_until(self, contract: Contract, log_time: int) -> int:
        """The time before which every run of the contract is in the input log, when that was read up to `log_time`."""
        known = log_time
        for name, collector in self._collectors.items():
            source = contract.source or (collector.source if collector.tenant else "")
            if collector.tenant in ("", contract.tenant) and source == collector.source:
                pending = self._pending[name]
                while pending and pending[0][0] <= log_time:
                    self._ingested[name] = pending.popleft()[1]
                is_known = name in self._ingested
                known = min(known, self._read_until(name, contract) * _MS - collector.overlap_ns if is_known else 0)
        return known

    def reads(self, job: str) -> bool:
        """Whether a collector reads the source of a job."""
        key = parse_job_key(job)
        return any(one.tenant in ("", key.tenant) and one.source == key.source for one in self._collectors.values())

    def delayed_until(self, job: str, ended: int) -> int:
        """Return until when a collector's outage delayed the report of a job's end, or `ended` if none did (ms UTC)."""
        key = parse_job_key(job)
        until = ended
        for name, position in self._latest.items():
            collector = self._collectors[name]
            if collector.tenant in ("", key.tenant) and collector.source == key.source:
                # Records arrive before the position that covers them, so the time since the last one is a gap too.
                gaps = (*position.gaps, (position.saved - collector.overlap_ns // _MS, self._now // _MS))
                until = max([until, *(end for start, end in gaps if start <= ended)])
        return until

    def metrics(self) -> list[MetricSample]:
        """Whether each collector has stopped saving positions. A collector that is down cannot report that itself."""
        found = []
        for name, collector in self._collectors.items() if self._started else ():
            position = self._latest.get(name)
            saved = self._started if position is None else position.saved * _MS
            found.append(MetricSample("finality_collector_behind", self._now - saved > collector.max_lag_ns, (name,)))
        return found


def _items_selected(contract: Contract, options: CollectorOptions) -> tuple[str, ...]:
    """The watched items that the selector is limited to, or nothing if the contract may concern any of them."""
    if contract.terms is not None and (contract.terms.upstream or contract.terms.followed_by):
        return ()  # The other run may come from any item.
    label = dict(contract.labels).get(_LABELS.get(options.kind, ""), "").casefold()
    separator = _SERIES_SEPARATORS.get(options.kind)
    start = contract.series.literals()[0].casefold() if separator and contract.series is not None else ""
    instance = (contract.instance or "").rpartition(":")[2].casefold() if options.kind == "slurm" else ""
    names = {item: item.strip("/").casefold() for item in options.watch}
    return tuple(
        item
        for item, name in names.items()
        if name and (name in (label, instance) or start.startswith(f"{name}{separator}"))
    )

"""The consumer: keeps each partition's feed at the chosen site, and returns what the feeds read."""

from __future__ import annotations

import logging
import re
import threading
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import groupby
from math import inf
from time import monotonic
from typing import Any, Self, get_args

from finality.consumer.choose_source import NOTICE_S, ReadAt, Source, SourceChooser
from finality.consumer.feed import Feed
from finality.consumer.group_commits import GroupCommits
from finality.consumer.locate import MissingRecords, Start, locate
from finality.consumer.outcomes import Batch
from finality.consumer.partition_state import PartitionState, PartitionStatus
from finality.consumer.position import Position, Takeover
from finality.consumer.site_clients import SiteClients, SiteFailed
from finality.consumer.site_watch import SiteState, SiteWatch
from finality.core.errors import FinalityError, IntegrityFault, UsageError
from finality.core.names import Names
from finality.core.partition_slots import slot_of
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.output_clients import Message

_LOG = logging.getLogger("finality.consumer")
_FIRST_ANSWER_S = 5.0  # It waits this long for every site before it chooses among the others.
_MISSING_S = 30.0  # A filler can still be on its way, and a site that has the records can be restarting.
_STALLED_S = 30.0  # After an outage, librdkafka can leave a partition waiting without reporting an error.
_BACKLOG = 1_000  # A read of this many records suggests that more are waiting in the client.
_SLICE_S = 0.1
_GROUP = re.compile(r"[!-~]{1,249}")


class OutcomeConsumer:
    """Returns each outcome and amendment once, in order within its partition, and follows takeovers.

    - `sites` has the Kafka settings of each site, under librdkafka's names.
    - `positions` has the `position` of the last batch that the caller has applied, by partition. A partition without
      one starts at its oldest record.
    - `read_at` is `standby` to prefer a standby, `standby-only` to wait for one, or `active`.
    - `standby_timeout_s` is how long `standby` waits for a standby that is behind, before it reads at the active site.
    - `slot` is `k/n` if n processes divide the partitions.
    - `group` names a consumer group in which it commits its offsets, for lag monitoring only.

    One thread may use it, and any thread may call `status`. Raises `UsageError` for invalid arguments.
    """

    def __init__(
        self,
        sites: Mapping[str, Mapping[str, Any]],
        positions: Mapping[int, str] | None = None,
        *,
        namespace: str = "finality",
        read_at: ReadAt = "standby",
        standby_timeout_s: float = 10.0,
        slot: str = "0/1",
        group: str | None = None,
    ) -> None:
        if read_at not in get_args(ReadAt):
            raise UsageError(f"read_at is {read_at!r}; use one of {', '.join(get_args(ReadAt))}")
        if not standby_timeout_s >= 0:
            raise UsageError(f"standby_timeout_s is {standby_timeout_s!r}; use a number of seconds from 0 on")
        if not sites or not all(name and isinstance(options, Mapping) for name, options in sites.items()):
            raise UsageError("sites must map each site's name to its settings, as {'dr': {'bootstrap.servers': …}}")
        if group is not None and not (isinstance(group, str) and _GROUP.fullmatch(group)):
            raise UsageError(f"group is {str(group)[:80]!r}; use 1 to 249 ASCII characters without spaces, or None")
        slot_of(slot, 0)
        names = Names.of(namespace)
        settings = {name: KafkaSettings.of(options) for name, options in sites.items()}
        self._stored = {int(one): Position.parse(text, int(one)) for one, text in (positions or {}).items()}
        self._read_at = read_at
        self._standby_timeout_s = standby_timeout_s
        self._clients = SiteClients(settings, names.group("consumer"))
        self._partitions: dict[int, PartitionState] = {}
        self._batches: list[Batch] = []
        self._returned: list[Batch] = []
        self._applied = {number: str(position) for number, position in self._stored.items()}
        self._warnings: set[object] = set()
        self._has_started = False
        self._started_at_s = monotonic()
        self._failures: dict[str, tuple[float, FinalityError]] = {}  # the last one of each site, with its time
        self._caught_up_at_s = 0.0
        self._changed = threading.Event()
        self._watches = {name: SiteWatch(name, one, names, slot, self._changed) for name, one in settings.items()}
        self._commits = [
            GroupCommits(name, settings[name], names.group("consumer"), group, watch, self._applied)
            for name, watch in self._watches.items()
            if group is not None
        ]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        if error_type is not None:
            self._returned = []  # The caller may not have applied them.
        self.close()

    def __iter__(self) -> Iterator[Batch]:
        """Yield batches until the consumer is closed."""
        while self._watches:
            self._fill(1.0)
            while self._batches:
                self._confirm()
                self._returned = [self._batches.pop(0)]
                yield self._returned[0]

    def poll(self, timeout_s: float = 1.0) -> list[Batch]:
        """Return the next batches, or an empty list if none arrive in about `timeout_s`. Apply them in order.

        A site that does not answer is logged and tried again. Raises `MissingRecords`, or `UsageError` if the settings
        work at no site.
        """
        self._fill(timeout_s)
        batches = self._batches
        self._batches = []
        self._returned = list(batches)
        return batches

    def status(self) -> dict[int, PartitionStatus]:
        """Return each partition's site, lag and time of last progress. This makes no request.

        The result is empty until a site has answered, and after `close`.
        """
        sites = self._sites()
        return {number: partition.status(sites) for number, partition in dict(self._partitions).items() if sites}

    def close(self) -> None:
        """Close all connections."""
        self._confirm()
        threads: list[SiteWatch | GroupCommits] = [*self._commits, *self._watches.values()]
        for thread in threads:
            thread.stop()
        self._clients.close()
        for thread in threads:
            thread.join()
        self._watches = {}
        self._commits = []
        self._batches = []

    def _confirm(self) -> None:
        """Note that the caller has applied the batches that it was given, because it has come back."""
        self._applied.update({batch.partition: batch.position for batch in self._returned})
        self._returned = []

    def _sites(self) -> dict[str, SiteState]:
        """Return each site's state. After a failed request, a site counts as unreachable until it answers again.

        Another request to a site that is cut off would hold up all partitions until its timeout.
        """
        sites = {name: watch.state for name, watch in self._watches.items()}
        for name, site in sites.items():
            failed_at_s, error = self._failures.get(name, (-inf, None))
            if site.error is None and site.answered_at_s < failed_at_s:
                sites[name] = site._replace(error=error)
        return sites

    def _fill(self, timeout_s: float) -> None:
        if not self._watches:
            raise UsageError("the consumer is closed; create another one from the stored positions")
        self._confirm()
        deadline_s = monotonic() + timeout_s
        while not self._batches:
            wait_s = min(max(deadline_s - monotonic(), 0.0), _SLICE_S)
            try:
                if self._changed.is_set():
                    self._changed.clear()
                    self._steer()
                self._read(0.0 if self._batches else wait_s)
            except SiteFailed as failure:
                self._reset(failure.site)
                self._failures[failure.site] = (monotonic(), failure.error)
                self._log_changes(self._sites())
                self._changed.set()
            if monotonic() >= deadline_s:
                return

    def _steer(self) -> None:
        """Move each partition's feed to the source that the sites' latest records call for."""
        sites = self._sites()
        if not self._has_started and not self._can_start(sites):
            return
        self._has_started = True
        for number in sorted({number for site in sites.values() for number in site.tails}):
            if number not in self._partitions:
                chooser = SourceChooser(
                    number, self._read_at, self._standby_timeout_s, partial(self._has_filler, number)
                )
                self._partitions[number] = PartitionState(number, chooser, self._stored.get(number, Position()))
        for number, partition in self._partitions.items():
            self._steer_partition(number, sites)
            self._note_progress(partition, sites)
        self._log_changes(sites)

    def _can_start(self, sites: Mapping[str, SiteState]) -> bool:
        errors = [site.error for site in sites.values()]
        if errors[0] and all(isinstance(error, UsageError) for error in errors):
            raise errors[0]
        if not any(site.is_reachable for site in sites.values()):
            self._log_changes(sites)
            return False
        has_all_answers = all(site.topics or site.error for site in sites.values())
        return has_all_answers or monotonic() - self._started_at_s > _FIRST_ANSWER_S

    def _steer_partition(self, number: int, sites: Mapping[str, SiteState]) -> None:
        partition = self._partitions[number]
        partition.choice = partition.chooser.choose(sites, partition.position.epoch, monotonic())
        source = partition.choice.source
        feed = partition.feed
        if feed is not None and feed.source == source and not feed.needs_search:
            is_behind = not feed.has_ended and sites[feed.source.site].tails[number].number > feed.seen_index
            if not is_behind:
                partition.moved_at_s = monotonic()
            elif self._caught_up_at_s - partition.moved_at_s > _STALLED_S:
                _LOG.warning(
                    "site %s has delivered nothing for %g s, so the consumer reconnects", feed.site, _STALLED_S
                )
                self._reset(feed.site)
            return
        partition.feed = None
        self._clients.stop(number)
        if source is not None and (start := self._locate(number, source, sites)) is not None:
            if start.position != partition.position:
                self._batches.append(Batch(number, str(start.position), undo_after=start.position.index))
                partition.position = start.position
            self._clients.start(start.partition, start.offset)
            partition.feed = Feed(source, start)
            partition.started_at_s = partition.moved_at_s = monotonic()

    def _note_progress(self, partition: PartitionState, sites: Mapping[str, SiteState]) -> None:
        """Record that a partition has nothing left to read, or else why it waits."""
        if partition.feed is not None and partition.unread(sites) == 0:
            partition.progress_at_s = monotonic()
        warning = partition.missing or partition.choice.warning
        idle_s = self._caught_up_at_s - max(partition.progress_at_s, partition.started_at_s)
        if idle_s > NOTICE_S + 1 and not warning.startswith("waiting"):
            source = partition.choice.source
            warning = f"waiting for {f'site {source.site}' if source else 'any site'} to deliver the next entries"
        partition.warning = warning

    def _locate(self, number: int, source: Source, sites: Mapping[str, SiteState]) -> Start | None:
        partition = self._partitions[number]
        topics = [(name, topic) for name, site in sites.items() if site.is_reachable for topic in site.topics]
        topics.remove((source.site, source.topic))
        try:
            with self._clients.searching(number) as open_partition:
                others = (open_partition(*place) for place in topics)
                start = locate(partition.position, open_partition(source.site, source.topic), others)
        except MissingRecords as error:
            partition.missing_since_s = min(partition.missing_since_s, monotonic())
            partition.missing = f"waiting up to {_MISSING_S:g} s for a site that continues the stored position"
            if monotonic() - partition.missing_since_s < _MISSING_S:
                return None
            if silent := [name for name, site in sites.items() if not site.is_reachable]:
                advice = f"{error.detail}; but first try again when {' and '.join(silent)} can be reached"
                raise MissingRecords(error.name, advice) from None
            raise
        partition.missing_since_s = inf
        partition.missing = ""
        return start

    def _has_filler(self, number: int, site: str, topic: str, takeover: Takeover) -> bool:
        with self._clients.searching(number) as open_partition:
            return open_partition(site, topic).has_filler(takeover)

    def _read(self, wait_s: float) -> None:
        """Add the batches for the records that have arrived."""
        messages = self._clients.read(wait_s)
        if len(messages) < _BACKLOG:
            self._caught_up_at_s = monotonic()
        ended = set()
        for key, records in groupby(messages, Message.partition):
            number = key or 0
            partition = self._partitions[number]
            feed = partition.feed
            assert feed is not None
            try:
                batch = feed.batch_of(records)
            except IntegrityFault:
                for site in self._watches:  # The other partitions' records are lost with this call.
                    self._reset(site)
                raise
            partition.moved_at_s = monotonic()
            if batch is not None:
                partition.progress_at_s = monotonic()
                partition.position = feed.position
                self._batches.append(batch)
            if feed.has_ended:
                ended.add(number)
        for number in ended:
            self._clients.stop(number)
        for watch in self._watches.values() if ended else ():
            watch.hurry()

    def _reset(self, site: str) -> None:
        """Replace a site's clients. The next round finds the positions again."""
        self._clients.discard(site)
        for partition in self._partitions.values():
            if partition.feed is not None and partition.feed.site == site:
                partition.feed = None

    def _log_changes(self, sites: Mapping[str, SiteState]) -> None:
        """Log each warning when it begins, once for all partitions."""
        warnings: dict[object, str] = {row.warning: row.warning for row in self._partitions.values() if row.warning}
        warnings |= {(name,): f"site {name} cannot be read: {one.error}" for name, one in sites.items() if one.error}
        for key in warnings.keys() - self._warnings:
            _LOG.warning("%s", warnings[key])
        if self._warnings and not warnings:
            _LOG.info("all sites answer, and the consumer reads where it should")
        self._warnings = set(warnings)

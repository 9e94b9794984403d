"""Watches the last record of each output partition at one site, which shows the site's epoch and role.

Each site has its own thread, because one that does not answer must not delay the reading at another.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping
from math import inf
from time import monotonic
from typing import NamedTuple

from finality.consumer.output_partition import Label, open_partition
from finality.core.errors import FinalityError, UsageError
from finality.core.names import Names
from finality.core.partition_slots import slot_of
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.output_clients import OutputLookup

UNWRITTEN = Label(offset=-1, number=0, epoch=1, is_standby=True)  # A standby may be about to write its first record.
_INTERVAL_S = 1.0
_JOIN_S = 2.0
_CHECKS_PER_LISTING = 5  # Listing all topics is costly in a large cluster.


class SiteState(NamedTuple):
    """What is known about a site's outcome topics. After an error, the rest is what was known before it.

    `topics` has one topic for each generation, the current one first, and `tails` has that topic's last record by
    partition. `resets` counts the events after which an offset may name another record. `answered_at_s` is the
    monotonic time at which the last successful check began.
    """

    topics: tuple[str, ...] = ()
    tails: Mapping[int, Label] = {}
    error: FinalityError | None = None
    resets: int = 0
    answered_at_s: float = -inf

    @property
    def is_reachable(self) -> bool:
        """Whether the last check succeeded."""
        return bool(self.topics) and self.error is None


class SiteWatch:
    """Keeps `state` up to date for the partitions of `slot`, and sets `changed` after each check."""

    def __init__(self, site: str, settings: KafkaSettings, names: Names, slot: str, changed: threading.Event) -> None:
        self.state = SiteState()
        self._site = site
        self._settings = settings
        self._names = names
        self._slot = slot
        self._changed = changed
        self._lookup: OutputLookup | None = None
        self._topics: dict[str, int] = {}
        self._offsets: dict[int, range] = {}
        self._checks = 0
        self._is_closed = False
        self._wake = threading.Event()
        self._thread = threading.Thread(target=self._run, name=f"finality-consumer-{site}", daemon=True)
        self._thread.start()

    def hurry(self) -> None:
        """Start the next check at once."""
        self._wake.set()

    def stop(self) -> None:
        """Ask the thread to end."""
        self._is_closed = True
        self._wake.set()

    def join(self) -> None:
        """Wait until the thread has ended. One that waits for a silent site ends when its request times out."""
        self._thread.join(_JOIN_S)

    def _run(self) -> None:
        while not self._is_closed:
            try:
                self.state = self._check()
            except FinalityError as error:
                self.state = self.state._replace(error=error, resets=self.state.resets + 1)
                self._forget()
            self._changed.set()
            self._wake.wait(_INTERVAL_S)
            self._wake.clear()
        if self._lookup is not None:
            self._lookup.close()

    def _forget(self) -> None:
        if self._lookup is not None:
            self._lookup.discard()
        self._lookup = None
        self._offsets = {}
        self._checks = 0

    def _check(self) -> SiteState:
        began_at_s = monotonic()
        lookup = self._lookup = self._lookup or OutputLookup(self._settings, self._names.group("consumer"))
        if self._checks % _CHECKS_PER_LISTING == 0:
            self._list_topics(lookup)
        self._checks += 1
        topic, count = next(iter(self._topics.items()))
        known = self._offsets
        self._offsets = lookup.offsets(topic, slot_of(self._slot, count))
        tails = {}
        resets = self.state.resets
        for partition, offsets in self._offsets.items():
            before = known.get(partition)
            resets += before is not None and offsets.stop < before.stop  # The topic was created again.
            if before is not None and (before.start, before.stop) == (offsets.start, offsets.stop):
                tail = self.state.tails.get(partition)
            else:
                tail = open_partition(lookup, self._site, topic, partition, offsets).newest
            if tail is not None or offsets.start == 0:
                tails[partition] = tail or UNWRITTEN
        lookup.rest()
        return SiteState(tuple(self._topics), tails, None, resets, began_at_s)

    def _list_topics(self, lookup: OutputLookup) -> None:
        counts = lookup.topics()
        topics = {topic: counts[topic] for topic in self._names.generations("outcomes", counts)}
        if not topics:
            raise UsageError(
                f"Kafka at {self._settings.servers} shows no topic {self._names.topic('outcomes')}; check the "
                "namespace, and this user's READ permission on the topics with that prefix"
            )
        if list(topics) != list(self._topics):
            self._offsets = {}
        self._topics = topics

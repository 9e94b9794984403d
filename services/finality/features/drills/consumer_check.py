"""Runs a consumer through a drill's takeovers, and records what it applies and undoes.

It reads at the active site, because only there can a failover withdraw what it has applied.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from finality.consumer import OutcomeConsumer
from finality.consumer.output_partition import Label, open_partition
from finality.consumer.position import Position
from finality.core.errors import FinalityError
from finality.core.log.accept_blocks import LogTip
from finality.features.drills.consumer_goals import CONSUMER_FILE, digest_of, is_consumed
from finality.features.drills.journal import Journal
from finality.features.drills.topic_dumps import write_rows
from finality.kafka.client.read_to_end import end_offsets
from finality.kafka.output_clients import OutputLookup
from finality.kafka.read_backwards import blocks_before
from finality.site.log_end_positions import tips_of
from finality.site.open_site import OpenSite

_SILENCE_S = 60.0  # After this long without progress, what the consumer lacks counts as missed.


def last_published(site: OpenSite) -> dict[int, Label]:
    """Return the last record of each partition of a site's outcomes that has one, apart from takeover fillers."""
    topic = site.names.topic("outcomes")
    found = {}
    with closing(OutputLookup(site.kafka, site.names.group("consumer"))) as lookup:
        for number, offsets in lookup.offsets(topic, range(site.genesis.partitions)).items():
            if label := open_partition(lookup, site.name, topic, number, offsets).last_entry_before(offsets.stop):
                found[number] = label
    return found


class ConsumerCheck:
    """The consumer of one drill. Once it is started, it reads on its own thread."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._rows: list[tuple[int, int] | tuple[int, int, str]] = []
        self._after: list[int] = []
        self._reached: dict[int, int] = {}
        self._epochs: dict[int, int] = {}  # that of the last outcome in each partition
        self._is_stopping = False
        self._thread: threading.Thread | None = None

    def start(self, site: OpenSite, starts: dict[int, Label]) -> None:
        """Begin to read the outcomes of the installation that `site` belongs to, after the records in `starts`."""
        self._reached = {number: label.number for number, label in starts.items()}
        self._after = [self._reached.get(number, 0) for number in range(site.genesis.partitions)]
        positions = {one: str(Position(at.source, at.number, at.epoch, at.epoch)) for one, at in starts.items()}
        sites = {name: row.kafka for name, row in site.context.sites.items()}
        logging.getLogger("finality.consumer").addHandler(logging.NullHandler())  # The drill announces its own faults.
        consumer = OutcomeConsumer(sites, positions, namespace=site.context.namespace, read_at="active")
        self._journal.note("consumer", after=self._after)
        self._thread = threading.Thread(target=self._read, args=(consumer,), name="consumer", daemon=True)
        self._thread.start()

    def is_flowing(self, epoch: int) -> bool:
        """Whether every partition has delivered an outcome of this epoch or a later one, or there is no consumer."""
        return all(self._epochs.get(number, 0) >= epoch for number in range(len(self._after)))

    def await_end(self, active: OpenSite, meanwhile: Callable[[], None]) -> None:
        """Let the consumer read what the active site has certified by now, and record how far that is."""
        if self._thread is None:
            return
        self._journal.tell("waiting for the consumer to read every outcome")
        tips = tips_of(active)
        due = {number: _last_consumed(active, number, tip, self._after[number]) for number, tip in tips.items()}
        count = -1
        deadline_s = 0.0
        while any(self._reached.get(number, 0) < index for number, index in due.items()) and self._thread.is_alive():
            if len(self._rows) != count:
                count = len(self._rows)
                deadline_s = time.monotonic() + _SILENCE_S
            elif time.monotonic() > deadline_s:
                break
            meanwhile()
            time.sleep(0.05)
        self._journal.note("consumed", upto=[tips[number].index for number in sorted(tips)])

    def save(self, folder: Path) -> str:
        """Stop the consumer, and write its rows to the report's folder. Return the error, or ""."""
        if self._thread is None:
            return ""
        self._is_stopping = True
        self._thread.join()
        path = folder / "raw" / CONSUMER_FILE
        try:
            write_rows(path, self._rows)
        except OSError as error:
            path.unlink(missing_ok=True)
            return f"the consumer's rows could not be kept: {error}"
        return ""

    def _read(self, consumer: OutcomeConsumer) -> None:
        try:
            with consumer:
                while not self._is_stopping:
                    for batch in consumer.poll(0.2):
                        number = batch.partition
                        if batch.undo_after is not None:
                            self._rows.append((number, batch.undo_after))
                        self._rows += [(number, one.index, digest_of(one.value)) for one in batch.outcomes]
                        position = Position.parse(batch.position, number)
                        self._reached[number] = position.index
                        if batch.outcomes:
                            self._epochs[number] = position.epoch
        except FinalityError as error:
            self._journal.tell(f"the consumer has stopped: {error}")


def _last_consumed(site: OpenSite, partition: int, tip: LogTip, after: int) -> int:
    """Return the index of the last entry up to `tip` that a consumer gets, or `after` if there is no later one."""
    topic = site.names.topic("log")
    end = end_offsets(site.kafka, topic, (partition,))[partition]
    for entries in blocks_before(site.kafka, topic, partition, end, tip):
        for entry in reversed(entries):
            if entry.number <= after or is_consumed(entry.decoded()):
                return max(entry.number, after)
    return after

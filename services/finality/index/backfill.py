"""Completes an index that had to start from the saved state, because the log's first records are gone or too old.

The saved state knows only open and recently finished jobs, and has no proofs. The hash chain leads backwards from it to
the oldest retained block, or to the index's horizon. The first entry of a job on that way is its latest one. The
position is saved with each batch, so a restart continues there.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable

from msgspec.structs import replace

from finality.core.errors import IntegrityFault, Retry
from finality.core.log.read_entries import leads_to
from finality.core.records import Record
from finality.core.results.checkpoint import Checkpoint, encode_checkpoint
from finality.core.results.success_rate import Achieved
from finality.index.horizon import Horizon
from finality.index.partial_entry_decoder import decode_head
from finality.index.run_merging import inherit
from finality.index.write_index import Change, Ended, IndexWriter, change_of, count_ended
from finality.kafka.client.read_to_end import read_to_end, start_offsets
from finality.site.open_site import OpenSite

_ENTRIES = 10_000  # of one step
_FETCH_BYTES = 16_000_000
_FETCH_RECORDS = 5_000


class Backfill:
    """Indexes one partition's older log entries by reading backwards from the checkpoint `place`.

    It stops at `horizon`, if that is given. Otherwise it reads to the start of the retained log, and then calls
    `finished` with the time of the oldest block in ms, or with 0.
    """

    def __init__(
        self,
        site: OpenSite,
        writer: IndexWriter,
        partition: int,
        place: Checkpoint,
        finished: Callable[[int], None],
        horizon: Horizon | None = None,
    ) -> None:
        self.is_done = False
        self._site = site
        self._writer = writer
        self._partition = partition
        self._place = place
        self._finished = finished
        self._fetched: list[Record] = []
        self._count = 50
        self._oldest = 0
        self._horizon = horizon
        self._first_offset = self._find_first_offset()

    @property
    def records_left(self) -> int:
        """The number of log records that are still to be indexed."""
        return max(0, self._place.offset - self._first_offset)

    def step(self) -> int:
        """Index a few blocks, and return the number of records read. Raises `DependencyError`, and can be retried."""
        records = self._fetched or self._fetch()
        self._fetched = []  # If the write fails, they are fetched again.
        changes: dict[str, Change] = {}
        past: list[Change] = []
        requests: list[Change] = []
        ended: dict[Ended, Achieved] = {}
        blocks: defaultdict[tuple[int, str], list[int]] = defaultdict(list)
        tip = self._place.tip
        offset = self._place.offset
        count = 0
        while records and self._place.tip.index - tip.index < _ENTRIES:
            record = records.pop()
            offset = record.offset
            count = count + 1
            entries = leads_to(record, tip.stream, tip.index, tip.chain)
            if entries:
                tip = replace(tip, index=entries[0].number - 1, chain=entries[0].previous)
                self._oldest = record.timestamp
            for entry in reversed(entries):
                change = change_of(entry, self._partition, record.timestamp)
                if job := change.run.job if change is not None else decode_head(entry.entry).job:
                    blocks[self._partition, job].append(offset)
                if change is not None and change.request:
                    requests.append(change)
                elif change is not None:
                    change.run.certified_ms = change.changed
                    past.append(change)
                    count_ended(ended, change.run)
                    inherit(changes.setdefault(change.run.job, change).run, change.run)
        place = Checkpoint("", offset, tip)
        earlier = [changes.pop(job).run for job in list(changes) if self._writer.is_proven(job)]
        position = {self._partition: encode_checkpoint(place) if count else b""}
        if not count and tip.index:
            self._writer.note_loss(self._horizon.at_ms if self._horizon else self._oldest or self._first_time())
        self._writer.write([*changes.values(), *requests], {}, ended, position, earlier, past, blocks)
        self._place, self._fetched, self.is_done = place, records, not count
        if self.is_done and self._horizon is None:
            self._finished(self._oldest)
        return count

    def _first_time(self) -> int:
        """The time of the record at the position, which is the oldest one once the backfill has finished."""
        site = self._site
        offset = self._place.offset
        records = read_to_end(site.kafka, site.names.topic("log"), self._partition, offset, upto=offset + 1)
        return max((record.timestamp for record in records), default=0)

    def _find_first_offset(self) -> int:
        site = self._site
        retained = start_offsets(site.kafka, site.names.topic("log"), (self._partition,))[self._partition]
        return max(retained, self._horizon.offset if self._horizon else 0)

    def _fetch(self) -> list[Record]:
        """The records just before the position, or none at the horizon or the start of the retained log."""
        site = self._site
        partition = self._partition
        end = self._place.offset
        topic = site.names.topic("log")
        self._first_offset = self._find_first_offset()
        if end <= self._first_offset:
            return []
        begin = max(self._first_offset, end - self._count)
        try:
            records = list(read_to_end(site.kafka, topic, partition, begin, upto=end))
        except IntegrityFault as fault:
            raise Retry(f"retention deleted records while the job index was reading them: {fault}") from None
        size = sum(len(record.value or b"") for record in records)
        self._count = max(1, min(_FETCH_RECORDS, _FETCH_BYTES * len(records) // max(size, 1)))
        return records

"""Seeds a new site from a verified state, when retention has deleted the first records at the source.

A copier cannot fill an empty site from such a source. But the source's saved state is verifiable
(`core/quorum/check_saved_state.py`), and three things let another site continue as if it had folded everything: the
state's items, the input record at which it was saved, and the retained log up to the block that certified it. They are
written as a copier would have written them, including their positions. Recovery, the copier and the standby therefore
need no special handling, and verify this state like any other.

| step | purpose |
| --- | --- |
| 1. read and verify the source's state | nothing is written unless it is valid |
| 2. open the flusher's transaction | only one seeding succeeds; an existing state ends the attempt |
| 3. write two `seed` records and the copied one to `input` | every reader can recognize a seeded site |
| 4. delete record 0, a `seed` record | a reader that starts at the beginning sees that it is gone |
| 5. copy the retained log, after the same `seed` records if its start is gone | the site has all retained history |
| 6. write the items and the commit record to `state` in one transaction | the site gets its state atomically |

If the process is killed at any step, the next copier repeats the seeding, and ignores the leftovers. A partition that
contains anything else is never touched, and only `seed` records are ever deleted.

Only accepted records of the log are copied, each with its position, so the copy is accepted like any other. The target
is read before and after the copy: an interrupted copy continues where it stopped, and nothing counts unless it was read
back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from time import monotonic, sleep
from typing import NamedTuple

from msgspec.structs import replace

from finality.core.errors import DependencyError, IntegrityFault, Retry
from finality.core.interfaces import Log, StepHook
from finality.core.log.accept_input import Home
from finality.core.log.partition_copy import LogTail, carried
from finality.core.names import Names
from finality.core.quorum.replica import AcceptedBlock
from finality.core.quorum.state_topic import MARKER, CommitRecord, Held, encode_commit
from finality.core.records import COPY, KIND, SEED, CopyMark, Out, Record, decode_copy, encode_copy
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.read_to_end import end_offsets, first_record, read_to_end, start_offsets
from finality.kafka.client.transaction import KafkaTransactionSink
from finality.kafka.load_state import is_being_seeded, verified_state
from finality.kafka.oldest_readable_block import LogHead, log_head
from finality.kafka.setup.permissions import require_rights
from finality.kafka.setup.topic_plan import copy_limit

OpenState = Callable[[int, Callable[[Held], None]], KafkaTransactionSink]
_KINDS = ("input", "log")
_RIGHTS = {"input": ("READ", "WRITE", "DELETE"), "log": ("READ", "WRITE", "DELETE"), "state": ("READ", "WRITE")}
_TIMEOUT_S = 30.0
_LOOK_S = 1.0
_WRITE_S = 600.0  # a state may have millions of items
_BATCH_RECORDS = 5_000
_BATCH_BYTES = 16_000_000
_COPY_S = 60.0
_REPORT_S = 10.0


class Side(NamedTuple):
    """The source or target site of a seed: its cluster, its topic names and its generation."""

    settings: KafkaSettings
    names: Names
    home: Home


class LogCopy:
    """Copies one partition of the certified log to a new site, from its oldest readable point (`head`) up to `block`.

    `report` is called every ten seconds with the fraction that is done.
    """

    def __init__(
        self,
        source: Side,
        target: Side,
        partition: int,
        head: LogHead,
        block: AcceptedBlock,
        report: Callable[[float], None],
    ) -> None:
        self._source = source
        self._target = target
        self._partition = partition
        self._head = head
        self._block = block
        self._report = report
        self._topic = target.names.topic("log")
        self._tail = LogTail(target.home, head.tip, head.log_records)
        self._read = start_offsets(target.settings, self._topic, (partition,))[partition]  # at the target
        self._next = head.offset  # at the source
        self._landed = -1  # the offset of `block` at the target

    def run(self) -> int:
        """Copy what is missing, and return the block's offset at the target. Raises `DependencyError`."""
        self._read_back()
        if self._landed < 0:
            appender = KafkaAppender(
                self._target.settings,
                self._topic,
                max_bytes=copy_limit("log"),
                message_timeout_s=_COPY_S,
                linger_ms=5,
            )
            with closing(appender):
                self._append(appender)
        if self._landed < 0:
            raise DependencyError(
                f"topic {self._topic} at {self._target.settings.servers}, partition {self._partition}: "
                "the copy of the log was not confirmed; retrying"
            )
        return self._landed

    def _append(self, appender: KafkaAppender) -> None:
        source = self._source
        block = self._block
        tail = LogTail(source.home, self._tail.tip, self._tail.place)
        count = size = 0
        reported_at = monotonic()
        for record in read_to_end(
            source.settings, source.names.topic("log"), self._partition, self._next, upto=block.offset + 1
        ):
            if tail.take(record):
                continue
            headers = [*carried(record.headers), (COPY, encode_copy(CopyMark(tail.place, record.offset)))]
            appender.append(self._partition, record.key, record.value, headers, record.timestamp)
            count += 1
            size += len(record.value or b"")
            if count >= _BATCH_RECORDS or size >= _BATCH_BYTES:
                self._confirm(appender)
                count = size = 0
                if monotonic() - reported_at > _REPORT_S:
                    reported_at = monotonic()
                    self._report((record.offset - self._head.offset) / max(block.offset - self._head.offset, 1))
        self._confirm(appender)

    def _confirm(self, appender: KafkaAppender) -> None:
        left = appender.flush(_COPY_S)
        errors = sorted({report.error for report in appender.poll() if report.error})
        if left or errors:
            why = ", ".join(errors) or "no response"
            raise DependencyError(
                f"topic {self._topic} at {self._target.settings.servers}: the copy of the log was not "
                f"acknowledged ({why})"
            )
        self._read_back()

    def _read_back(self) -> None:
        settings = self._target.settings
        end = end_offsets(settings, self._topic, (self._partition,))[self._partition]
        for record in read_to_end(settings, self._topic, self._partition, self._read, upto=end):
            mark = decode_copy(dict(record.headers).get(COPY))
            if mark is not None and not self._tail.take(record):
                self._next = mark.offset + 1
                if self._tail.place == self._block.log_records + 1 and self._tail.tip == self._block.tip:
                    self._landed = record.offset
        self._read = end


class Seeder:
    """Initializes (seeds) an empty standby site from the source site's verified checkpoint.

    `open_state` opens the transactional writer of a partition of the target's `state` topic.
    """

    def __init__(
        self,
        source: Side,
        target: Side,
        genesis: bytes,
        open_state: OpenState,
        probe: StepHook,
        log: Log,
    ) -> None:
        self._source = source
        self._target = target
        self._genesis = genesis
        self._open_state = open_state
        self._probe = probe
        self._log = log

    def begin(self, partitions: Iterable[int]) -> None:
        """Seed, one at a time, the partitions that ordinary replication cannot start.

        Raises `IntegrityFault` with RETENTION_OVERTOOK if the source's state does not cover the deleted records, and
        with SITE_IN_USE if another process writes to the target. Raises `DependencyError` if it must be retried.
        """
        source = self._source.home.site
        target = self._target.home.site
        for partition in self.needed(partitions):
            position = self._seed(partition)
            if position:
                line = (
                    f"partition {partition}: {source} no longer has its first records; {target} starts from its "
                    f"verified state, at position {position}"
                )
                self._log.event("site_seeded", line, "info", partition=partition, position=position)

    def needed(self, partitions: Iterable[int]) -> list[int]:
        """Return the partitions whose source has lost its start, and whose target is empty or only partly seeded."""
        wanted = list(partitions)
        source = self._source
        target = self._target
        starts = [start_offsets(source.settings, source.names.topic(kind), wanted) for kind in _KINDS]
        cut = [partition for partition in wanted if any(first[partition] for first in starts)]
        if not cut:
            return []
        ends = [end_offsets(target.settings, target.names.topic(kind), cut) for kind in _KINDS]
        return [
            one
            for one in cut
            if not any(end[one] for end in ends) or is_being_seeded(target.settings, target.names, one)
        ]

    def _seed(self, partition: int) -> int:
        """Seed one partition, and return its starting position, or 0 if another process has already seeded it."""
        source = self._source
        probe = self._probe
        found = verified_state(source.settings, source.names, self._genesis, source.home, partition)
        if isinstance(found, str):
            raise IntegrityFault(
                "RETENTION_OVERTOOK",
                f"partition {partition} at {source.settings.servers} has lost its first records, and "
                f"{source.names.topic('state')} does not cover them ({found}), so a new site cannot start from it; "
                "let a reconciler there save its state",
            )
        marker = found.marker
        block = found.block
        if marker.offset < start_offsets(source.settings, source.names.topic("input"), (partition,))[partition]:
            raise DependencyError(
                f"partition {partition} of {source.home.site} has not saved its state since retention emptied its "
                "input; waiting for its reconciler to do so"
            )
        require_rights(self._target.settings, {self._target.names.topic(kind): _RIGHTS[kind] for kind in _RIGHTS})
        self._require_peace(partition)
        with closing(self._open_state(partition, lambda held: None)) as sink:
            if _await_place(sink, partition, _TIMEOUT_S * 2):
                return 0
            probe.at("seed.input", partition)
            offset = self._plant("input", partition, marker.offset, marker.position)
            probe.at("seed.log", partition)
            block_offset = self._copy_log(partition, block)
            probe.at("seed.state", partition)
            here = replace(marker, offset=offset, block_offset=block_offset)
            sink.submit(_flush(here, found.contents.rows()))
            _await_place(sink, partition, _WRITE_S)
        return marker.position

    def _require_peace(self, partition: int) -> None:
        """Raise `Retry` if another process is writing the state, because two seeders would fence each other."""
        settings = self._target.settings
        topic = self._target.names.topic("state")
        end = end_offsets(settings, topic, (partition,))
        if end[partition]:
            sleep(_LOOK_S)
            if end_offsets(settings, topic, (partition,)) != end:
                raise Retry(
                    f"topic {topic} at {settings.servers}, partition {partition}: another process is writing to it"
                )

    def _plant(self, kind: str, partition: int, offset: int, place: int) -> int:
        """Copy the record with which the target partition starts, and return its offset there."""
        source = self._source
        target = self._target
        record = next(read_to_end(source.settings, source.names.topic(kind), partition, offset, upto=offset + 1))
        headers = [*carried(record.headers), (COPY, encode_copy(CopyMark(place, offset)))]
        topic = target.names.topic(kind)
        end = end_offsets(target.settings, topic, (partition,))[partition]
        _append(target.settings, kind, topic, [*_seeds(partition, end), replace(record, headers=headers)])
        landed = [
            row.offset
            for row in read_to_end(target.settings, topic, partition, max(end, 1))  # Record 0 may be deleted meanwhile.
            if (row.key, row.value, list(row.headers)) == (record.key, record.value, headers)
        ]
        if not landed:
            raise DependencyError(f"topic {topic} at {target.settings.servers}: the write was not confirmed; retrying")
        self._cut_first(kind, partition)
        return landed[-1]

    def _copy_log(self, partition: int, block: AcceptedBlock) -> int:
        """Copy the retained log up to a block, and return the block's offset at the target."""
        source = self._source
        target = self._target
        topic = target.names.topic("log")
        head = log_head(source.settings, source.names, self._genesis, source.home, partition)
        end = end_offsets(target.settings, topic, (partition,))[partition]
        if head.offset:
            _append(target.settings, "log", topic, _seeds(partition, end))
            if end == 0 or (KIND, SEED) in getattr(first_record(target.settings, topic, partition), "headers", ()):
                self._cut_first("log", partition)

        def report(share: float) -> None:
            line = f"partition {partition}: {share:.0%} of the certified log is copied to {target.home.site}"
            self._log.event("log_copying", line, "info", partition=partition)

        return LogCopy(source, target, partition, head, block, report).run()

    def _cut_first(self, kind: str, partition: int) -> None:
        """Delete record 0, so that readers know that the partition does not start at the genesis."""
        target = self._target
        topic = target.names.topic(kind)
        where = f"topic {topic} at {target.settings.servers}, partition {partition}"
        first = first_record(target.settings, topic, partition)
        if first is not None and first.offset == 0:
            if (KIND, SEED) not in first.headers:
                raise IntegrityFault(
                    "SITE_IN_USE", f"{where} is being filled by another process and was left unchanged"
                )
            delete_before(target.settings, topic, partition, 1, _TIMEOUT_S)


def _await_place(sink: KafkaTransactionSink, partition: int, timeout_s: float) -> int:
    """Wait for the sink's next report, and return the position in it. Raises `Retry` after the first failure."""
    deadline = monotonic() + timeout_s
    while monotonic() < deadline:
        reports = sink.poll()
        if reports:
            return reports[-1].place
        if sink.failures:
            raise Retry(f"partition {partition}: the state was not written ({sink.last_error})")
        sleep(0.005)
    raise DependencyError(f"partition {partition}: the state could not be written; check the brokers")


def _flush(marker: CommitRecord, rows: Iterable[tuple[bytes, bytes]]) -> Iterator[Out]:
    for key, value in rows:
        yield Out(marker.position, key, value, ())
    yield Out(marker.position, MARKER, encode_commit(marker), ())


def _seeds(partition: int, end: int) -> list[Record]:
    """Return the two `seed` marker records that start a seeded partition, or none if the partition already has them."""
    return [Record(partition, -1, None, None, ((KIND, SEED),))] * (2 if end < 2 else 0)


def _append(settings: KafkaSettings, kind: str, topic: str, records: Iterable[Record]) -> None:
    with closing(KafkaAppender(settings, topic, max_bytes=copy_limit(kind), message_timeout_s=_TIMEOUT_S)) as appender:
        for record in records:
            appender.append(record.partition, record.key, record.value, record.headers, record.timestamp)
        left = appender.flush(_TIMEOUT_S)
        errors = sorted({report.error for report in appender.poll() if report.error})
    if left or errors:
        why = ", ".join(errors) or "no response"
        raise DependencyError(f"topic {topic} at {settings.servers}: the initial state was not acknowledged ({why})")

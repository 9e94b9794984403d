"""What a derived topic holds, and the input record behind a dead letter.

The tail of a plain topic is its last committed record: its index says where the projector goes on. A partition that
lost all its records to retention has no tail any more, and starting again from nothing would publish everything twice;
so that is a named fault, and a person has to say how far its readers came: `resume_plain` writes that down as a mark.
(It does not happen by itself: digest marks reach every partition at least hourly while a projector runs.)
"""

from __future__ import annotations

from hashlib import sha256
from time import monotonic, sleep

from finality.core.errors import DependencyError, FinalityError, IntegrityFault, UsageError
from finality.core.log.packs import single_records
from finality.core.records import COPY, KIND, SEED, Out, Record, decode_copy
from finality.core.results.plain_record import index_of
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import RecordPicker, last_records, read_to_end, start_offsets
from finality.kafka.client.transaction import KafkaTransactionSink

__all__ = ["InputRecords", "plain_tail", "resume_plain"]

_SCAN = 100_000


def plain_tail(settings: KafkaSettings, topic: str, partition: int) -> int:
    """The greatest index that a plain topic's partition holds, 0 when nothing was ever written.

    Raises `IntegrityFault` (TAIL_GONE, FOREIGN_RECORD).
    """
    found = last_records(settings, topic, partition, 1, "read_committed")
    if not found:
        if start_offsets(settings, topic, (partition,))[partition] == 0:
            return 0
        raise IntegrityFault(
            "TAIL_GONE",
            f"topic {topic} at {settings.servers}, partition {partition} was emptied by retention. Specify the last "
            "index that its consumers read: finality setup resume TOPIC --partition P --after INDEX",
        )
    index = index_of(found[-1].headers)
    if index is None:
        raise IntegrityFault(
            "FOREIGN_RECORD",
            f"topic {topic} at {settings.servers}, partition {partition}, offset {found[-1].offset} was not written "
            "by a projector; revoke the other client's write permission, and project into a new generation",
        )
    return index


def resume_plain(
    settings: KafkaSettings, topic: str, partition: int, transactional_id: str, mark: Out, timeout_s: float = 60.0
) -> None:
    """Give an empty partition a tail: a mark at an index behind which the projector goes on.

    Fences whoever writes there. Raises `UsageError` when the partition is not empty, `DependencyError` when the mark
    was not written in time; then run it again.
    """

    def emptied() -> int:
        try:
            held = plain_tail(settings, topic, partition)
        except IntegrityFault as fault:
            if fault.name == "TAIL_GONE":
                return 0
            raise
        if not held:
            return 0  # nothing was ever written: its readers come from another site
        raise UsageError(
            f"topic {topic}, partition {partition} is not empty (it contains index {held}); the projector resumes "
            "automatically"
        )

    deadline = monotonic() + timeout_s
    sink = KafkaTransactionSink(settings, topic, partition, transactional_id, emptied)
    try:
        while monotonic() < deadline:
            if any(report.place == mark.place and not report.afresh for report in sink.poll()):
                return
            if sink.ready:
                sink.submit((mark,))
            sleep(0.02)
    finally:
        sink.close()
    raise DependencyError(
        f"topic {topic} at {settings.servers} did not accept the resume marker within {timeout_s:g} s; run the "
        "command again"
    )


class InputRecords:
    """Accepted input records by position, found by the hash of their value: for dead letters, which come in bursts.

    Every accepted record takes an offset, so it lies at offset position - 1 or behind it, as far as ignored records
    push it; how far is remembered, since it only grows. A site that began with a verified state holds no record of a
    lower position than its first copy, which says where that lies.
    """

    def __init__(self, settings: KafkaSettings, topic: str) -> None:
        self._settings = settings
        self._topic = topic
        self._pickers: dict[int, RecordPicker] = {}
        self._pushed: dict[int, int] = {}
        self._least: dict[int, int] = {}

    def find(self, partition: int, position: int, digest: str) -> Record:
        """The record at a position. Raises `IntegrityFault` (INPUT_GONE)."""
        if partition not in self._pickers:
            self._pickers[partition] = RecordPicker(self._settings, self._topic, partition)
            self._pushed[partition] = self._least[partition] = self._least_push(partition)
        first = position - 1 + self._pushed[partition]
        record = self._pick(partition, first, digest)
        if record is None:
            record = self._search(partition, position, position - 1 + self._least[partition], digest)
        self._pushed[partition] = record.offset - (position - 1)
        return record

    def _least_push(self, partition: int) -> int:
        """By how much a record lies behind offset position - 1 at least; below 0 where a site began late."""
        for record in read_to_end(self._settings, self._topic, partition):
            mark = decode_copy(dict(record.headers).get(COPY))
            if mark is not None:
                return min(0, record.offset - (mark.position - 1))
            if (KIND, SEED) not in record.headers:
                break
        return 0

    def _pick(self, partition: int, offset: int, digest: str) -> Record | None:
        try:
            record = self._pickers[partition].read(offset)
        except FinalityError:
            return None  # the search will say what is wrong
        return _named(record, digest)

    def _search(self, partition: int, position: int, offset: int, digest: str) -> Record:
        first = max(offset, start_offsets(self._settings, self._topic, (partition,))[partition])
        for seen, record in enumerate(read_to_end(self._settings, self._topic, partition, first)):
            found = _named(record, digest)
            if found is not None:
                return found
            if seen > _SCAN:
                break
        raise IntegrityFault(
            "INPUT_GONE",
            f"topic {self._topic} at {self._settings.servers}, partition {partition} no longer contains the record at "
            f"position {position}, which a dead letter needs; the projector was down for longer than the topic's "
            "retention",
        )


def _named(record: Record, digest: str) -> Record | None:
    """The record with this hash, where it lies: in a pack, perhaps."""
    return next((one for one in single_records((record,)) if sha256(one.value or b"").hexdigest() == digest), None)

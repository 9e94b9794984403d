"""Copies the whole retained certified log to a new site, up to the block that certifies its first state.

Only accepted records are copied, each with its position, so the copy is accepted like any other. The target is read
before and after the copy: an interrupted copy continues where it stopped, and nothing counts unless it was read back.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from time import monotonic
from typing import NamedTuple

from finality.core.errors import DependencyError
from finality.core.log.accept_input import Home
from finality.core.log.partition_copy import LogTail, carried
from finality.core.names import Names
from finality.core.quorum.replica import AcceptedBlock
from finality.core.records import COPY, CopyMark, decode_copy, encode_copy
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets, read_to_end, start_offsets
from finality.kafka.oldest_readable_block import LogHead
from finality.kafka.setup.topic_plan import copy_limit

__all__ = ["LogCopy", "Side"]

_BATCH_RECORDS, _BATCH_BYTES = 5_000, 16_000_000
_PATIENCE_S = 60.0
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
                message_timeout_s=_PATIENCE_S,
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
        source, block = self._source, self._block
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
            count, size = count + 1, size + len(record.value or b"")
            if count >= _BATCH_RECORDS or size >= _BATCH_BYTES:
                self._confirm(appender)
                count = size = 0
                if monotonic() - reported_at > _REPORT_S:
                    reported_at = monotonic()
                    self._report((record.offset - self._head.offset) / max(block.offset - self._head.offset, 1))
        self._confirm(appender)

    def _confirm(self, appender: KafkaAppender) -> None:
        left = appender.flush(_PATIENCE_S)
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

"""Turns the records of one partition at one site into batches."""

from __future__ import annotations

from collections.abc import Iterable
from sys import maxsize
from typing import cast

import msgspec
from msgspec.structs import replace

from finality.consumer.choose_source import Source
from finality.consumer.locate import Start
from finality.consumer.outcomes import Batch, Outcome, decode_outcome
from finality.consumer.output_partition import chain_in, foreign_record, takeover_in
from finality.consumer.position import Position, Takeover
from finality.core.results.output_headers import EPOCH, INDEX, MARK_TYPE
from finality.kafka.output_clients import Message


class Feed:
    """Reads from `start` for as long as `source` allows.

    `seen_index` is that of the last record, including takeover fillers. `has_ended` is true once it has met a record
    that it must not deliver, or has delivered all that a substitute was needed for.
    """

    def __init__(self, source: Source, start: Start) -> None:
        self.source = source
        self.site = start.partition.site
        self.topic = start.partition.topic
        self.position = start.position
        self.seen_index = start.position.index
        self.has_ended = False
        self._is_ahead = start.is_ahead
        self._is_contradicted = False
        self._partition = start.partition.partition
        self._where = str(start.partition)
        self._until_index = maxsize if start.until_index is None else start.until_index
        self._unconfirmed: list[Takeover] = []

    @property
    def needs_search(self) -> bool:
        """Whether the position must be located again, although the source is the same.

        That is so when a substitute has supplied what the source lacks, or the site has turned out to have another
        entry at the position.
        """
        return self._is_contradicted or self.seen_index >= self._until_index

    def batch_of(self, messages: Iterable[Message]) -> Batch | None:
        """Return the batch for the next records, or None if they do not move the position.

        Raises `IntegrityFault` (FOREIGN_RECORD), and the feed is then unusable.
        """
        outcomes: list[Outcome] = []
        last_index = self.position.index
        last_epoch = self.position.epoch
        last_id = b""
        for message in messages:
            if self.has_ended:
                break
            headers = dict(cast("list[tuple[str, bytes]]", message.headers() or ()))
            try:
                index = int(headers[INDEX])
                epoch = int(headers[EPOCH])
                if self._is_ahead and index >= self.seen_index:
                    self._is_ahead = False
                    self._is_contradicted = self.position.is_contradicted_by(index, chain_in(headers["ce_id"].decode()))
                if epoch > self.source.last_epoch or self._is_contradicted:
                    self.has_ended = True
                    break
                if index <= self.seen_index:  # This site was behind the position.
                    continue
                self.seen_index = index
                self.has_ended = index >= self._until_index
                if headers["ce_type"] != MARK_TYPE:
                    value = message.value() or b""
                    outcome = decode_outcome(value)
                    outcome.index = index
                    outcome.id = headers["ce_id"].decode()
                    outcome.value = value
                    outcomes.append(outcome)
                elif takeover := takeover_in(headers, message.value()):
                    self._unconfirmed.append(takeover)
                    continue
                if not self.position.source:
                    self.position = Position(headers["ce_source"].decode(), first_epoch=self._epoch_before(epoch))
                last_id = headers["ce_id"] if headers["ce_type"] != MARK_TYPE or _is_digest(message) else b""
            except (KeyError, ValueError, TypeError, msgspec.DecodeError):
                raise foreign_record(self._where, message.offset()) from None
            if self._unconfirmed:
                self.position = self.position.past(self._unconfirmed, epoch)
                self._unconfirmed = []
            last_index = index
            last_epoch = epoch
        if last_index == self.position.index:
            return None
        self.position = replace(self.position, index=last_index, epoch=last_epoch, chain=chain_in(last_id.decode()))
        limit = self.source.withdrawable_from
        return Batch(self._partition, str(self.position), outcomes, None, limit is not None and last_epoch >= limit)

    def _epoch_before(self, epoch: int) -> int:
        """Return the epoch in which a new consumer begins, given that of its first ordinary record."""
        return self._unconfirmed[0].epoch - 1 if self._unconfirmed else epoch


def _is_digest(filler: Message) -> bool:
    """Whether every site publishes this filler. Only one site has a filler from `finality setup resume`."""
    return b'"kind":"digest"' in (filler.value() or b"")

"""Reads what is needed to describe a loss of input records, and to continue after it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from finality.core.errors import IntegrityFault
from finality.core.jobs.state import State
from finality.core.jobs.storage import Storage
from finality.core.log.accept_blocks import Block, accept_record, decode_log_record, first_tip
from finality.core.log.accept_input import Home, InputTip, accept_input
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import decode_genesis
from finality.core.log.input_loss import InputLoss
from finality.core.log.read_entries import CertifiedEntry, entries_of
from finality.core.log.source_offsets import predecessors
from finality.core.names import Names
from finality.core.quorum.earlier_fold import readable
from finality.core.quorum.replica import AcceptedBlock, Start
from finality.core.quorum.resume_after_input_loss import start_after_loss
from finality.core.records import GENESIS, KIND
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.earlier_state import earlier_state


class Stranded(NamedTuple):
    """A partition that cannot resume, because retention deleted input that its saved state does not cover.

    `saved` is that state, or None if none was ever saved. The input offsets from `since` up to `upto` are gone.
    """

    settings: KafkaSettings
    names: Names
    genesis: bytes
    home: Home
    partition: int
    saved: Start | None
    since: int
    upto: int

    def loss(self) -> InputLoss:
        """Describe the deleted input offsets, together with the current end of the certified log."""
        block = self._last_block(None)
        return InputLoss(self.home, self.partition, self.since, self.upto, block.tip.index, block.tip.position)

    def is_accepted_by(self, loss: InputLoss | None) -> bool:
        """Whether the loss that an operator accepted covers exactly the deleted offsets."""
        return loss is not None and (loss.since, loss.upto) == (self.since, self.upto)

    def resume(self, loss: InputLoss, control: ControlLog, storage: Storage | None = None) -> Start:
        """Where a replica continues after an accepted loss. It reads the input from `loss.upto`."""
        genesis = decode_genesis(self.genesis)
        block = self._last_block(loss.last_index)
        if block.tip.index != loss.last_index:
            raise IntegrityFault(
                "LOG_SHRUNK",
                f"topic {self.names.topic('log')}, partition {self.partition} no longer reaches index "
                f"{loss.last_index}: certified entries were lost; compare with the other site",
            )
        state = readable(self.saved.state) if self.saved is not None else State(genesis)
        retained = read_to_end(self.settings, self.names.topic("input"), self.partition, loss.upto, upto=loss.end)
        entries = self._entries(state.index, loss.last_index)
        return start_after_loss(
            genesis, state, entries, block, control, predecessors(retained), storage, earlier_state()
        )

    def _blocks(self, last: int | None) -> Iterator[tuple[AcceptedBlock, Block]]:
        """The accepted blocks up to the index `last`, beginning with the one that certifies the saved state."""
        start = self.saved.block if self.saved is not None else None
        tip = start.before if start else first_tip(self.genesis, decode_genesis(self.genesis), self.partition)
        count = start.log_records if start else 0
        for record in read_to_end(self.settings, self.names.topic("log"), self.partition, start.offset if start else 0):
            answer = accept_record(record, tip, self.home, count)
            if isinstance(answer, str):
                continue
            if last is not None and answer.index > last:
                return
            if isinstance(block := decode_log_record(record.value), Block):
                yield AcceptedBlock(record.offset, tip, answer, count, block.first), block
            tip = answer
            count = count + 1

    def _last_block(self, last: int | None) -> AcceptedBlock:
        """Return the last valid block up to index `last`, or an empty placeholder if nothing was ever certified."""
        tip = first_tip(self.genesis, decode_genesis(self.genesis), self.partition)
        first = accept_input(None, self.genesis, ((KIND, GENESIS),), InputTip(), tip.active)
        assert not isinstance(first, str)
        found = AcceptedBlock(-1, tip, replace(tip, input_chain=first.tip.chain), -1, 1)
        for block, _ in self._blocks(last):
            found = block
        return found

    def _entries(self, after: int, last: int) -> Iterator[CertifiedEntry]:
        for accepted, block in self._blocks(last):
            yield from (row for row in entries_of(block, accepted.tip.stream, accepted.offset) if row.number > after)

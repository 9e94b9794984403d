"""A history without a server: events of the Borg sample, and the log that a replica produces from them.

Each block has only a few entries, so that tests have many blocks to drop, reorder and corrupt.
"""

from __future__ import annotations

from finality.core.log.accept_blocks import Leader, VoterRow, encode_log_record
from finality.core.log.accept_input import Home
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.quorum.replica import Replica
from finality.core.records import BLOCK, EVENT, GENESIS, KIND, LEADER, SOURCE, Coordinate, Record, SourceMark
from finality.core.records import encode_source as encode
from finality.verify import CheckFailure, check_log
from support.cases.workload import Workload, borg_rows

HOME = Home("here", 1)
TOPIC = "a-topic"
GENESIS_VALUE = encode_genesis(
    Genesis(
        1,
        "0",
        "a-nonce",
        Parameters(log_time="events", memory=str(2**62)),
        1,
        "here",
        (Voters(1, "here", ("r1",)),),
        FOLD_VERSION,
    )
)
VOTERS = (VoterRow("r1", "boot"),)


class History:
    """An input log and the certified log that a replica produced from it."""

    def __init__(self) -> None:
        self.work = Workload(borg_rows(100))
        self.sent: list[tuple[Coordinate, bytes]] = list(self.work.coordinates(enumerate(self.work.rows)))
        self.input = [Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),))]
        before: Coordinate | None = None
        for at, event in self.sent:
            mark = SourceMark(TOPIC, 0, 0, at, before, 0)
            headers = ((KIND, EVENT), (SOURCE, encode(mark)))
            self.input.append(Record(0, len(self.input), None, event, headers))
            before = at
        self.log = self._published()

    def _published(self) -> list[Record]:
        replica = Replica(GENESIS_VALUE, 0, HOME)
        log: list[Record] = []

        def append(value: bytes, kind: bytes) -> None:
            log.append(Record(0, len(log), None, value, ((KIND, kind),)))
            assert replica.read_log(log[-1])

        append(encode_log_record(Leader("boot", "build", 1, 1, None, "r1", "s", "here", 1)), LEADER)
        for record in self.input:
            replica.feed(record)
            if len(replica.window) >= 7:
                block = replica.block(replica.number, VOTERS)
                assert block is not None
                append(encode_log_record(block), BLOCK)
        if replica.window:
            block = replica.block(replica.number, VOTERS)
            assert block is not None
            append(encode_log_record(block), BLOCK)
        return log

    def check(self, log: list[Record]) -> list[CheckFailure]:
        return check_log(GENESIS_VALUE, 0, HOME, self.input, log).findings

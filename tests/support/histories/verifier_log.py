"""The certified log of a history on any fold version, with the entries that the verifier computes."""

from __future__ import annotations

from finality.core.log.accept_blocks import Block, Leader, VoterRow, block_row, encode_log_record
from finality.core.records import Record
from finality.verify.refold import Refold
from support.histories.drawn import HOME

VOTER = VoterRow("r1", "boot")


def verifier_log(history):
    """A LEADER record and one block for each entry. The history must not change its voters or its active site."""
    refold = Refold(history.genesis, 0, *HOME)
    log = []

    def append(record):
        log.append(Record(0, len(log), None, encode_log_record(record), ()))
        assert refold.feed_log(log[-1].value, ()) is None

    append(Leader("boot", "build", 1, HOME.generation, None, "r1", "s", HOME.site, 1))
    for record in history.all:
        for row in refold.feed_input(record.key, record.value, record.headers):
            append(block_of([row], refold.log))
    return log


def block_of(rows, tip):
    """The block that follows `tip` and has these rows of the verifier."""
    return Block(
        chain=rows[-1]["chain"],
        entries=[block_row(row["position"], row["ordinal"], row["entry"]) for row in rows],
        epoch=tip.epoch,
        first=rows[0]["index"],
        fold=tip.fold,
        input_chain=rows[-1]["input_chain"],
        last=rows[-1]["index"],
        position=rows[-1]["position"],
        previous=tip.chain.hex(),
        term=tip.term,
        voters=[VOTER],
    )

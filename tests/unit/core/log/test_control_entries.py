"""Commands that change who rules, by both readings of the fold: many source marks, and a second fold version."""

from __future__ import annotations

import json

import pytest

from finality.core.log.accept_blocks import MAX_ENTRY_BYTES, encode_log_record
from finality.core.log.genesis import FOLD_VERSION
from finality.core.quorum.replica import Replica
from finality.core.records import (
    COMMAND,
    EVENT,
    GENESIS,
    KIND,
    SOURCE,
    Coordinate,
    Headers,
    Record,
    SourceMark,
    encode_source,
)
from finality.verify.refold import Refold
from support.histories.logs import PRIMARY, LogWriter, epoch_command, two_sites


class Two:
    """A fast and a slow reader that must say the same."""

    def __init__(self, fold: int = FOLD_VERSION) -> None:
        genesis = two_sites(fold)
        self.fast = Replica(genesis, 0, PRIMARY)
        self.slow = Refold(genesis, 0, *PRIMARY)
        self.feed(GENESIS, genesis)

    def feed(self, kind: bytes, value: bytes, headers: Headers = ()) -> list[bytes]:
        """The entries that a record made."""
        headers = ((KIND, kind), *headers)
        made = self.fast.feed(Record(0, 0, None, value, headers))
        rows = self.slow.feed_input(None, value, headers)
        own = list(self.fast.window)[len(self.fast.window) - made :]
        assert [(row.entry, row.chain.hex()) for row in own] == [(row["entry"], row["chain"]) for row in rows]
        return [row.entry for row in own]

    def publish(self) -> None:
        """Everything that was said, as blocks that both accept."""
        writer = LogWriter(self.fast)
        record = encode_log_record(writer.leader(PRIMARY))
        while True:
            assert self.fast.read_log(Record(0, 0, None, record, ()))
            assert self.slow.feed_log(record, ()) is None
            block = writer.block(1_000)
            if block is None or self.fast.tip.active != PRIMARY:
                return
            record = encode_log_record(block)


@pytest.mark.parametrize("marks", [0, 1, 100, 101, 350])
def test_an_epoch_lists_all_source_marks_within_the_entry_size_limit(marks: int) -> None:
    two = Two()
    topics = [f"{number:03}".ljust(249, '"') for number in range(marks)]
    for topic in topics:
        mark = encode_source(SourceMark(topic, 10**9 - 1, 0, Coordinate(10**18 - 1, 10**9 - 1), None, 0))
        two.feed(EVENT, b'{"job":"t/s/i/k/1"}', ((SOURCE, mark),))
    entries = two.feed(COMMAND, epoch_command(2, PRIMARY._replace(site="dr")))
    documents = [json.loads(entry) for entry in entries if b'"kind":"control"' in entry]
    assert topics == [row[0] for document in documents for row in document.get("sources", [])]
    assert [document["op"] for document in documents] == ["sources"] * ((max(marks, 1) - 1) // 100) + ["epoch"]
    assert max(map(len, entries)) <= MAX_ENTRY_BYTES
    two.publish()
    assert two.fast.tip.active.site == "dr"
    assert all(b'"kind":"digest"' in row.entry for row in two.fast.window)  # The new site publishes what follows.


def test_a_fold_version_applies_from_the_entry_after_its_command() -> None:
    two = Two(6)
    for number in range(1, 6):
        two.feed(
            COMMAND, b'{"epoch":1,"fold":%d,"number":%d,"op":"fold"}' % (FOLD_VERSION if number % 2 else 6, number)
        )
        two.feed(EVENT, b'{"job":"t/s/i/k/%d","phase":"FAILED"}' % number)
    two.publish()
    assert two.fast.tip.index == two.fast.number
    assert two.fast.tip.fold == FOLD_VERSION
    assert two.fast.quarantine is None
    assert two.slow.verdict() is None

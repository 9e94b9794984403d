"""The reader of the certified log accepts the blocks of every fold version, because stored logs have them."""

from __future__ import annotations

import json

import pytest

from finality.core.log.accept_blocks import encode_log_record
from finality.core.log.read_entries import LogView
from finality.core.records import COMMAND, EVENT, Record
from finality.verify.refold import Refold
from support.histories.borg_history import CONTRACT, genesis
from support.histories.drawn import HOME
from support.histories.history_writer import HistoryWriter
from support.histories.verifier_log import block_of, verifier_log


@pytest.mark.parametrize("first", range(1, 6))
def test_a_fold_version_applies_from_the_entry_after_its_command(first):
    writer = HistoryWriter(genesis(fold_version=first))
    for version in (*range(first + 1, 7), first):
        writer.add(COMMAND, {"op": "fold", "fold": version})
        writer.add(EVENT, {"job": f"t/s/i/k/{version}", "phase": "FAILED"})
    view = LogView(writer.history.genesis, 0, HOME)

    entries = [entry for record in verifier_log(writer.history) for entry in view.read(record)]

    assert [json.loads(entry.entry) for entry in entries] == writer.entries
    assert view.tip.fold == 6


@pytest.mark.parametrize(("version", "reason"), [(1, "CUT"), (2, "CUT"), (3, "CUT"), (4, None)])
def test_contracts_share_a_block_only_from_version_4_on(version, reason):
    writer = HistoryWriter(genesis(fold_version=version))
    for name in "ab":
        writer.add(COMMAND, {"op": "contract", "document": CONTRACT | {"metadata": {"name": name}}})
    history = writer.history
    leader = verifier_log(history)[0]
    refold = Refold(history.genesis, 0, *HOME)
    view = LogView(history.genesis, 0, HOME)
    refold.feed_log(leader.value, ())
    view.read(leader)
    rows = [row for record in history.all for row in refold.feed_input(record.key, record.value, record.headers)]
    block = encode_log_record(block_of(rows, refold.log))

    assert refold.feed_log(block, ()) == reason
    assert len(view.read(Record(0, 1, None, block, ()))) == (0 if reason else len(rows))

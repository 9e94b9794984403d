"""No step of a loop takes in a whole backlog, and small records are read by the thousand."""

from __future__ import annotations

from finality.core.batch_size import Portion
from finality.core.records import Record


def counts(portion, size, waiting):
    found = []
    for _ in range(4):
        portion.learn([Record(0, 0, None, bytes(size), ())] * min(portion.count, waiting))
        found.append(portion.count)
    return found


def test_a_backlog_of_packs_after_quiet_hours_is_not_read_at_once():
    portion = Portion(1_000)
    assert counts(portion, 30, waiting=2) == [20] * 4
    assert counts(portion, 65_000, waiting=10_000) == [4] * 4


def test_batches_grow_to_1000_for_a_backlog_of_single_events():
    assert counts(Portion(1_000), 200, waiting=10_000) == [80, 320, 1_000, 1_000]


def test_full_blocks_are_read_one_by_one():
    assert counts(Portion(20, least=1), 900_000, waiting=100) == [1] * 4

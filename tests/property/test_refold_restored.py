"""The second implementation continues from the first one's state items as if it had read all earlier records."""

from __future__ import annotations

import json
import random

import pytest
from hypothesis import given

from finality.core.jobs.fold import Fold
from finality.core.log.genesis import decode_genesis
from finality.core.records import KIND, Record
from finality.verify.refold.restore_snapshot import restored
from finality.verify.refold.state_machine import Folding
from support.histories.drawn import History, HistoryOptions, build, histories, seeds
from support.histories.effort import search_settings


def compare(history: History, rng: random.Random, every: int) -> None:
    """Restore about once in `every` records. Entries and state must stay equal to the first implementation's."""
    genesis = json.loads(history.genesis)
    fast = Fold(decode_genesis(history.genesis))
    slow = Folding(genesis)
    for position, record in enumerate(history.records, 2):
        kind = dict(record.headers)[KIND] or b""
        made = fast.step(position, kind, record.key, record.value, record.headers)
        assert slow.fold(position, kind, record.value or b"", list(record.headers)) == [row.entry for row in made]
        if rng.randrange(every) == 0:
            items = list(fast.state.items())
            assert sorted(slow.items()) == sorted(items)
            rng.shuffle(items)
            slow = restored(genesis, items, fast.state.index)
            assert sorted(slow.items()) == sorted(items)


@pytest.mark.slow
@search_settings(60)
@given(histories(), seeds)
def test_restoring_at_any_record_changes_nothing(history: History, seed: int) -> None:
    compare(history, random.Random(seed), 1 + seed % 4)


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("seed", range(100, 110))
def test_long_histories_continue_from_their_state(seed: int) -> None:
    rng = random.Random(seed)
    compare(build(rng, [rng.randrange(2**32) for _ in range(200)], HistoryOptions()), rng, 12)


def test_a_pack_whose_traces_header_is_null_is_read_alike() -> None:
    history = build(random.Random(0), [], HistoryOptions())
    headers = ((KIND, b"pack"), ("fn-src", b"t 0 0 0.0 ^0"), ("fn-steps", b"1"), ("fn-traces", None))
    history.records.append(Record(0, 0, None, b'{"job":"t/s/i/k/1"}\n{"job":"t/s/i/k/2"}', headers))
    compare(history, random.Random(0), 1)


@pytest.mark.parametrize("item", [b"h\0[]", b"x/y\0[]", b"j/t/s/i/k/1\0[0]", b"c/t/n/v\0[1,2]", b"m/t/1\0{"])
def test_a_malformed_item_is_rejected(item: bytes) -> None:
    genesis = json.loads(build(random.Random(0), [], HistoryOptions()).genesis)
    with pytest.raises(ValueError):  # noqa: PT011
        restored(genesis, [item], 0)

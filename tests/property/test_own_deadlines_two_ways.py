"""Random histories in which some jobs get a deadline of their own agree in the fold and in the verifier."""

from random import Random

import pytest

from finality.core.records import Record
from property.test_refold_restored import compare as compare_restored
from property.test_switch_to_version_7 import SEEDS, compare
from support.histories.drawn import History
from support.histories.retried_runs import retried_history

pytestmark = pytest.mark.slow


def with_own_deadline(record):
    """The generator's events that take a slot back give their job its own deadline instead."""
    value = record.value and record.value.replace(b'"finality.fills_slot": false', b'"finality.own_deadline": true')
    return Record(0, 0, record.key, value, record.headers)


@pytest.mark.parametrize("first", [6, 7])
@pytest.mark.parametrize("seed", SEEDS)
def test_both_implementations_agree_on_own_deadlines(seed, first):
    for own_seed in range(seed, seed + 3):
        drawn, _ = retried_history(own_seed, 200, "ticks", 7, first)
        history = History(drawn.genesis, [with_own_deadline(record) for record in drawn.records])
        assert any(b"own_deadline" in (record.value or b"") for record in history.records)
        compare(f"seed {own_seed}", history)
        if first == 7:
            compare_restored(history, Random(own_seed), 50)

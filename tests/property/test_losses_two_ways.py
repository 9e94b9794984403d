"""All implementations of the fold agree after a loss of source records or of input."""

from __future__ import annotations

from random import Random

import pytest

from accelerator.test_same_fold import compare as compare_accelerated
from finality.accelerator import ACCELERATOR
from finality.core.log.genesis import decode_genesis
from finality.core.records import KIND
from property.test_fold_two_ways import compare
from property.test_refold_restored import compare as compare_restored
from support.histories.lost_input import LosingPartition
from support.histories.retried_runs import retried_history
from support.histories.source_losses import history_with_losses


@pytest.mark.slow
def test_all_folds_agree_after_source_records_are_lost():
    doubted = set()
    for seed in range(9):
        history, entries = history_with_losses(seed)
        compare(history, states_every=10)
        compare_restored(history, Random(seed), 50)
        if ACCELERATOR.module is not None:
            compare_accelerated(history, Random(seed))
        doubted |= {entry.get("outcome") for entry in entries if "GAP_IN_REPORTS" in entry.get("marks", ())}
    assert {"UNPROVEN", "VIOLATED", "EXPIRED"} <= doubted


def compare_after_lost_input(seed):
    """Lose input twice in a random history. The partition compares each entry with the verifier's."""
    history, _ = retried_history(seed)
    part = LosingPartition()
    part.start_with(decode_genesis(history.genesis))
    cuts = sorted(Random(seed).sample(range(len(history.records)), 4))
    for number, record in enumerate(history.records):
        if number in cuts[::2]:
            part.save()
        elif number in cuts:
            part.lose_input()
        part.record(dict(record.headers)[KIND], record.value, record.headers)


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds", [(*range(18), 106, 123, 256), pytest.param(range(18, 300), marks=pytest.mark.release)]
)
def test_the_verifier_continues_from_a_rebuilt_state_as_the_voters_do(seeds):
    for seed in seeds:
        compare_after_lost_input(seed)

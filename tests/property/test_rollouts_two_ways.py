"""Both implementations of the fold agree on histories with rollouts, also when they continue from a saved state."""

from __future__ import annotations

from random import Random

import pytest

from property.test_fold_two_ways import compare
from property.test_refold_restored import compare as compare_restored
from support.histories.rollouts import rollout_history


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("first", range(0, 8, 4))
def test_both_folds_choose_the_same_canary_runs(first):
    is_canary = set()
    for seed in range(first, first + 4):
        history, entries = rollout_history(seed)
        compare(history, states_every=10)
        compare_restored(history, Random(seed), 50)
        is_canary |= {"CANARY" in entry.get("marks", ()) for entry in entries if entry["kind"] == "outcome"}
    assert is_canary == {False, True}

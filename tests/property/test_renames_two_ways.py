"""All implementations of the fold agree on histories with renames, also when they continue from a saved state."""

from __future__ import annotations

from random import Random

import pytest

from accelerator.test_same_fold import compare as compare_accelerated
from finality.accelerator import ACCELERATOR
from property.test_fold_two_ways import compare
from property.test_refold_restored import compare as compare_restored
from support.histories.renames import renamed_history


@pytest.mark.slow
def test_all_folds_select_and_name_the_runs_of_renamed_series_alike():
    renamed = set()
    errors = set()
    for seed in range(12):
        history, entries = renamed_history(seed)
        compare(history, states_every=10)
        compare_restored(history, Random(seed), 50)
        if ACCELERATOR.module is not None:
            compare_accelerated(history, Random(seed))
        renamed |= {entry["kind"] for entry in entries if "reported_as" in entry}
        errors |= {entry.get("error") for entry in entries if entry.get("op") == "rename"}
    assert renamed == {"delta", "outcome", "amendment"}
    assert errors == {None, "BAD_RENAME"}

"""The share of met contracts uses the same definition of a miss as every other feature."""

import json

import pytest

from finality.index.changes_from_entries import ended_of
from finality.index.run_merging import decode_run


@pytest.mark.parametrize(
    ("outcome", "marks", "counted"),
    [
        ("SATISFIED", [], (1, 0)),
        ("UNPROVEN", [], (0, 1)),
        ("CANCELLED", [], None),
        ("CANCELLED", ["CUT_SHORT"], (0, 1)),
    ],
)
def test_the_index_counts_a_run_that_was_cut_short(outcome, marks, counted):
    entry = {"kind": "outcome", "job": "t/s/i/run/1", "contract": ["nightly", "1"], "time": "1"}
    found = ended_of(decode_run(json.dumps(entry | {"outcome": outcome, "marks": marks}).encode()))
    assert (found and found[1]) == counted

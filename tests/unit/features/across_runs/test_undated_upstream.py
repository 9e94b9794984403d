"""An upstream run whose ending arrived first has no times until its outcome."""

from unittest.mock import Mock

import pytest

from finality.core.contracts.document import After
from finality.features.across_runs.neighbours import after_finding
from finality.index.runs import Run

SECOND = 10**9


@pytest.mark.parametrize(("start", "again"), [("", 500 * SECOND + 1), (str(90 * SECOND), 0)])
def test_a_dependant_is_evaluated_again_because_that_run_may_turn_out_to_be_a_later_one(start, again):
    upstream = Run(job="a/s/i/run/up", phase="SUCCEEDED", series="load", start=start, time=str(90 * SECOND))
    history = Mock(**{"runs.return_value": [upstream], "member_runs.return_value": [upstream]})
    run = Run(job="a/s/i/run/down", phase="SUCCEEDED", start=str(100 * SECOND))
    assert after_finding(run, After("load", within="1m"), "UTC", history, 500 * SECOND) == again

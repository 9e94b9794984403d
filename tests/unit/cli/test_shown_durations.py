"""`finality jobs show` prints durations to the millisecond."""

import pytest

from finality.cli.jobs import _shown_value


@pytest.mark.parametrize(
    ("item", "actual", "shown"),
    [
        ("deadline", "1m2s345ms678us9ns", "1m2s346ms, 2s346ms late"),
        ("runTime", "1m1ns", "1m1ms"),
        ("latency", "59s", "59s"),
        ("runTime", "unknown", "unknown"),
        ("labels.window", "1ns", "1ns"),
    ],
)
def test_a_duration_is_rounded_up(item, actual, shown):
    assert _shown_value(item, "<= 1m", actual) == shown

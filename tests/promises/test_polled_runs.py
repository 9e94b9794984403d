"""A polled run that ends just in time is no miss, and a real miss is still noticed within the documented time."""

import pytest

from promises.processes import python

LIMITS = ["deadline", "latency", "runTime", "slot", "finishBy"]


@pytest.mark.parametrize("story", [*LIMITS, "further_attempt", "empty_slot", "steady_misses"])
def test_a_conclusion_from_absence_waits_for_the_poll(story):
    done = python("-m", "promises.virtual.polled_runs", story)
    assert done.returncode == 0, done.stderr.decode()

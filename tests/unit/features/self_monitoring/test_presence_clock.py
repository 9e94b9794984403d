"""A site is silent when its liveness record stops changing, whatever the two machines' clocks say."""

import pytest

from finality.features.self_monitoring.monitor_liveness import Presence, PresenceClock, missing_parts

HOUR = 3_600_000
START = 1_000 * HOUR


def silent_sites(clock, written, elapsed, offset):
    now = START + elapsed + offset
    stored = {"a": Presence("primary", "validator", 0, START + written)}
    presences = clock.dated(stored, now, elapsed).values()
    return [row.subject for row in missing_parts(presences, "dr", "primary", ("primary", "dr"), now)]


@pytest.mark.parametrize("offset", [0, HOUR, -HOUR])
def test_a_wrong_clock_neither_invents_nor_hides_a_silence(offset):
    clock = PresenceClock()
    silent_sites(clock, 0, 1_000, offset)
    assert silent_sites(clock, 20_000, 21_000, offset) == []
    assert silent_sites(clock, 20_000, 90_000, offset) == []
    assert silent_sites(clock, 20_000, 100_000, offset) == ["primary"]


def test_a_record_that_is_old_at_the_start_counts_as_silent_at_once():
    assert silent_sites(PresenceClock(), -HOUR, 0, 0) == ["primary"]

"""The state stops growing after the first month. `make bench` runs the same year with a million jobs."""

from __future__ import annotations

import pytest

from finality.core.log.genesis import LogTimeMode
from support.histories.year import Year, growth_of

JOBS = 12_000


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["ticks", "events"])
def test_memory_is_flat_after_the_first_month(mode: LogTimeMode) -> None:
    year = Year(JOBS, mode, steps_a_day=2)
    sizes = list(year.run())
    assert growth_of(sizes) < 1.12, sizes  # The 52 retired sources are 5% of so small a state.
    assert max(size.open_jobs for size in sizes) <= 11
    assert year.results == {"SATISFIED": JOBS * 99 // 100, "UNPROVEN STALE": JOBS // 100 - sizes[-1].open_jobs}

"""The runs of a schedule share the search for their latest slots."""

from itertools import pairwise
from unittest.mock import patch

import pytest

from finality.calendar.compiled import Schedule
from finality.core.contracts.document import Expect
from finality.index.timeline.adapter.host_slots import _bounds

MINUTE = 60 * 10**9
DAY = 1_440 * MINUTE
START = 20_500 * DAY


def test_a_month_of_daily_runs_computes_each_slot_only_a_few_times():
    schedule = Schedule(Expect(cron="7 3 * * *", zone="UTC"))
    computed = []

    def counting(after, slots=schedule.slots):
        for slot in slots(after):
            computed.append(slot)
            yield slot

    with patch.object(schedule, "slots", counting):
        for day in range(30):
            _bounds(schedule, START + day * DAY + 188 * MINUTE)
    assert len(computed) <= 5 * 30


@pytest.mark.parametrize("cron", ["* * * * *", "7 3 * * *", "0 9 * * 1-5", "*/5 8 1 * *"])
def test_the_bounds_are_the_beginnings_of_the_slots_around_a_start(cron):
    schedule = Schedule(Expect(cron=cron, zone="Europe/Zurich"))
    slots = [slot for slot, _ in zip(schedule.slots(START), range(60), strict=False)]
    begins = [later - min((later - earlier) // 10, MINUTE) for earlier, later in pairwise(slots)]
    for at in range(10, 50):
        for start in (begins[at], begins[at + 1] - 1):
            assert _bounds(schedule, start) == tuple(begins[at - 5 : at + 2])

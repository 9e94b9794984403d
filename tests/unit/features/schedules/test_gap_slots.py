"""Which gaps excuse an interval that passed without a run."""

import json

import pytest

from finality.core.log.ticks import Completeness
from finality.features.schedules.intervals import timetable_of
from finality.features.schedules.outage_slots import ends_earlier_slot, gap_over
from finality.features.schedules.timetable import StartedRun
from support.across_runs.dependent_runs import contract
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT, MINUTE


@pytest.mark.parametrize(("days", "hour", "is_excused"), [(5, 12, False), (5, 24, True), (1, 12, True)])
def test_a_gap_excuses_an_interval_only_when_the_job_may_have_run(days, hour, is_excused):
    table = timetable_of(contract("daily", {"expect": {"every": "26h"}}), MIDNIGHT)
    ticks = Completeness(1)
    gap = [str(MIDNIGHT + hour * HOUR + offset) for offset in (0, MINUTE)]
    ticks.take(0, json.dumps({"at": gap[1], "gaps": [gap]}).encode())
    runs = [StartedRun("run", MIDNIGHT - day * DAY) for day in range(days)]
    assert bool(gap_over(table, MIDNIGHT + 26 * HOUR, ticks, lambda: runs)) == is_excused


@pytest.mark.parametrize(("end", "slot"), [(-MINUTE, MIDNIGHT + HOUR), (MINUTE, None)])
def test_a_punctual_run_takes_its_slot_from_an_earlier_ending_whose_start_was_lost(end, slot):
    table = timetable_of(contract("hourly", {"expect": {"cron": "0 * * * *"}}), MIDNIGHT)
    assert table.began(StartedRun("before", MIDNIGHT + HOUR + end, is_ending=True)) == MIDNIGHT + HOUR
    punctual = StartedRun("punctual", MIDNIGHT + HOUR + 2 * MINUTE)
    assert (table.began(punctual), table.filled_by(punctual)) == (slot, slot)
    assert table.decide(MIDNIGHT + 2 * HOUR) == []


@pytest.mark.parametrize(
    ("end", "is_ending", "is_earlier"),
    [(58 * MINUTE, True, True), (58 * MINUTE, False, False), (HOUR - 1, True, False), (118 * MINUTE, True, False)],
)
def test_an_ending_whose_start_fell_into_a_gap_does_not_hide_the_next_missed_slot(end, is_ending, is_earlier):
    table = timetable_of(contract("hourly", {"expect": {"cron": "0 * * * *"}}), MIDNIGHT)
    run = StartedRun("slow", MIDNIGHT + end, is_ending=is_ending)
    assert ends_earlier_slot(table, [MIDNIGHT], run) == is_earlier
    table.decide(MIDNIGHT + 90 * MINUTE)
    slot = table.began(run._replace(cannot_be_early=ends_earlier_slot(table, [MIDNIGHT + HOUR, MIDNIGHT], run)))
    assert (slot == MIDNIGHT + HOUR) == (end < HOUR and not is_earlier)

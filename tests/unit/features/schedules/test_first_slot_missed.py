"""A contract whose selector does not name the series misses a slot before it has judged a run."""

import pytest

from finality.features.schedules.slot_pauses_and_labels import SeriesSlots
from finality.features.schedules.timetable import Timetable
from support.across_runs.dependent_runs import MINUTE, contract
from support.across_runs.watched_site import HOUR, MIDNIGHT


@pytest.mark.parametrize("selector", [{"job": "run-load"}, {"job": "run-*"}, {"series": "data.*"}])
def test_the_first_success_recovers_the_slot(watched, selector):
    site = watched(load={"selector": selector, "expect": {"cron": "0 2 * * *", "grace": "15m"}})
    site.until(MIDNIGHT + 3 * HOUR)
    site.wait(MINUTE)
    assert site.sent() == ["VIOLATED"]

    site.run("run-load", series="data.load")

    assert site.sent() == ["recovered"]


@pytest.mark.parametrize(
    ("selector", "series"),
    [({"job": "run-load"}, "data.load"), ({"series": "d*d"}, "data.load"), ({"job": "run-lo"}, "")],
)
def test_the_slot_gets_the_series_of_a_run_from_before_the_contract(watched, selector, series):
    site = watched()
    site.run("run-load", series="data.load")
    site.run("run-load-again", series="data.other")
    timetable = Timetable(contract("load", {"selector": selector, "expect": {"cron": "0 2 * * *"}}), site.time)

    SeriesSlots(site.jobs, site.registry).expected(timetable, [(MIDNIGHT + 2 * HOUR, None)], list)

    assert timetable.series == series

"""A run starts before the input that a new validator reads, and reports again at the time of the next slot."""

import pytest

from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT


@pytest.mark.parametrize("phase", ["SUCCEEDED", "RUNNING"])
def test_it_fills_no_second_slot_and_keeps_its_deadline(watched, phase):
    site = watched(load={"expect": {"cron": "0 2 * * *", "grace": "15m"}, "deadline": "3h"})
    site.until(MIDNIGHT + 2 * HOUR)
    job = site.start("load")["job"]
    site.wait(HOUR)
    site.wait(3 * HOUR)
    site.restart_schedules()
    site.until(MIDNIGHT + DAY + 2 * HOUR + MINUTE)

    site.event({"job": job, "name": "load", "phase": phase, "at": str(site.time)})
    site.wait(MINUTE)
    site.wait(HOUR)

    assert site.jobs.job(job).run.outcome == "EXPIRED"
    assert [day for *_, day in site.missed()] == [1]

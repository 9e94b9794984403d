"""A run that cannot fill a slot because a push started it does not recover a missed slot either."""

import pytest

from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

NIGHTLY = {"cron": "0 2 * * *", "grace": "15m"}
SELECTORS = [{"series": "ci"}, {"series": "ci", "instance": "prod"}]


def build(site, trigger, phase="SUCCEEDED"):
    site.run("build", phase, series="ci", labels={"trigger": trigger} if trigger else {})


def after_one_night(watched, trigger="scheduled", expect=NIGHTLY, selector=SELECTORS[0], **alerts):
    site = watched(ci={"selector": selector, "expect": expect, "alerts": {"groupBy": "series", **alerts}})
    site.until(MIDNIGHT + 2 * HOUR)
    build(site, trigger)
    return site


def seen(site):
    site.wait(MINUTE)
    return site.sent(), site.series("ci").status


def miss_a_night(site, day=1):
    site.until(MIDNIGHT + day * DAY + 3 * HOUR)
    return seen(site)


@pytest.mark.parametrize("selector", SELECTORS)
@pytest.mark.parametrize(("other", "recovering"), [("push", "scheduled"), ("upload", "manual"), ("event", "")])
def test_a_missed_slot_waits_for_a_scheduled_or_manual_run(watched, selector, other, recovering):
    site = after_one_night(watched, selector=selector)
    assert miss_a_night(site) == (["VIOLATED"], "late")
    build(site, other)
    assert seen(site) == ([], "late")
    assert site.jobs.health("default", "ci").failing
    build(site, other, "FAILED")
    assert seen(site)[1] == "failing"
    build(site, other)
    assert seen(site) == ([], "late")
    build(site, recovering)
    assert seen(site) == (["recovered"], "ok")
    build(site, other)
    assert seen(site) == ([], "ok")
    assert not site.jobs.health("default", "ci").failing


def test_a_push_in_the_grace_period_does_not_recover_the_slot(watched):
    site = after_one_night(watched)
    site.until(MIDNIGHT + DAY + 2 * HOUR + MINUTE)
    build(site, "push")
    assert miss_a_night(site) == (["VIOLATED"], "late")


@pytest.mark.parametrize(("first", "expect"), [("push", NIGHTLY), ("scheduled", {"successEvery": "1d"})])
def test_a_push_that_could_fill_the_slot_recovers_it(watched, first, expect):
    site = after_one_night(watched, first, expect)
    assert miss_a_night(site) == (["VIOLATED"], "late")
    build(site, "push")
    assert seen(site) == (["recovered"], "ok")


def test_a_push_recovers_a_scheduled_run_that_failed(watched):
    site = after_one_night(watched)
    build(site, "scheduled", "FAILED")
    assert seen(site) == (["VIOLATED"], "failing")
    build(site, "push")
    assert seen(site) == (["recovered"], "ok")


def test_a_push_does_not_interrupt_a_streak_of_missed_slots(watched):
    site = after_one_night(watched, failureThreshold=2)
    assert miss_a_night(site)[0] == []
    build(site, "push")
    assert miss_a_night(site, 2) == (["VIOLATED"], "late")

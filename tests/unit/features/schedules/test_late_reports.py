"""A run that was on time for a missed slot is sent that slot, however late it is reported."""

from random import Random

import pytest

from finality.features.schedules.expected_runs import TIMETABLES
from support.across_runs.dependent_runs import MINUTE, SECOND, run
from support.across_runs.run_counts import alerts_status_and_report, listed_misses
from support.across_runs.watched_site import HOUR, MIDNIGHT


def punctual(ident, start, **fields):
    return run("db", ident, start, start + 4 * SECOND, **fields)


def slots_of(site, events):
    site.wait(10 * SECOND)
    return [site.jobs.job(job).run.slot_ns for job in dict.fromkeys(event["job"] for event in events)]


@pytest.mark.parametrize(
    ("count", "grace"), [(15, "20s"), (15, "5m"), pytest.param(500, "20s", marks=pytest.mark.slow)]
)
@pytest.mark.parametrize("restarts", [False, True])
def test_each_run_from_a_spool_gets_its_own_slot(watched, count, grace, restarts):
    site = watched(db={"expect": {"cron": "* * * * *", "grace": grace}})
    slots = [MIDNIGHT + minute * MINUTE for minute in range(1, count + 1)]
    site.until(slots[-1] + 6 * MINUTE)
    if restarts:
        site.restart_schedules()
    dice = Random(count)
    events = [event for slot in slots for event in punctual(slot, slot + dice.randint(-10, 15) * SECOND)]

    site.send_events(dice.sample(events, len(events)))

    assert slots_of(site, events) == slots


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("second_start", [-5, 30])
def test_only_one_run_gets_a_missed_slot(watched, restarts, second_start):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "10m"}})
    slot = MIDNIGHT + HOUR
    first = punctual("first", slot + 10 * SECOND)
    second = punctual("second", slot + second_start * SECOND)
    site.until(slot + 20 * MINUTE)
    site.send_events(first)
    site.wait(MINUTE)
    if restarts:
        site.restart_schedules()

    site.send_events(second)

    is_displaced = second_start < 0 and not restarts  # The job index cannot tell a given slot from a named one.
    assert slots_of(site, [*first, *second]) == ([0, slot] if is_displaced else [slot, 0])


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("delay", [MINUTE, 20 * MINUTE])
def test_a_cancelled_extra_run_gives_the_slot_back_to_a_run_that_started_earlier(watched, restarts, delay):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "10m"}})
    site.until(MIDNIGHT + HOUR + 7 * SECOND)
    extra = site.run("db", "CANCELLED")
    site.wait(delay)
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["missed"])
    if restarts:
        site.restart_schedules(rereads=True)

    site.send_events(punctual("own", MIDNIGHT + HOUR + SECOND))
    site.wait(MINUTE)

    assert alerts_status_and_report(site) == (["recovered"], "ok", ["cancelled", "met"])
    assert {"slot", "marks"}.isdisjoint(name for name, value in site.latest_entries[extra.job].items() if value)


@pytest.mark.parametrize(("has_own_run", "categories"), [(True, ["cancelled", "met"]), (False, ["missed"])])
def test_a_cancelled_early_run_fills_a_slot_only_if_no_other_does(watched, has_own_run, categories):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "10m"}})
    site.until(MIDNIGHT + HOUR - 25 * SECOND)
    site.run("db", "CANCELLED")
    if has_own_run:
        site.run("db")
    site.wait(20 * MINUTE)
    assert alerts_status_and_report(site)[2] == categories


def test_a_punctual_run_that_is_reported_late_is_no_longer_listed_as_missed(watched):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "10m"}})
    site.until(MIDNIGHT + 12 * HOUR + 20 * MINUTE)
    assert listed_misses(site) == [3_600 * hour for hour in range(3, 13)]

    site.send_events(punctual("late", MIDNIGHT + 11 * HOUR))
    site.wait(10 * SECOND)
    site.wait(10 * SECOND)

    assert listed_misses(site) == [3_600 * hour for hour in (*range(2, 11), 12)]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_late_report_gets_an_older_slot_if_another_run_has_filled_its_nearest(watched, restarts):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "90m"}})
    site.until(MIDNIGHT + 2 * HOUR)
    site.run("db")
    site.until(MIDNIGHT + 4 * HOUR)
    if restarts:
        site.restart_schedules()
    delayed = punctual("delayed", MIDNIGHT + 2 * HOUR + 5 * MINUTE)

    site.send_events(delayed)

    assert slots_of(site, delayed) == [MIDNIGHT + HOUR]


def test_a_late_report_takes_no_later_slot(watched):
    site = watched(db={"expect": {"cron": "*/10 * * * *", "grace": "8m"}})
    site.until(MIDNIGHT + 19 * MINUTE)
    events = punctual("slow", MIDNIGHT + 16 * MINUTE)

    site.send_events(events)
    site.until(MIDNIGHT + 29 * MINUTE)

    assert slots_of(site, events) == [MIDNIGHT + 10 * MINUTE]
    assert len(site.missed()) == 2


@pytest.mark.parametrize("restarts", [False, True])
def test_each_series_gets_its_own_missed_slot(watched, restarts):
    site = watched(db={"selector": {"series": "db.*"}, "expect": {"cron": "0 * * * *", "per": "series"}})
    for name in "ab":
        site.run("db", series=f"db.{name}")
    site.until(MIDNIGHT + HOUR + 20 * MINUTE)
    if restarts:
        site.restart_schedules()
    events = [event for name in "ab" for event in punctual(name, MIDNIGHT + HOUR, series=f"db.{name}")]

    site.send_events(events)

    assert slots_of(site, events) == [MIDNIGHT + HOUR] * 2


def test_a_run_gets_a_missed_slot_that_the_checkpoint_does_not_have(watched):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "10m"}})
    site.wait(MINUTE)
    notes = site.case.kept.notes
    before_the_miss = TIMETABLES.get(notes, "default/db", site.time)
    site.until(MIDNIGHT + HOUR + 20 * MINUTE)
    TIMETABLES.put(notes, "default/db", before_the_miss, site.time)
    events = punctual("late", MIDNIGHT + HOUR)
    site.send_events(events)

    site.restart_schedules(rereads=True)

    assert (slots_of(site, events), len(site.missed())) == ([MIDNIGHT + HOUR], 1)


def test_a_run_that_started_after_the_grace_period_gets_no_slot(watched):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "10m"}})
    site.until(MIDNIGHT + HOUR + 20 * MINUTE)
    events = punctual("late", MIDNIGHT + HOUR + 11 * MINUTE)

    site.send_events(events)

    assert slots_of(site, events) == [0]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_run_that_a_late_report_displaces_gets_the_older_missed_slot(watched, restarts):
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "90m"}})
    displaced = punctual("displaced", MIDNIGHT + 2 * HOUR + 5 * MINUTE)
    site.until(MIDNIGHT + 2 * HOUR + 6 * MINUTE)
    site.send_events(displaced)
    site.until(MIDNIGHT + 3 * HOUR)
    if restarts:
        site.restart_schedules()

    site.send_events(punctual("late", MIDNIGHT + 2 * HOUR))

    assert slots_of(site, displaced) == [MIDNIGHT + HOUR]


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("is_accepted", [False, True])
def test_an_accepted_skip_fills_the_slot_that_it_names_after_the_grace_period(watched, restarts, is_accepted):
    target = {"phase": ["SUCCEEDED", "SKIPPED" if is_accepted else "CANCELLED"]}
    site = watched(db={"expect": {"cron": "0 * * * *", "grace": "15m"}, "targetState": target, "deadline": "20m"})
    slot = MIDNIGHT + HOUR
    reported = slot + 38 * MINUTE
    site.until(reported)
    if restarts:
        site.restart_schedules()
    _, skip = run("db", "skipped", reported, reported, "SKIPPED", slot=str(slot))
    del skip["start"]

    site.send_events([skip])
    site.wait(2 * MINUTE)

    _, status, report = alerts_status_and_report(site)
    assert status == ("ok" if is_accepted else "failing")
    assert report == (["repaired"] if is_accepted else ["missed"])

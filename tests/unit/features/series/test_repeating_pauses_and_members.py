"""Repeating pauses and retired members, on a real fold and index with the validator's schedules and alerts."""

from datetime import datetime
from typing import Literal

import msgspec
import pytest

from finality.core.errors import UsageError
from finality.features.schedules.expected_runs import outlook
from finality.features.series.editor import Editor
from finality.features.series.records import BREAKS, Break
from finality.features.series.repeating_pauses import window_at
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

HOURLY = {"cron": "0 * * * *", "grace": "5m"}


def editor(site):
    return Editor(site.registry, site.jobs, "planned")


def missed_minutes(site):
    slots = (
        int(site.jobs.job(job).run.slot)
        for job, row in site.latest_entries.items()
        if row.get("reason") == "NEVER_BEGAN"
    )
    return sorted((slot - MIDNIGHT) // MINUTE for slot in slots)


def test_a_window_includes_its_start_but_not_its_end(watched):
    site = watched(sync={"expect": HOURLY})
    editor(site).pause("default", "sync", "2h", "02:00")
    (coming,) = outlook(site._contracts, {}, site.time, registry=site.registry)
    assert [(slot - MIDNIGHT) // HOUR for slot in coming.next] == [1, 4, 5]
    site.until(MIDNIGHT + 4 * HOUR + 10 * MINUTE)
    assert missed_minutes(site) == [60, 240]


def test_removed_pause_still_covers_windows_during_validator_downtime(watched):
    site = watched(sync={"expect": HOURLY})
    editor(site).pause("default", "sync", "3h", "01:00")
    site.tick(MIDNIGHT + 2 * HOUR + 30 * MINUTE)
    editor(site).set_repeating_pause("default", "sync", None)
    site.until(MIDNIGHT + 3 * HOUR + 10 * MINUTE)
    assert missed_minutes(site) == [180]


def test_a_pause_that_is_set_in_its_window_closes_the_alert_but_a_failure_still_alerts(watched):
    site = watched(sync={"expect": HOURLY})
    site.until(MIDNIGHT + HOUR + 10 * MINUTE)
    assert site.sent() == ["VIOLATED"]
    editor(site).pause("default", "sync", "3h", "01:00")
    site.wait(MINUTE)
    assert site.sent() == ["closed"]
    site.until(MIDNIGHT + 3 * HOUR)
    site.run("sync", "FAILED")
    assert site.sent() == ["VIOLATED"]


def test_a_rolling_schedule_gets_an_interval_after_the_window(watched):
    site = watched(sync={"expect": {"every": "30m", "grace": "1m"}})
    site.run("sync")
    editor(site).pause("default", "sync", "2h", "00:10")
    for minutes in range(30, 200, 15):
        site.until(MIDNIGHT + minutes * MINUTE)
    assert missed_minutes(site) == [180]


def test_daily_pause_does_not_suppress_alert_for_stopped_daily_job(watched):
    site = watched(sync={"expect": {"every": "1d", "grace": "1m"}})
    site.until(MIDNIGHT + HOUR)
    site.run("sync")
    editor(site).pause("default", "sync", "2h", "00:30")
    site.wait(DAY + HOUR)
    assert site.sent() == ["VIOLATED"]


def test_a_window_follows_daylight_saving_time():
    pause = Break("paused", 0, 0, "me", "", every="Sat 22:00", zone="Europe/Zurich", lasts=3_600_000)
    times = ("2027-03-27T21:30Z", "2027-04-03T20:30Z", "2027-04-03T21:30Z")
    found = [window_at(pause, int(datetime.fromisoformat(text).timestamp()) * 1_000) for text in times]
    assert [window is not None for window in found] == [True, True, False]


def test_retiring_a_member_closes_only_its_failure(watched):
    site = watched(backup={"splitBy": ["host"], "alerts": {"groupBy": "series"}})
    for host in ("db1", "db2"):
        site.run("backup", "FAILED", labels={"host": host})
    editor(site).retire_member("default", "backup", {"host": "db1"})
    site.wait(MINUTE)
    assert [miss.run.job[-1] for miss in site.case.alerting.outbox.misses.failing()] == ["2"]
    assert site.series("backup").status == "failing"
    with pytest.raises(UsageError, match="retire the whole series"):
        editor(site).retire_member("default", "backup", {"host": "db2"})
    site.run("backup", labels={"host": "db2"})
    assert site.series("backup").status == "ok"
    site.run("backup", "FAILED", labels={"host": "db1"})
    assert site.series("backup").status == "failing"
    assert site.series("backup").retired_members == []


def test_retiring_a_member_requires_split_by(watched):
    site = watched(backup={})
    site.run("backup", labels={"region": "eu"})
    with pytest.raises(UsageError, match="splitBy"):
        editor(site).retire_member("default", "backup", {"region": "eu"})


class ReleasedBreak(msgspec.Struct):
    kind: Literal["paused", "retired"]
    since: int
    until: int
    by: str
    reason: str


class ReleasedBreaks(msgspec.Struct):
    """The note as release 1.1 reads and writes it."""

    tenant: str
    name: str
    periods: tuple[ReleasedBreak, ...]


def test_release_1_1_sees_only_what_applies_to_a_whole_series(watched):
    site = watched(backup={"splitBy": ["host"]})
    for host in ("db1", "db2"):
        site.run("backup", labels={"host": host})
    editor(site).retire_member("default", "backup", {"host": "db1"})
    editor(site).pause("default", "backup", "1h", "22:00")
    editor(site).mark_deleted("default", "test")
    stored = BREAKS.all(site.registry.notes, site.time).values()
    released = [msgspec.json.decode(msgspec.json.encode(one), type=ReleasedBreaks) for one in stored]
    kinds = {one.name: [period.kind for period in one.periods] for one in released}
    assert kinds == {"backup": [], "test": ["retired"]}
    assert [msgspec.json.decode(msgspec.json.encode(one), type=BREAKS.form).name for one in released] == list(kinds)

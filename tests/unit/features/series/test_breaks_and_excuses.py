"""Pauses, retirements and excuses, on a real fold and index with the validator's schedules and alerts."""

import pytest

from finality.core.errors import UsageError
from finality.core.jobs.ageing.eviction import evict_old_jobs
from finality.features.schedules.expected_runs import outlook
from finality.features.series.editor import Editor
from finality.features.series.overview import Selection
from finality.features.series.retirement_and_excuse_expiry import expire_excuses
from finality.features.series.settings_lookup import Registry
from finality.index.find_series import SeriesQuery
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

NIGHTLY = {"cron": "0 2 * * *", "grace": "15m"}


def editor(site):
    return Editor(site.registry, site.jobs, "planned")


def night(site, day, *series, **fields):
    site.until(MIDNIGHT + day * DAY + 2 * HOUR)
    for name in series:
        site.run("dump", series=name, **fields)
    site.wait(HOUR)


def restart(site):
    site.use_receivers()
    site.restart_schedules()


def listed(site, status="", **selection):
    return [row.name for row in site.overview().page(SeriesQuery(status=status), Selection(**selection), 10, 0)[0]]


@pytest.mark.parametrize("selector", [{"series": "db.a"}, {"series": "db.*"}, {"job": "dump"}, {"job": "du*"}])
def test_slots_of_an_ended_pause_are_not_missed_after_validator_downtime(watched, selector):
    site = watched(db={"selector": selector, "expect": NIGHTLY})
    night(site, 0, "db.a")
    editor(site).pause("default", "db.a", "2d")
    restart(site)
    night(site, 3)
    assert site.missed() == [("db.a", 3)]
    assert site.sent() == ["VIOLATED"]


@pytest.mark.parametrize("per", ["series", "contract"])
def test_pausing_one_series_of_a_contract_leaves_the_others_monitored(watched, per):
    site = watched(db={"selector": {"series": "db.*"}, "expect": NIGHTLY | {"per": per}})
    night(site, 0, "db.b", "db.a")
    restart(site)
    editor(site).pause("default", "db.a", "30d")
    night(site, 1)
    assert site.sent() == ["VIOLATED"]
    editor(site).retire("default", "db.b")
    night(site, 2)
    editor(site).resume("default", "db.a")
    night(site, 3)
    assert site.missed() == [("db.b", 1), ("db.a", 3)]


def test_retiring_a_placeholder_series_keeps_the_contract_monitored(watched):
    site = watched(db={"selector": {"job": "du*"}, "expect": NIGHTLY})
    restart(site)
    site.run("duplicate")
    site.run("dump")
    night(site, 0)
    site.sent()
    editor(site).retire("default", site.missed()[0][0])
    site.wait(MINUTE)
    assert site.sent() == ["closed"]
    night(site, 1)
    assert site.missed()[1] == ("dump", 1)
    assert site.sent() == ["VIOLATED"]


def test_a_host_does_not_age_during_a_long_pause(watched):
    site = watched(db={"selector": {"series": "db"}, "expect": NIGHTLY | {"per": "series"}, "splitBy": ["host"]})
    site.until(MIDNIGHT + 2 * HOUR)
    site.run("dump", series="db", labels={"host": "b"})
    site.run("dump", series="db", labels={"host": "a"})
    editor(site).pause("default", "db", "12d")
    night(site, 12)
    restart(site)
    night(site, 13, "db", labels={"host": "a"})
    assert site.missed() == [("db", "b", 13)]


def test_an_interval_starts_again_after_a_pause(watched):
    site = watched(db={"expect": {"every": "1d"}})
    site.run("db")
    assert site.series("db").next_expected.startswith("2024-10-05T00:00")
    editor(site).pause("default", "db", "47h")
    assert site.series("db").next_expected == ""
    night(site, 3)
    assert site.missed() == [("db", 3)]


def test_a_pause_closes_the_alert_on_a_missed_run_but_a_failure_still_alerts(watched):
    site = watched(db={"expect": NIGHTLY, "alerts": {"groupBy": "series"}})
    night(site, 0)
    assert site.sent() == ["VIOLATED"]
    editor(site).pause("default", "db", "3d")
    site.wait(MINUTE)
    assert (site.sent(), site.series("db").status) == (["closed"], "ok")
    assert outlook(site._contracts, {}, site.time, 1, site.registry)[0].next == [MIDNIGHT + 4 * DAY + 2 * HOUR]
    site.run("db", "FAILED")
    assert (site.sent(), site.series("db").status) == (["VIOLATED"], "failing")


def test_a_retired_series_is_quiet_and_hidden_until_it_runs_again(watched):
    site = watched(db={"expect": NIGHTLY})
    running = site.start("db")
    site.run("db", "FAILED")
    assert site.sent() == ["VIOLATED"]
    editor(site).retire("default", "db")
    restart(site)
    site.end(running, "FAILED")
    night(site, 1)
    assert (site.sent(), site.missed(), listed(site), listed(site, retired=True)) == (["closed"], [], [], ["db"])
    assert site.bodies[0]["data"]["reason"].endswith("retired the series: planned")
    site.wait(2 * HOUR)
    site.run("db", "FAILED")
    assert (site.sent(), listed(site, "failing"), site.registry.retirements()) == (["VIOLATED"], ["db"], [])
    night(site, 2)
    assert site.missed() == [("db", 2)]


def test_retiring_ends_the_alert_on_the_error_budget(watched):
    site = watched(db={"objective": {"met": "99%"}})
    for _ in range(6):
        site.run("db", "FAILED")
    site.sent()
    alerts = site.case.alerting.outbox.alerts.values()
    assert {alert.cause for alert in alerts if alert.is_open} == {"VIOLATED", "BUDGET"}
    editor(site).retire("default", "db")
    site.wait(MINUTE)
    site.sent()
    assert not any(alert.is_open for alert in alerts)


def test_a_downstream_run_misses_and_its_alert_names_the_pause(watched):
    site = watched(load={}, report={"after": [{"series": "load"}]})
    editor(site).pause("default", "load", "1d")
    assert site.overview().settings("default", "load").downstream == ["report"]
    site.run("report")
    site.wait(MINUTE)
    assert site.sent() == ["VIOLATED"]
    assert "load (default) is paused and had not run" in site.bodies[0]["data"]["summary"]


def test_an_excuse_closes_the_misses_of_its_own_member_and_keeps_the_outcome(watched):
    site = watched(db={})
    first, staging, last = (site.run("db", "FAILED", instance) for instance in ("prod", "staging", "prod"))
    assert site.sent() == ["VIOLATED"]
    editor(site).excuse(last)
    site.wait(MINUTE)
    assert (site.sent(), site.series("db").status_run.key, listed(site, "failing")) == ([], staging.job, ["db"])
    editor(site).excuse(staging)
    site.wait(MINUTE)
    assert (site.sent(), listed(site, "ok")) == (["closed"], ["db"])
    series = site.series("db")
    assert series.last_run.outcome == "VIOLATED"
    assert series.last_run.excuse.reason == "planned"
    assert series.success_rate == 0
    assert [run.key for run in series.runs if not run.excused] == [first.job]
    editor(site).withdraw_excuse(last.job)
    assert listed(site, "failing") == ["db"]


def test_an_excuse_covers_neither_a_later_run_nor_a_later_attempt(watched):
    site = watched(db={})
    first, last = (site.run("db", "FAILED", attempt=1) for _ in range(2))
    site.sent()
    for run, expected in ((first, []), (last, ["closed"])):
        editor(site).excuse(run)
        site.wait(MINUTE)
        assert site.sent() == expected
    site.end({"job": last.job, "start": str(site.time), "attempt": 2}, "FAILED")
    site.wait(MINUTE)
    assert (site.sent(), site.series("db").status) == (["VIOLATED"], "failing")
    with pytest.raises(UsageError, match="nothing to excuse"):
        editor(site).excuse(site.run("db"))


@pytest.mark.parametrize(
    ("days", "is_indexed", "is_kept"), [(5_000, True, True), (429, False, True), (431, False, False)]
)
def test_an_excuse_lasts_as_long_as_a_report_can_show_its_run(watched, monkeypatch, days, is_indexed, is_kept):
    site = watched(db={})
    editor(site).excuse(run := site.run("db", "FAILED"))
    later = Registry(site.registry.notes, lambda: site.time + days * DAY)
    if not is_indexed:
        monkeypatch.setattr(site.jobs, "job", lambda key: None)
    expire_excuses(site.jobs, later, 400)
    assert (later.excuse(run.job, 1) is not None) == is_kept


def test_an_excuse_does_not_cover_a_new_run_with_the_same_key(watched):
    site = watched(db={})
    editor(site).excuse(old := site.run("db", "FAILED"))
    site.wait(MINUTE)
    site.sent()
    site.wait(32 * DAY)
    site.wait(32 * DAY)
    evict_old_jobs(site.parts[0].fold.state)
    site.sent()
    new = site.end({"job": old.job, "series": "db", "name": "db"}, "FAILED")
    assert new.kind == "outcome"
    assert (site.sent(), site.series("db").status) == (["VIOLATED"], "failing")
    assert site.series("db").last_run.excuse is None

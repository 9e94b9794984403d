"""A notice about unjudged runs lists only those that no late report has settled."""

from contextlib import closing

import pytest
from msgspec.structs import replace

from finality.features.alerts.listing import Listing, alert_row
from finality.features.alerts.rules.not_judged import notice_of, withdraw_settled
from finality.features.schedules.expected_runs import TIMETABLES, Decided, GapSlot, timetable_id
from finality.features.schedules.outage_slots import NotJudged
from finality.features.schedules.unjudged_slots import record_unjudged
from support.across_runs.dependent_runs import contract
from support.api.alert_case import AlertCase

SLOT = 1_749_999_960_000
CONTRACTS = {name: contract(name, {"expect": {"cron": "* * * * *"}, "severity": "critical"}) for name in "ab"}


@pytest.fixture
def case():
    with closing(AlertCase("webhook")) as made:
        yield made


def leave_unjudged(case, name, series, suffix="", owner=""):
    job = f"default/canonical/expected/run/{name}@15:06Z{suffix}"
    event = {"job": job, "name": series, "series": series, "labels": {}, "slot": str(SLOT * 10**6)}
    gap = (SLOT * 10**6, case.wall_ns())
    notice = notice_of(NotJudged(CONTRACTS[name], event, gap), case.alerting.registry)
    case.alerting.broken(notice._replace(profile=replace(notice.profile, owner=owner)))


def listed(case, **lacking):
    for name, runs in lacking.items():
        record_unjudged(case.kept.notes, CONTRACTS[name], {SLOT: runs}, case.wall_ns())
    withdraw_settled(case.kept.notes, case.alerting)
    case.run(5_000)
    return [(sorted(row["affected"]), row["severity"]) for row in rows(case)]


def rows(case):
    listing = Listing()
    listing.take(case.kept.notes, case.wall_ns())
    return [alert_row(alert) for alert in listing.alerts(case.now)]


def test_the_notice_shrinks_and_ends_also_after_a_restart(case):
    for name in CONTRACTS:
        leave_unjudged(case, name, name)
    assert listed(case, a=1, b=1) == [(["a", "b"], "warning")]
    case.restart()
    assert listed(case, a=0) == [(["b"], "warning")]
    assert listed(case, b=0) == []
    assert [word for word, _ in case.servers["webhook"].notifications] == ["opened", "resolved"]


def test_the_listed_contract_belongs_to_the_run_that_the_notice_shows(case):
    for name in CONTRACTS:
        leave_unjudged(case, name, f"series-{name}")
    listed(case, a=1, b=1)
    listed(case, a=0)
    (row,) = rows(case)
    assert row["contract"] == "b"
    assert row["root"]["series"] == "series-b"


def test_a_notice_says_when_the_outage_ended_and_which_run_to_check(case):
    leave_unjudged(case, "a", "nightly")
    listed(case, a=1)
    (row,) = rows(case)
    assert row["title"].endswith("could not receive reports from 2025-06-15 15:06 UTC to 2025-06-15 15:06:40 UTC")
    assert row["error"].startswith("Check the run of nightly that was scheduled for 2025-06-15 15:06 UTC, because")


@pytest.mark.parametrize(("lacking", "lead"), [(0, "Settled by late reports: "), (1, "This notice has expired: ")])
def test_the_ending_of_a_notice_differs_from_its_opening(case, lacking, lead):
    leave_unjudged(case, "a", "a")
    listed(case, a=1)
    listed(case, a=lacking)
    case.run(3_700_000)
    opening, ending = (body["data"]["summary"] for body in case.servers["webhook"].bodies)
    assert ending == lead + opening


def test_a_slot_that_is_settled_before_the_notice_leaves_is_not_sent(case):
    leave_unjudged(case, "a", "a")
    assert listed(case, a=0) == []
    assert case.servers["webhook"].requests == 0


def test_each_series_of_a_slot_leaves_the_notice_separately(case):
    for series in ("eu", "us"):
        leave_unjudged(case, "a", series, f"~{series}")
    assert listed(case, a=2) == [(["eu", "us"], "warning")]
    note = Decided("default", "a", SLOT, gap_slots=(GapSlot(SLOT, "us"),))
    TIMETABLES.put(case.kept.notes, timetable_id("default", "a"), note, case.wall_ns())
    assert listed(case, a=1) == [(["us"], "warning")]


@pytest.mark.parametrize(("second", "shown"), [("data", "data"), ("ops", None)])
def test_a_notice_has_an_owner_only_if_all_its_runs_have_that_one(case, second, shown):
    for name, owner in (("a", "data"), ("b", second)):
        leave_unjudged(case, name, name, owner=owner)
    case.run(5_000)
    (body,) = case.servers["webhook"].bodies
    assert body["data"].get("owner") == shown


@pytest.mark.parametrize(
    ("pattern", "series", "known", "affected"),
    [("etl.*", "etl.", "", "etl.*"), ("*", "x", "", "*"), ("etl*", "etl", "etl", "etl"), ("etl", "etl", "", "etl")],
)
def test_a_schedule_that_knows_no_series_yet_is_listed_by_its_pattern(case, pattern, series, known, affected):
    scheduled = contract(
        "a", {"selector": {"series": pattern}, "severity": "critical", "expect": {"cron": "* * * * *"}}
    )
    event = {"job": "default/canonical/expected/run/a@15:06Z", "name": "", "labels": {}, "slot": str(SLOT * 10**6)}
    slot = NotJudged(scheduled, event | {"series": series}, (SLOT * 10**6, case.wall_ns()), known)
    case.alerting.broken(notice_of(slot, case.alerting.registry))
    assert listed(case) == [([affected], "warning")]

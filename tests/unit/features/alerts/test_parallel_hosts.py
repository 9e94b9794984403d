"""Without `splitBy`, hosts that run a job in the same slots do not recover each other's failures."""

import pytest

from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

HOURLY = {"expect": {"cron": "0 * * * *", "grace": "10m"}, "alerts": {"groupBy": "series"}}


def slot(site, number, *runs, period=HOUR, **labels):
    """Run the job in a slot on each host in turn. A host with `!` fails. Return what was sent."""
    site.until(MIDNIGHT + round(number * 100) * period // 100)
    for host in runs:
        site.run("load", "FAILED" if "!" in host else "SUCCEEDED", labels={"host": host.strip("!"), **labels})
    return site.sent()


def test_a_host_that_keeps_failing_is_not_recovered_by_the_others(watched):
    site = watched(load=HOURLY)
    assert slot(site, 1, "db1", "db2", "db3") == []
    assert slot(site, 2, "db1", "db2!", "db3") == ["VIOLATED"]
    for number in range(3, 12):
        assert (slot(site, number, "db2!", "db1", "db3"), site.series("load").status) == ([], "failing")
    assert site.series("load").status_run.labels["host"] == "db2"
    assert (slot(site, 12, "db2"), site.series("load").status) == (["recovered"], "ok")


@pytest.mark.parametrize(
    ("spec", "earlier", "labels"),
    [
        ({}, ("db1",), {}),
        ({}, ("db1", "db2"), {"trigger": "manual"}),
        ({"splitBy": []}, ("db1", "db2"), {}),
    ],
)
def test_any_host_recovers_without_two_shared_slots_or_with_the_rule_turned_off(watched, spec, earlier, labels):
    site = watched(load=HOURLY | spec)
    slot(site, 1, "db1")
    slot(site, 1.1, *earlier, **labels)
    assert slot(site, 2, "db2!") == ["VIOLATED"]
    assert (slot(site, 2.05, "db1"), site.series("load").status) == (["recovered"], "ok")


@pytest.mark.parametrize("fold", [4])
def test_the_rule_waits_for_fold_version_5(watched):
    site = watched(load=HOURLY)
    slot(site, 1, "db1", "db2")
    assert slot(site, 2, "db2!") == ["VIOLATED"]
    assert slot(site, 2.05, "db1") == ["recovered"]


def test_hosts_that_take_turns_recover_each_other(watched):
    site = watched(load={**HOURLY, "expect": {"cron": "* * * * *", "grace": "5m"}})
    for number in range(1, 7):
        slot(site, number, "ab"[number % 2], period=MINUTE)
    assert slot(site, 7, "b!", period=MINUTE) == ["VIOLATED"]
    assert slot(site, 8, "a", period=MINUTE) == ["recovered"]


def test_a_new_host_recovers_the_one_that_it_replaces(watched):
    site = watched(load=HOURLY)
    slot(site, 1, "db1", "db2")
    assert slot(site, 2, "db1", "db2!") == ["VIOLATED"]
    assert slot(site, 3, "db1") == []
    assert slot(site, 4, "db1", "db4") == ["recovered"]


def test_missed_slots_and_thresholds_still_count_all_hosts(watched):
    site = watched(load=HOURLY | {"alerts": {"failureThreshold": 2}})
    for number in (1, 2):
        slot(site, number, "db1", "db2")
    assert slot(site, 3, "db1!", "db2!") == ["VIOLATED"]
    assert slot(site, 4, "db1", "db2") == ["recovered"]
    slot(site, 5, "db1")
    slot(site, 6.5)
    assert site.series("load").status == "late"
    slot(site, 7, "db2")
    assert site.series("load").status == "ok"
    assert len(site.missed()) == 1


def test_the_failure_of_a_host_that_has_left_ages_out(watched):
    site = watched(load={**HOURLY, "expect": {"cron": "0 0 * * *", "grace": "10m"}})
    slot(site, 1, "db1", "db2", period=DAY)
    assert slot(site, 2, "db1", "db2!", period=DAY) == ["VIOLATED"]
    assert [slot(site, day, "db1", period=DAY) for day in range(3, 10)] == [*[[]] * 6, ["aged"]]
    assert site.series("load").status == "ok"


def test_a_late_report_of_the_shared_slot_withdraws_the_recovery(watched):
    site = watched(load=HOURLY)
    slot(site, 1, "db2")
    assert slot(site, 2, "db2!") == ["VIOLATED"]
    assert slot(site, 2.05, "db1") == ["recovered"]
    start = MIDNIGHT + HOUR + SECOND
    times = {"start": str(start), "end": str(start + MINUTE), "precision": "ns"}
    job = "default/canonical/prod/run/late"
    site.event({"job": job, "name": "load", "phase": "SUCCEEDED", "labels": {"host": "db1"}, **times})
    site.wait(MINUTE)
    assert (site.sent(), site.series("load").status) == (["VIOLATED"], "failing")


def test_a_host_recovers_after_hundreds_of_successes_of_another(watched):
    site = watched(load=HOURLY)
    slot(site, 1, "db1", "db2")
    assert slot(site, 2, "db1", "db2!") == ["VIOLATED"]
    assert slot(site, 3, *["db1"] * 110) == []
    assert slot(site, 4, "db2") == ["recovered"]

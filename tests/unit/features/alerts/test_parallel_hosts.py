"""Hosts that run a job in the same slots fail, recover and are excused separately, even without `splitBy`."""

import pytest

from finality.api.operations.monitors import _split_to_offer
from finality.features.series.editor import Editor
from finality.index.find_runs import RunQuery
from finality.index.parallel_hosts import stopped_hosts
from finality.index.redacting_reader import RedactingReader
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


@pytest.mark.parametrize(("fold", "sent"), [(7, []), (6, ["recovered"])])
@pytest.mark.parametrize(
    ("spec", "labels", "second_round"),
    [
        ({"expect": {"every": "1h", "grace": "10m"}}, {}, 1.5),
        ({"expect": {"successEvery": "1h", "grace": "10m"}}, {}, 1.5),
        ({}, {"finality.ping": "true"}, 0.6),
        ({}, {"finality.ping": "true"}, 30 * 24),
    ],
)
def test_hosts_are_separate_without_fixed_slots_from_version_7(watched, fold, sent, spec, labels, second_round):
    site = watched(load=spec)
    slot(site, 0.5, "db1", "db2", **labels)
    assert slot(site, second_round, "db1!", **labels) == ["VIOLATED"]
    assert slot(site, second_round + 0.05, "db2", **labels) == sent


def test_pings_from_a_host_that_stands_in_once_are_a_recovery(watched):
    site = watched(load={})
    assert slot(site, 1, "db1", "db1", "db1!", **{"finality.ping": "true"}) == ["VIOLATED"]
    assert slot(site, 2, "db2", **{"finality.ping": "true"}) == ["recovered"]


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


@pytest.mark.parametrize("failing_slot", [("db1", "db2!"), ("db2!", "db1")])
@pytest.mark.parametrize(("host", "endings"), [("db1", [*[[]] * 6, ["aged"]]), ("db2", [["recovered"], *[[]] * 6])])
def test_hosts_stay_separate_after_the_index_has_dropped_the_failure(watched, failing_slot, host, endings):
    site = watched(load={**HOURLY, "expect": {"cron": "0 0 * * *", "grace": "10m"}})
    slot(site, 1, "db1", "db2", period=DAY)
    assert slot(site, 2, *failing_slot, period=DAY) == ["VIOLATED"]
    site.prune(last_run_on(site, "db2").job)
    site.use_receivers()  # The validator restarts, and compares its records with the index.
    assert [slot(site, day, host, period=DAY) for day in range(3, 10)] == endings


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


def hosts_named(site):
    return [job["host"] for body in site.bodies for job in body["data"]["jobs"][:1]]


def announced(site, number, *runs):
    """Run a slot, and return the first host of each message about it, including the updates."""
    slot(site, number, *runs)
    named = hosts_named(site)
    site.case.run(30_000, 1_000)
    site.sent()
    return named + hosts_named(site)


def last_run_on(site, host):
    return site.jobs.runs(RunQuery("default", 1, "load", labels=(f"host={host}",), newest_first=True))[0].run


def excuse(site, host):
    Editor(site.registry, site.jobs, "rebooted").excuse(last_run_on(site, host))
    site.wait(MINUTE)
    return site.sent()


@pytest.mark.parametrize("spec", [{}, {"splitBy": ["host"]}])
def test_each_failing_host_is_announced_once(watched, spec):
    site = watched(load=HOURLY | spec)
    slot(site, 1, "db1", "db2")
    assert announced(site, 2, "db1!", "db2") == ["db1"]  # The hosts are not known to be separate yet.
    assert announced(site, 3, "db1!", "db2!") == ["db2"]
    assert announced(site, 4, "db1!", "db2!") == []
    for number in range(5, 13):  # The hosts share no recent slot any more.
        assert announced(site, number, "db2!") == []


def test_a_host_whose_first_failure_was_merged_is_announced_once_it_is_separate(watched):
    site = watched(load=HOURLY)
    assert announced(site, 1, "db1!") == ["db1"]
    assert announced(site, 1.1, "db2!") == []
    assert announced(site, 2, "db1!", "db2!") == ["db2"]
    assert announced(site, 3, "db1!", "db2!") == []


def test_failing_pods_are_one_problem(watched):
    site = watched(load=HOURLY)
    assert announced(site, 1, "pod-0!") == ["pod-0"]
    for number in range(2, 6):
        assert announced(site, number, f"pod-{number}a!", f"pod-{number}b!") == []
    assert excuse(site, "pod-5b") == ["closed"]


@pytest.mark.parametrize("slots_without_db1", [0, 8])
def test_an_excuse_leaves_the_failure_of_a_separate_host(watched, slots_without_db1):
    site = watched(load=HOURLY)
    slot(site, 1, "db1", "db2")
    slot(site, 2, "db1!", "db2!")
    for number in range(slots_without_db1):
        slot(site, 3 + number, "db2!")
    assert "closed" not in excuse(site, "db2")
    assert site.series("load").status == "failing"
    assert site.series("load").status_run.labels["host"] == "db1"
    assert excuse(site, "db1") == ["closed"]
    assert site.series("load").status == "ok"


def test_an_excuse_of_a_redacted_run_still_knows_its_host(watched):
    site = watched(load=HOURLY)
    slot(site, 1, "db1", "db2")
    slot(site, 2, "db1!", "db2!")
    hidden = frozenset(last_run_on(site, host).job for host in ("db1", "db2"))
    redacting = RedactingReader(site.jobs, lambda: hidden)
    Editor(site.registry, redacting, "rebooted").excuse(redacting.job(last_run_on(site, "db2").job).run)
    assert site.series("load").status == "failing"


def stopped(site):
    contract = site.overview().contract_of("default", "load")
    return [row.run.labels["host"] for row in site.jobs.ask(stopped_hosts, "load", contract)]


@pytest.mark.parametrize("spec", [{}, {"splitBy": ["host"]}])
def test_a_stopped_host_is_listed_without_failing_its_series(watched, spec):
    site = watched(load=HOURLY | spec)
    slot(site, 1, "db1", "db3", "pod-1")
    slot(site, 2, "db1", "db3", "pod-2")
    slot(site, 3, "db1")
    assert stopped(site) == []  # It may still start in this slot.
    for number in range(4, 12):
        assert slot(site, number, "db1") == []
        assert stopped(site) == ["db3"]
    assert site.series("load").status == "ok"
    slot(site, 12, "db3", "db1")
    assert stopped(site) == []


@pytest.mark.parametrize(("decision", "hosts"), [({}, ["db1", "db3"]), ({"per": "contract"}, None)])
def test_the_offer_to_expect_an_aged_host_stays_until_someone_decides(watched, decision, hosts):
    site = watched(load={"expect": {"cron": "0 0 * * *", "grace": "10m"} | decision})
    for day in range(1, 6):
        slot(site, day, "db1", "db3", period=DAY)
    for day in range(6, 46):
        slot(site, day, "db1", period=DAY)
    assert stopped(site) == []
    recent = [row.run for row in site.jobs.runs(RunQuery("default", 30, "load", newest_first=True))]
    split = _split_to_offer(site.jobs, "load", site.overview().contract_of("default", "load"), recent)
    assert (split and split.values) == hosts


@pytest.mark.parametrize("is_stored", [False, True])
@pytest.mark.parametrize("times", [{"cron": "0 * * * *"}, {"every": "1h"}, {"successEvery": "1h"}])
def test_one_run_by_hand_does_not_make_its_host_expected(watched, times, is_stored):
    site = watched(load={"splitBy": ["host"], "expect": times | {"grace": "10m", "per": "series"}})
    slot(site, 1, "db1", "db2")
    slot(site, 2, "db1", "db2")
    slot(site, 2.5, "laptop")
    if is_stored:
        site.restart_schedules(rereads=True)
    for number in (3, 4):
        slot(site, number, "db1", "db2")
    slot(site, 5, "db1")
    slot(site, 5.5)
    assert site.missed() == [("load", "db2", 0)]

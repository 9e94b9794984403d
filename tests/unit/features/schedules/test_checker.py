"""The validator reports a run as missed only if it has seen all the input in which that run could have been."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from finality.calendar.compiled import Schedule
from finality.core.contracts.contract import Contract
from finality.core.records import EVENT, KIND, SEED, TICK, Record
from finality.features.collectors.collector_lag import CollectorLag
from finality.features.schedules import checker, contract_schedule
from finality.features.schedules.expected_runs import decided_in, outlook
from finality.features.schedules.timetable import StartedRun, Timetable
from finality.options import CollectorOptions
from finality.settings import Context
from finality.site.collector_positions import Position, save_position
from support.contract_documents import contract
from support.schedule_site import HOUR, MINUTE, START, Site

YEAR_2099 = 4_070_908_800 * 10**9


def expecting(cron: str = "0 * * * *", name: str = "hourly", **more: str) -> Contract:
    return contract({"selector": {"job": name}, "expect": {"cron": cron, "grace": "10m"}, **more}, name)


@pytest.mark.parametrize("restarts", [True, False], ids=["stopped", "overtaken"])
def test_slots_whose_input_is_gone_are_listed_and_not_missed(site: Site, restarts: bool) -> None:
    running = site.validator(expecting())
    site.pass_time(120, runs=True)
    site.head = len(site.records)
    site.pass_time(60)
    site.pass_time(60, runs=True)
    if restarts:
        running = site.validator(expecting())
    running.step()
    running.step()
    assert site.missed() == [3]
    assert running.unjudged == 2
    (row,) = outlook([expecting()], decided_in(site.notes.notes, site.now), site.now)
    assert row.document()["unjudged"] == [{"first": "2024-10-04T01:00Z", "last": "2024-10-04T02:00Z", "slots": 2}]


def test_a_validator_finds_real_misses_in_retained_input_after_downtime(site: Site) -> None:
    site.validator(expecting())
    site.pass_time(60)
    site.pass_time(60, runs=True)
    assert site.validator(expecting()).unjudged == 0
    assert site.missed() == [1]


def test_a_validator_that_is_behind_expects_nothing_from_before_a_contract(site: Site) -> None:
    site.pass_time(5)
    running = site.validator(expecting())
    site.pass_time(180, runs=True)
    running.watch([expecting(), expecting(name="new")])
    running.step()
    assert site.missed() == []


def test_changing_a_contract_keeps_the_run_that_was_already_read(site: Site) -> None:
    running = site.validator(expecting())
    site.pass_time(35, runs=True)
    running.step()
    running.watch([expecting(deadline="2h")])
    site.pass_time(30)
    running.step()
    assert site.missed() == []


def test_a_reapplied_contract_expects_no_runs_from_while_it_was_removed(site: Site) -> None:
    running = site.validator(expecting())
    running.watch([])
    site.pass_time(300)
    running.watch([expecting()])
    site.pass_time(60)
    running.step()
    assert site.missed() == [6]


def test_a_run_with_a_far_date_counts_for_the_time_of_its_arrival(site: Site) -> None:
    running = site.validator(expecting(deadline="2h"))
    site.pass_time(30)
    site.run(at=YEAR_2099)
    site.pass_time(30)
    running.step()
    assert [row["slot"] for row in site.sent] == [str(START + HOUR)]
    assert site.missed() == []


def test_an_extreme_date_does_not_make_a_timetable_enumerate_every_slot(monkeypatch: pytest.MonkeyPatch) -> None:
    slots = Schedule.slots

    def few_slots(*arguments: Any) -> Iterator[int]:
        for number, slot in enumerate(slots(*arguments)):
            assert number < 2_000
            yield slot

    monkeypatch.setattr(Schedule, "slots", few_slots)
    table = Timetable(expecting("*/5 * * * *"), START)
    assert table.began(StartedRun("far", YEAR_2099)) == YEAR_2099
    assert table.began(StartedRun("named", YEAR_2099, YEAR_2099)) == YEAR_2099
    assert table.began(StartedRun("ancient", 1)) is None
    missed = table.decide(YEAR_2099) + table.decide(YEAR_2099)
    assert missed == list(range(START + 5 * MINUTE, START + 2_001 * 5 * MINUTE, 5 * MINUTE))


def collector_lag(site: Site, **options: str) -> CollectorLag:
    return CollectorLag(Context({}, collectors={"hpc": CollectorOptions("slurm", **options)}), site.notes.notes)


def test_no_run_is_missed_until_its_collector_has_read_past_it_and_the_records_were_ingested(site: Site) -> None:
    lag = collector_lag(site)
    some = site
    running = checker.ScheduleChecker(some, site.notes, some, lag.known_until)
    running.watch([expecting()])

    def missed_after(minutes: int, collected_in_epoch: int = 0) -> list[int]:
        if collected_in_epoch:
            position = Position(site.now // 10**6, site.now // 10**6, collected_in_epoch)
            save_position(site.notes.notes, "hpc", position, site.now)
        site.pass_time(minutes)
        lag.follow(2, site.now)
        running.step()
        return site.missed()

    assert missed_after(5) == []
    assert missed_after(180) == [], "the collector has never run"
    assert [figure.value for figure in lag.metrics()] == [1]
    assert missed_after(5, collected_in_epoch=1) == [], "the failover may have lost those records"
    assert missed_after(0, collected_in_epoch=2) == [], "its records may still be in the source topic"
    site.run(at=START + HOUR)
    site.run(at=START + 3 * HOUR)
    assert missed_after(5) == [2]
    assert [figure.value for figure in lag.metrics()] == [0]


def test_a_cluster_that_cannot_be_read_does_not_delay_the_misses_of_another(site: Site) -> None:
    lag = collector_lag(site, watch=("gone", "birch"))
    expect = {"cron": "0 * * * *", "grace": "10m"}
    running = checker.ScheduleChecker(site, site.notes, site, lag.known_until, held_by=lag.held_by)
    running.watch([contract({"selector": {"instance": name}, "expect": expect}, name) for name in ("gone", "birch")])
    for minutes in (5, 60, 5):
        site.pass_time(minutes)
        start = START // 10**6
        now = site.now // 10**6
        save_position(site.notes.notes, "hpc", Position(start, start, 1, (), (), {"birch": now}, now), site.now)
        lag.follow(1, site.now)
        running.step()
    assert site.missed() == [1]
    assert {row["job"].split("/")[2] for row in site.sent} == {"birch"}


@pytest.mark.parametrize(
    ("tenant", "source", "is_held"), [("", "slurm", True), ("", "dbt", False), ("acme", "slurm", False)]
)
def test_a_collector_holds_back_only_its_own_tenant_and_source(site: Site, tenant: str, source: str, is_held) -> None:
    selected = contract({"selector": {"source": source}}, "any")
    assert collector_lag(site, tenant=tenant).known_until(selected, START) == (0 if is_held else START)


def test_a_run_that_ended_during_an_outage_of_its_collector_is_no_history(site: Site) -> None:
    lag = collector_lag(site)
    hour = HOUR // 10**6
    job = "default/slurm/c/job/1"
    save_position(site.notes.notes, "hpc", Position(20 * hour, 20 * hour, 1, (), ((5 * hour, 9 * hour),)), 30 * HOUR)
    lag.follow(1, 30 * HOUR)
    assert [lag.delayed_until(job, ended * hour) // hour for ended in (1, 6, 12, 21)] == [1, 9, 12, 30]
    assert lag.delayed_until("default/dbt/c/run/1", 6 * hour) == 6 * hour


@pytest.mark.parametrize("function", ["evidence_for", "missed_run"])
def test_an_error_in_one_schedule_neither_loses_nor_invents_a_miss(site, function, monkeypatch, failures):
    original = getattr(contract_schedule, function)
    contracts = [expecting(), expecting(name="other")]

    def faulty(timetable, *arguments):
        return 1 / 0 if timetable.contract.name == "hourly" else original(timetable, *arguments)

    running = site.validator(*contracts)
    with monkeypatch.context() as patch:
        patch.setattr(contract_schedule, function, faulty)
        site.pass_time(60, runs=True)
        site.pass_time(60)
        running.step()
        assert site.missed() == [1, 2]
        assert {row["name"] for row in site.sent} == {"other"}
        assert list(failures()) == ["the schedule of contract default/hourly"]
        running.watch(contracts)
    site.sent.clear()
    site.pass_time(20)
    running.watch(contracts)
    running.step()
    assert (site.missed(), {row["name"] for row in site.sent}, failures()) == ([2], {"hourly"}, {})


def jump(site, minutes, behind=(), is_gap=False):
    since, site.now = site.now, site.now + minutes * MINUTE
    site.append(TICK, {"at": str(site.now), "behind": behind, "gaps": [[str(since), str(site.now)]] * is_gap})


def test_slots_in_a_gap_are_not_judged_until_a_late_report_fills_them(site):
    running = site.validator(hourly := expecting(deadline="30m"))
    jump(site, 95, is_gap=True)
    site.pass_time(70)
    running.step()
    assert site.missed() == [3]
    assert [int(row.event["slot"]) - START for row in site.notices] == [HOUR, 2 * HOUR]
    site.run(at=START + HOUR + MINUTE)
    site.validator(hourly)
    assert site.sent[-1]["slot"] == str(START + HOUR)
    second = (START + 2 * HOUR) // 10**6
    assert decided_in(site.notes.notes, site.now)["default/hourly"].unjudged == ((second, second, 1),)


@pytest.mark.parametrize("is_gap", [True, False])
def test_slots_before_the_first_input_get_a_notice_if_they_fell_into_an_outage(site, is_gap):
    site.validator(expecting())
    site.head = len(site.records)
    jump(site, 110, is_gap=is_gap)
    restored = site.validator(expecting())
    restored.step()
    assert site.missed() == []
    assert restored.unjudged == 2
    assert [int(row.event["slot"]) - START for row in site.notices] == [2 * HOUR] * is_gap


def test_a_seeded_site_knows_that_it_lacks_the_earlier_input(site):
    site.validator(expecting())
    site.pass_time(120, runs=True)
    site.head = len(site.records)
    site.records.append(Record(0, site.head, None, None, ((KIND, SEED),), -1))
    site.pass_time(10)
    seeded = site.validator(expecting())
    seeded.step()
    assert site.missed() == []
    assert seeded.unjudged == 2


def test_a_run_that_fills_a_gap_slot_late_gets_that_slot_when_it_is_cancelled(site):
    running = site.validator(expecting())
    jump(site, 45, is_gap=True)
    running.step()
    job = {"job": "default/s/i/run/late", "name": "hourly", "start": str(START + HOUR)}
    site.append(EVENT, job | {"phase": "RUNNING"})
    site.append(EVENT, job | {"phase": "CANCELLED"})
    running.step()
    assert site.sent == [{"job": job["job"], "slot": str(START + HOUR)}]


def test_a_gap_early_in_a_long_interval_is_remembered_after_a_restart(site):
    running = site.validator(daily := contract({"selector": {"job": "x"}, "expect": {"successEvery": "12h"}}, "daily"))
    jump(site, 5, is_gap=True)
    site.pass_time(600)
    running.step()
    site.pass_time(900)
    site.validator(daily)
    assert len(site.notices) == 1
    assert site.missed() == [24]


@pytest.mark.parametrize(("scope", "missed"), [("default/s", []), ("*", []), ("default/other", [1]), ("beta/", [1])])
def test_a_slot_waits_only_for_the_sources_that_can_fill_it(site, scope, missed):
    running = site.validator(expecting(selector={"job": "hourly", "source": "s"}))
    jump(site, 60, [scope])
    running.step()
    assert site.missed() == missed
    jump(site, 1)
    running.step()
    assert site.missed() == [1]


@pytest.mark.parametrize("next_runs", [False, True])
def test_an_ending_gives_the_next_slot_back_when_its_start_arrives(site, next_runs):
    running = site.validator(expecting(expect={"cron": "0 * * * *", "reports": "start"}))
    job = {"job": "default/s/i/run/slow", "name": "hourly"}
    site.pass_time(85)
    site.append(EVENT, job | {"phase": "SUCCEEDED", "end": str(site.now)})
    running.step()
    site.pass_time(5, runs=next_runs)
    site.append(EVENT, job | {"phase": "RUNNING", "start": str(START + HOUR)})
    site.pass_time(15)
    running.step()
    assert site.missed() == ([1] if next_runs else [1, 2])


def test_an_ending_gets_the_slot_that_it_missed_before_a_restart(site):
    running = site.validator(hourly := expecting(expect={"cron": "0 * * * *", "reports": "end"}, deadline="10m"))
    site.pass_time(50)
    running.step()
    site.append(EVENT, {"job": "default/s/i/run/late", "name": "hourly", "phase": "SUCCEEDED", "end": str(site.now)})
    site.validator(hourly)
    assert site.sent[1:] == [{"job": "default/s/i/run/late", "slot": str(START + HOUR)}]

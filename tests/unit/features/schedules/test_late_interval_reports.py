"""An interval counts from the start of the last run, even if that run was reported after its slot was missed."""

import pytest

from support.across_runs.dependent_runs import MINUTE, SECOND, run
from support.across_runs.run_counts import counted
from support.across_runs.watched_site import MIDNIGHT


@pytest.mark.parametrize("per", ["contract", "series"])
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("started", "next_slot"), [(55, 115), (65, 125), (30, 90), (1, 121)])
def test_the_next_slot_follows_the_late_run(watched, per, restarts, started, next_slot):
    site = watched(db={"expect": {"every": "1h", "grace": "10m", "per": per}})
    site.wait(MINUTE)
    site.run("db")
    site.until(MIDNIGHT + 80 * MINUTE)
    start = MIDNIGHT + started * MINUTE
    site.send_events(run("db", "late", start, start + MINUTE))
    site.wait(MINUTE)
    if restarts:
        site.restart_schedules()
    site.until(MIDNIGHT + (next_slot + 11) * MINUTE)
    slots = [int(entry["slot"]) for entry in site.said.values() if entry.get("reason") == "NEVER_BEGAN"]
    assert [(slot - MIDNIGHT) // MINUTE for slot in slots] == [61, next_slot]


def test_two_slots_never_share_a_minute(watched):
    site = watched(db={"expect": {"every": "1m", "grace": "20s"}})
    site.until(MIDNIGHT + 90 * SECOND)
    site.send_events(run("db", "late", MIDNIGHT + 50 * SECOND, MIDNIGHT + 55 * SECOND))
    site.until(MIDNIGHT + 150 * SECOND)
    assert len(site.missed()) == 2


@pytest.mark.parametrize("kind", ["every", "successEvery"])
@pytest.mark.parametrize(
    ("started", "categories"),
    [
        (30, ["met", "repaired"]),
        (65, ["met", "repaired"]),
        (0, ["met", "met", "missed"]),
        (75, ["met", "met", "missed"]),
    ],
)
def test_a_report_counts_no_miss_for_an_interval_that_had_a_run(watched, kind, started, categories):
    terms = {"expect": {kind: "1h", "grace": "10m"}}
    site = watched(db=terms)
    site.wait(MINUTE)
    site.run("db")
    site.until(MIDNIGHT + 80 * MINUTE)
    start = MIDNIGHT + started * MINUTE
    site.send_events(run("db", "late", start, start + SECOND))
    site.wait(2 * MINUTE)
    assert counted(site) == categories

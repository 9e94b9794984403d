"""Once all reports of a run have arrived, neither their order nor a restart changes which slots are missed."""

from itertools import permutations

import pytest

from finality.features.schedules.expected_runs import TIMETABLES
from finality.features.series.records import BREAKS, Break, Breaks
from support.across_runs.dependent_runs import MINUTE, SECOND, contract
from support.across_runs.watched_site import HOUR, MIDNIGHT

SLOT = MIDNIGHT + 25 * MINUTE


def report(phase, job="one", **fields):
    """Times are in seconds after the slot."""
    times = {name: str(SLOT + fields[name] * SECOND) for name in ("start", "end") if name in fields}
    at = times.get("end") or times["start"]
    return {"job": f"default/canonical/prod/run/{job}", "name": "db", "phase": phase, "at": at, **fields, **times}


ENDING = report("SUCCEEDED", end=10)
PUNCTUAL = report("RUNNING", start=2)
QUEUED = {"job": ENDING["job"], "name": "db", "phase": "PENDING", "at": str(SLOT - 5 * MINUTE)}
EARLY = report("RUNNING", start=-40)
MANUAL = report("RUNNING", start=2, labels={"trigger": "manual"})


def site_at_slot(watched, **expect):
    site = watched(db={"expect": {"cron": "25 * * * *", "grace": "15s", **expect}, "deadline": "20m"})
    site.send_events([report("SUCCEEDED", "before", start=-1_400, end=-1_390)])
    site.wait(MINUTE)
    site.until(SLOT + 10 * SECOND)
    return site


def deliver(site, first, later, restart=""):
    """Send `later` after the slot was decided, and return the missed slots."""
    site.send_events(first)
    site.schedules.step()
    site.wait(MINUTE)
    if restart == "checkpoint":
        (schedule,) = site.schedules._schedules.values()
        TIMETABLES.put(site.case.kept.notes, "default/db", schedule.note(None), site.time)
    site.send_events(later)
    if restart == "checkpoint":
        site.validate(3)
    else:
        site.wait(MINUTE)
    if restart:
        site.restart_schedules(rereads=True)
    site.wait(MINUTE)
    return [
        int(site.jobs.job(job).run.slot)
        for job, row in site.latest_entries.items()
        if row.get("reason") == "NEVER_BEGAN"
    ]


@pytest.mark.parametrize("restart", ["", "afterwards"])
@pytest.mark.parametrize("reports", list(permutations([PUNCTUAL, ENDING, report("SUCCEEDED", start=-200, end=10)])))
def test_an_ending_with_an_earlier_start_leaves_the_run_its_certified_start(watched, reports, restart):
    site = site_at_slot(watched)
    count = max(2, reports.index(PUNCTUAL) + 1)

    assert deliver(site, reports[:count], reports[count:], restart) == []
    assert site.jobs.job(ENDING["job"]).run.start == PUNCTUAL["start"]


@pytest.mark.parametrize("per", [{}, {"per": "series"}])
@pytest.mark.parametrize("restart", ["", "afterwards", "checkpoint"])
@pytest.mark.parametrize("reports", [*permutations([EARLY, ENDING]), *permutations([MANUAL, ENDING])])
def test_a_report_that_takes_the_run_out_of_its_slot_makes_it_missed(watched, reports, restart, per):
    site = site_at_slot(watched, **per)

    assert deliver(site, reports[:1], reports[1:], restart) == [SLOT]
    assert site.sent()[0] == "VIOLATED"


@pytest.mark.parametrize("per", [{}, {"per": "series"}])
@pytest.mark.parametrize("restart", ["", "afterwards", "checkpoint"])
@pytest.mark.parametrize(
    ("first", "later"),
    [
        ([ENDING], [PUNCTUAL, ENDING]),
        ([QUEUED, PUNCTUAL], [report("RUNNING", start=60), report("SUCCEEDED", start=60, end=65)]),
        ([ENDING], [report("RUNNING", start=60)]),
        ([PUNCTUAL], [report("RUNNING", start=60), report("SUCCEEDED", start=2, end=65)]),
        ([PUNCTUAL, ENDING], [report("RUNNING", start=60, labels={"trigger": "manual"})]),
        ([ENDING, report("SUCCEEDED", "other", end=9)], [EARLY]),
        ([ENDING], [EARLY, report("RUNNING", "other", start=3)]),
    ],
)
def test_a_retry_a_repeat_or_another_run_keeps_the_slot_filled(watched, first, later, restart, per):
    assert deliver(site_at_slot(watched, **per), first, later, restart) == []


def test_an_emptied_slot_in_an_ingest_gap_is_not_missed(watched):
    site = site_at_slot(watched)
    site.schedules._runs.ticks.add_gaps([(SLOT - HOUR, SLOT + SECOND)])

    assert deliver(site, [ENDING], [EARLY]) == []
    assert site.schedules.unjudged == 1


def test_an_emptied_slot_in_a_pause_is_not_missed(watched):
    site = site_at_slot(watched)
    pause = Break("paused", MIDNIGHT // 10**6, (SLOT + 30 * SECOND) // 10**6, "ann", "")
    BREAKS.put(site.case.kept.notes, "default/db", Breaks("default", "db", (pause,)), site.time)

    assert deliver(site, [ENDING], [EARLY]) == []


@pytest.mark.parametrize("grace", ["15s", "1s"])
def test_an_edit_that_reads_the_reports_again_empties_no_slot(watched, grace):
    site = site_at_slot(watched)
    site.restart_schedules(rereads=True)
    site.send_events([ENDING])
    site.until(SLOT + 30 * SECOND)
    site.send_events([PUNCTUAL])

    site.schedules.watch([contract("db", {"expect": {"cron": "25 * * * *", "grace": grace}, "deadline": "30m"})])

    assert deliver(site, [], [PUNCTUAL]) == []

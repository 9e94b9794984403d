"""Jobs that were requeued: the last submission counts, in any order of the rows, with a zone and without."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from finality.sources.base import Reading, SourceSettings
from finality.sources.slurm.accounting import Slurm
from finality.sources.slurm.rows import COLUMNS_HEADER
from support.records.reduce_events import State, reduce_events
from support.records.sourced import delivery_orders, events_of, map_record, map_records

TITLES = ((COLUMNS_HEADER, b"JobID|Cluster|State|Submit|Start|End"),)
ZONES = ["", "UTC", "Europe/Berlin"]


def account(state: str, submit: str, start: str = "Unknown", end: str = "Unknown") -> Reading:
    """A row of job 5; times as `HH:MM` of one day."""
    times = (time if ":" not in time else f"2026-06-01T{time}:00" for time in (submit, start, end))
    return Reading("|".join(("5", "birch", state, *times)).encode(), TITLES)


def message(**fields: object) -> Reading:
    """A message of a job completion plugin about job 5, in UTC."""
    return Reading(json.dumps({"jobid": 5, "cluster": "birch", "@submit": "2026-06-01T08:00:00"} | fields).encode())


def told(zone: str, *readings: Reading) -> State:
    """The state of the job, the same in any order."""
    source = Slurm(SourceSettings(zone=zone))
    found = [
        reduce_events(events_of(map_record(source, one) for one in mixed))
        for _, mixed in delivery_orders(list(readings))
    ]
    assert all(one == found[0] for one in found)
    (state,) = found[0].values()
    return state


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize("old", ["PREEMPTED", "NODE_FAIL", "BOOT_FAIL", "REQUEUED", "COMPLETED", "DREAMING"])
def test_job_requeued_in_the_same_second_as_its_end_is_open(zone: str, old: str) -> None:
    taken_off = account(old, "08:00", "08:02", "08:40")
    assert told(zone, taken_off, account("PENDING", "08:40")).phase == "PENDING"
    assert told(zone, taken_off, account("PENDING", "08:40"), account("RUNNING", "08:40", "08:40")).phase == "RUNNING"


@pytest.mark.parametrize("zone", ZONES)
def test_the_last_of_several_endings_counts(zone: str) -> None:
    rows = [
        account("REQUEUED", "08:00", "08:01", "09:05"),
        account("NODE_FAIL", "09:05", "09:07", "10:07"),
        account("COMPLETED", "10:07", "10:10", "11:10"),
    ]
    state = told(zone, *rows)
    assert (state.phase, state.conflict) == ("SUCCEEDED", False)
    assert state.attempts == (3 if zone else 0)


@pytest.mark.parametrize("zone", ZONES)
def test_an_ending_counts_before_an_open_state_of_the_same_submission(zone: str) -> None:
    ended = account("FAILED", "08:00", "08:00", "08:00")
    for state in ("PENDING", "RUNNING", "SUSPENDED", "COMPLETING"):
        assert told(zone, ended, account(state, "08:00", "08:00")).phase == "FAILED"


def test_a_requeue_in_an_hour_that_a_clock_change_repeats_is_in_order() -> None:
    times = ("2026-10-25T01:10:00", "2026-10-25T01:20:00", "2026-10-25T02:30:00")
    old = Reading("|".join(("5", "birch", "PREEMPTED", *times)).encode(), TITLES)
    new = Reading(b"5|birch|PENDING|2026-10-25T02:30:00|Unknown|Unknown", TITLES)
    assert told("Europe/Berlin", old, new).phase == "PENDING"


def test_rows_without_a_time_of_submission_are_ordered_by_their_own_times() -> None:
    rows = [account("PREEMPTED", "", "08:02", "08:40"), account("RUNNING", "", "08:41")]
    assert told("UTC", *rows).phase == "RUNNING"


def test_message_without_state_means_running() -> None:
    start = message(**{"state": None, "@start": "2026-06-01T08:01:00", "job_name": "train"})
    state = told("", start)
    assert state.phase == "RUNNING"
    assert state.start == "1780300860000000000"
    assert state.word == "RUNNING"
    times = {"@start": "2026-06-01T08:01:00", "@end": "2026-06-01T08:05:00"}
    assert told("", start, message(state="FAILED", exit_code="1:0", **times)).phase == "FAILED"


def test_a_message_of_an_end_without_a_state_is_refused() -> None:
    ended = message(**{"state": None, "@start": "2026-06-01T08:01:00", "@end": "2026-06-01T08:05:00"})
    assert map_record(Slurm(SourceSettings()), ended).code == "NO_STATE"


@pytest.mark.parametrize("indent", [None, 1], ids=["one line", "many lines"])
@pytest.mark.parametrize("form", ["array", "one behind the other"])
def test_messages_are_read_however_they_are_laid_out(tmp_path: Path, form: str, indent: int | None) -> None:
    messages = [{"jobid": n, "state": "FAILED", "@submit": "2026-06-01T08:00:00"} for n in (1, 2, 3)]
    text = json.dumps(messages, indent=indent)
    if form != "array":
        text = "\n".join(json.dumps(one, indent=indent) for one in messages)
    (tmp_path / "jobs.json").write_text(text)
    given = map_records(Slurm(SourceSettings()), tmp_path / "jobs.json")
    assert [one.events[0].job.rpartition("/")[2] for one in given] == ["1", "2", "3"]


def test_truncated_message_does_not_affect_other_messages(tmp_path: Path) -> None:
    good = '{"jobid":1,"state":"FAILED","@submit":"2026-06-01T08:00:00"}'
    (tmp_path / "jobs.json").write_text("\n".join((good, good[:30], good, good)))
    assert [one.code for one in map_records(Slurm(SourceSettings()), tmp_path / "jobs.json")] == [
        "",
        "BAD_JSON",
        "",
        "",
    ]


def test_utc_plugin_message_takes_precedence_over_rows_without_zone() -> None:
    times = {"@start": "2026-06-01T08:01:00", "@end": "2026-06-01T08:05:00"}
    ended = message(state="COMPLETED", exit_code="0:0", **times)
    assert told("", ended, account("RUNNING", "16:00", "16:01")).phase == "SUCCEEDED"


@pytest.mark.parametrize("zone", ZONES)
def test_a_job_that_was_suspended_runs_again_and_ends(zone: str) -> None:
    names = ((COLUMNS_HEADER, b"JobID|Cluster|State|Submit|Start|End|Elapsed|Suspended"),)
    begun = "2026-06-01T08:00:00|2026-06-01T08:00:00"
    runs, waits, again, ended = (
        Reading(f"5|birch|{state}|{begun}|{end}|{elapsed}|{suspended}".encode(), names)
        for state, end, elapsed, suspended in (
            ("RUNNING", "Unknown", "00:10:00", "00:00:00"),
            ("SUSPENDED", "Unknown", "00:20:00", "00:15:00"),
            ("RUNNING", "Unknown", "00:20:05", "00:30:00"),
            ("COMPLETED", "2026-06-01T08:00:00", "00:00:00", "00:00:00"),  # as a lost job is closed
        )
    )
    assert told(zone, runs, waits).phase == "PAUSED"
    assert told(zone, runs, waits, again).phase == "RUNNING"
    assert told(zone, runs, waits, again, ended).phase == "SUCCEEDED"

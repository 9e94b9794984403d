"""`Elapsed` gives the time that a table lacks, and `MaxRSS` is a metric of steps and their job."""

import pytest

from finality.sources.base import SourceSettings
from finality.sources.reading.times import iso
from finality.sources.slurm.accounting import Slurm

BEGIN = "2026-05-04T09:00:00"
END = "2026-05-05T15:30:10"


def events(folder, *lines, zone="UTC"):
    path = folder / "sacct.txt"
    path.write_text("\n".join([*lines, ""]))
    source = Slurm(SourceSettings(zone=zone))
    found = [event for reading in source.read(path) for event in source.map(reading.value, reading.headers).events]
    return {event.job.rpartition("/")[2]: event for event in found}


@pytest.mark.parametrize(
    ("titles", "cells"),
    [
        ("End|Elapsed", f"{END}|1-06:30:10"),
        ("Start|Elapsed", f"{BEGIN}|1-06:30:10"),
        ("End|ElapsedRaw", f"{END}|109810"),
        ("End|Elapsed|Suspended", f"{END}|1-04:00:10|02:30:00"),
        ("start|elapsed|suspended", f"{BEGIN}|1-04:00:10|02:30:00"),
        ("Start|End|Elapsed", f"{BEGIN}|{END}|00:00:01"),
    ],
)
def test_a_stated_duration_gives_the_missing_time(tmp_path, titles, cells):
    event = events(tmp_path, f"JobID|State|{titles}", f"7|COMPLETED|{cells}")["7"]
    assert event.start == iso(f"{BEGIN}Z")[0]
    assert event.end == iso(f"{END}Z")[0]
    assert event.at == event.end


def test_it_settles_an_end_in_a_repeated_hour(tmp_path):
    lines = ("JobID|State|Start|End|Elapsed", "7|COMPLETED|2026-10-25T01:30:00|2026-10-25T02:30:00|02:00:00")
    assert events(tmp_path, *lines, zone="Europe/Berlin")["7"].end == iso("2026-10-25T01:30:00Z")[0]


def test_it_gives_no_start_to_a_job_that_never_ran_and_no_end_to_an_open_one(tmp_path):
    rows = (f"7|CANCELLED by 1|None|{END}|00:00:00", f"8|RUNNING|{BEGIN}|Unknown|01:00:00")
    found = events(tmp_path, "JobID|State|Start|End|Elapsed", *rows)
    assert found["7"].start == ""
    assert found["8"].end == ""


def test_a_job_has_the_largest_memory_of_its_steps(tmp_path):
    sizes = {"7": "", "7.batch": "6120K", "7.0": "1.50G", "7.1": "0", "8": "", "9.0": "4096", "10": "", "10.0": "2M"}
    found = events(tmp_path, "JobID|State|maxrss", *(f"{job}|COMPLETED|{size}" for job, size in sizes.items()))
    assert {job: event.metrics.get("max_rss_bytes") for job, event in found.items()} == {
        "7": "1610612736",
        "7.batch": "6266880",
        "7.0": "1610612736",
        "7.1": "0",
        "8": None,
        "9.0": "4096",
        "10": "2097152",
        "10.0": "2097152",
    }

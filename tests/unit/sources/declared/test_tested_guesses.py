"""`sources suggest` tests its guesses about times and results against the samples."""

from datetime import UTC, datetime

import pytest

from finality.sources.suggesting.suggest import suggest_source
from support.records.declared_sources import jobs_of, source_in

FIRST = 1_777_860_000


def iso(seconds):
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def runs(**offsets):
    """Daily runs whose time fields lie this many seconds after the slot."""
    times = [{name: iso(FIRST + day * 86_400 + offset) for name, offset in offsets.items()} for day in range(5)]
    return [{"run_id": f"r{day}", "status": "success", **own} for day, own in enumerate(times)]


def seconds_of(job):
    return (int(job["ended"]) - int(job["started"])) // 10**9


@pytest.mark.parametrize(
    "nested",
    [
        lambda at: {"unixtime": at * 1000, "date": iso(at)},
        lambda at: {"seconds": at, "nanos": 0},
        lambda at: {"$date": iso(at)},
        lambda at: {"time": {"value": iso(at)}, "host": "a"},
    ],
)
def test_a_time_in_an_object_takes_the_role_of_that_object(tmp_path, nested):
    records = [{"id": "a", "status": "ok", "started": nested(FIRST), "finished": nested(FIRST + 300)}]
    assert seconds_of(jobs_of(source_in(suggest_source(records)), records, tmp_path)["a"]) == 300


@pytest.mark.parametrize(
    "other", [{"window_end": -600}, {"expected_end": 900}, {"as_of": -600}, {"next_start": 86_400}]
)
def test_other_times_are_not_taken_for_the_start_or_the_end(tmp_path, other):
    records = runs(**other, started_at=0, finished_at=300)
    assert seconds_of(jobs_of(source_in(suggest_source(records)), records, tmp_path)["r1"]) == 300


@pytest.mark.parametrize(
    ("offsets", "line"),
    [
        ({"start": 0, "end": -600}, "# CHECK: end is not used as endedAt, because in the samples it precedes"),
        ({"start": 0, "end": 0}, "endedAt: end  # CHECK"),
        ({"start": 0, "end": 300, "scheduler_seen": 300}, "# CHECK: scheduler_seen is not used as scheduledAt"),
        ({"start": 2, "end": 300, "scheduler_seen": 300, "scheduled_start": 0}, "scheduledAt: scheduled_start\n"),
        ({"end": 300, "scheduled": 0}, "scheduledAt: scheduled  # CHECK"),
        ({"start": 0, "end": 300, "created": 300}, "# CHECK: created is not used as createdAt"),
        ({"start": 0, "seen": 300}, "at: seen  # CHECK"),
    ],
)
def test_a_guess_that_the_samples_do_not_confirm_is_marked(offsets, line):
    assert line in suggest_source(runs(**offsets))


def test_the_cause_of_a_run_becomes_its_trigger():
    records = [run | {"run_type": kind} for run, kind in zip(runs(ts=0), ("CRON", "backfill", "api"), strict=False)]
    source = source_in(suggest_source(records))
    triggers = [source.map_decoded(record, (), None, -1).events[0].labels["trigger"] for record in records]
    assert triggers == ["scheduled", "backfill", "event"]


@pytest.mark.parametrize("unfinished", [None, "null", "running"])
def test_a_run_in_several_rows_has_its_whole_run_time(tmp_path, unfinished):
    rows = [
        ("a", 0, unfinished),
        ("a", 1, unfinished),
        ("a", 2, "succeeded"),
        ("b", 9, "failed"),
        ("c", 12, unfinished),
    ]
    records = [
        {"run_id": run, "start": iso(FIRST + hour * 3600), "end": iso(FIRST + hour * 3600 + 3600), "status": status}
        | {"job_id": 7, "job_name": "null"}
        for run, hour, status in rows
    ]
    jobs = jobs_of(source_in(suggest_source(records)), records, tmp_path)
    assert [job["phase"] for job in jobs.values()] == ["SUCCEEDED", "FAILED", "RUNNING"]
    assert seconds_of(jobs["a"]) == 3 * 3600
    assert jobs["a"]["series"] == "7"


def test_a_row_after_a_failed_one_is_a_new_attempt():
    rows = [(0, "failed"), (60, "succeeded")]
    records = [{"run_id": "a", "start": iso(FIRST + at), "end": iso(FIRST + at + 60), "status": s} for at, s in rows]
    assert "attempt:" not in suggest_source(records)


@pytest.mark.parametrize(
    ("column", "good", "bad"),
    [
        ("success", "t", "f"),
        ("ok", True, False),
        ("IsSuccess", "True", "False"),
        ("passed", 1, 0),
        ("failed", "N", "Y"),
    ],
)
def test_a_boolean_result_is_read_in_its_usual_spellings(tmp_path, column, good, bad):
    records = [{"id": name, "ts": FIRST, column: value} for name, value in (("a", good), ("b", bad))]
    jobs = jobs_of(source_in(suggest_source(records[:1])), records, tmp_path)
    assert [job["phase"] for job in jobs.values()] == ["SUCCEEDED", "FAILED"]

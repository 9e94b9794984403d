"""A draft chooses the start, the end and the series by the runs that they make of the samples."""

from datetime import UTC, datetime

import pytest

from finality.sources.declared.missing_values import PLACEHOLDERS
from finality.sources.suggesting.suggest import suggest_source
from support.records.declared_sources import source_in

FIRST = 1_777_852_800  # a midnight
DAY = 86_400
JOBS = ("export", "import")
RUNS = range(10)


def iso(seconds):
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def midnight(run):
    return FIRST + run // 2 * DAY


def start(run):
    return midnight(run) + 7_203 + run % 2 * 2_400


def end(run):
    return start(run) + 400 + 7 * run


def job(run):
    return JOBS[run % 2]


def records(times=None, **columns):
    """Two nightly jobs. `times` and `columns` map each name to a function of the run's number."""
    times = {"started_at": start, "finished_at": end} if times is None else times
    return [
        {"run_id": run, "status": "failed" if run == 5 else "success"}
        | {name: iso(time(run)) for name, time in times.items()}
        | {name: value(run) for name, value in columns.items()}
        for run in RUNS
    ]


def events(samples):
    source = source_in(suggest_source(samples))
    return [source.map_decoded(sample, (), None, -1).events[0] for sample in samples]


def line_of(samples, start):
    return next(line.strip() for line in suggest_source(samples).splitlines() if line.strip().startswith(start))


WINDOW = {"window_start": lambda run: midnight(run) - DAY, "window_end": midnight}
DECOYS = {
    "window": WINDOW,
    "plain window": {"start_date": lambda run: midnight(run) - DAY, "end_date": midnight},
    "uneven window": {"PeriodBegin": lambda run: midnight(run) - (1 + run % 3) * DAY, "PeriodEnd": midnight},
    "increments": {"cursor_start": lambda run: end(run - 2) - 900, "cursor_end": lambda run: end(run) - 900},
    "latest start": {"start_by": lambda run: start(run) + 28_800},
    "earliest start": {"earliest_start": lambda run: start(run) - 600 - run},
    "limit": {"lease_end": lambda run: start(run) + 3_600},
    "forecast": {"estimated_end": lambda run: end(run) + run},
    "slot": {"logical_date": midnight},
    "inside a word": {"restarted_services_at": lambda run: midnight(run) + run, "weekend_at": lambda run: run + FIRST},
}


@pytest.mark.parametrize("decoy", DECOYS.values(), ids=DECOYS)
@pytest.mark.parametrize("names", [("started_at", "finished_at"), ("STARTTIME", "ENDTIME"), ("claimed_at", "done_at")])
def test_other_times_do_not_become_the_start_or_the_end(decoy, names):
    event = events(records({**decoy, names[0]: start, names[1]: end}, job=job))[2]
    assert int(event.start) == start(2) * 10**9
    assert int(event.end) == end(2) * 10**9


@pytest.mark.parametrize("last_s", [0, 1])
def test_a_window_gives_no_run_time_even_if_the_run_has_none(last_s):
    samples = records(WINDOW | {"window_end": lambda run: midnight(run) - last_s, "updated_at": end}, job=job)
    assert "window_start is not used" in suggest_source(samples)
    event = events(samples)[2]
    assert event.start == ""
    assert int(event.at) == end(2) * 10**9


def test_a_start_that_follows_the_end_gets_the_blame():
    samples = records({"start_by": lambda run: start(run) + 28_800, "completed_at": end})
    assert line_of(samples, "# CHECK: start_by").endswith("it follows the end.")


def test_a_close_rival_is_named_and_a_distant_one_is_not():
    times = {"started_at": start, "finished_at": end}
    close = records(times | {"completed_at": lambda run: end(run) - 9})
    assert line_of(close, "endedAt") == "endedAt: finished_at  # CHECK: completed_at could as well be the end."
    assert line_of(records(times | WINDOW), "endedAt") == "endedAt: finished_at"


def test_each_kind_of_ending_may_have_its_own_time():
    samples = records()
    samples[5]["discarded_at"] = samples[5].pop("finished_at")
    assert [int(event.end) for event in events(samples)] == [end(run) * 10**9 for run in RUNS]


@pytest.mark.parametrize("name", ["check", "extractor_name", "ResourceName", "TRIGGER_NAME", "database"])
@pytest.mark.parametrize(
    "rival",
    [
        {"commit": lambda run: ("3fa9c1d", "be41f07", "7cd20ab")[run // 4]},
        {"release": lambda run: ("alder", "birch", "cedar")[run // 4]},
        {"machine": lambda run: f"vm-{run % 3}"},
        {"reviewer": lambda run: ("ana", "bo", "cy")[int("0110201220"[run])]},
    ],
    ids=["hash", "blocks", "numbered", "irregular"],
)
def test_the_series_is_the_column_that_recurs_like_jobs(name, rival):
    assert [event.series for event in events(records(**rival, **{name: job}))] == [job(run) for run in RUNS]


def test_a_doubtful_column_is_the_series_only_if_its_values_keep_a_schedule():
    assert events(records(host=job))[0].series == "export"
    samples = records(user=lambda run: ("ana", "bo", "cy")[int("0110201220"[run])])
    assert line_of(samples, "# CHECK: no field names").endswith("Other candidates: user.")


def test_the_other_candidates_for_the_series_are_named():
    assert line_of(records(job=job, table=job), "series").endswith("Other candidates: table.")


def test_a_name_beside_a_level_still_comes_before_an_unknown_column():
    samples = records(fileset=lambda run: ("home", "etc")[run % 2], name=job, level=lambda run: "full")
    assert events(samples)[0].series == "export"


def test_the_text_of_an_error_comes_before_its_kind():
    assert events(records(error=lambda run: "IO", error_message=lambda run: "no disk"))[5].message == "no disk"


def test_the_name_of_a_thing_comes_before_its_id():
    assert events(records(definition=lambda run: {"id": run % 2, "name": job(run)}))[0].series == "export"


def test_a_reference_to_another_object_is_no_part_of_the_id():
    samples = records(name=lambda run: f"configs/{run % 2}/runs/{run}", datasetId=job)
    found = events([{key: value for key, value in sample.items() if key != "run_id"} for sample in samples])
    assert found[0].job.endswith("/configs%2F0%2Fruns%2F0")
    assert found[0].series == "export"


def test_a_success_so_far_does_not_end_a_running_job():
    samples = records(state=lambda run: "running" if run == 9 else "finished")
    assert [events(samples)[run].phase for run in (0, 5, 9)] == ["SUCCEEDED", "FAILED", "RUNNING"]


@pytest.mark.parametrize("marker", sorted(PLACEHOLDERS))
def test_a_marker_gives_the_same_draft_as_an_empty_cell(marker):
    def samples(cell):
        rows = records(job=job, rows_valid=lambda run: cell if run == 5 else str(run), exit_code=lambda run: "0")
        return [*rows, rows[0] | {"run_id": 10, "status": "running", "finished_at": cell, "exit_code": cell}]

    assert suggest_source(samples(marker)) == suggest_source(samples(None))
    assert [events(samples(marker))[run].metrics.get("rows_valid") for run in (4, 5)] == ["4", None]

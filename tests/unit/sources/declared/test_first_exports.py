"""The unedited draft of `sources suggest` reads the exports that people bring first. All values are made up."""

import re
from datetime import UTC, datetime

import pytest

from finality.sources.declared.conversions import metric
from finality.sources.declared.schema import Take
from finality.sources.suggesting.suggest import suggest_for_file, suggest_source
from support.records.declared_sources import check_file, event_of, jobs_of, source_in

FIRST = 1_777_860_000
THREE_RESULTS = ["SUCCEEDED", "FAILED", "RUNNING"]


def iso(day, seconds=0):
    return datetime.fromtimestamp(FIRST + day * 86_400 + seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def runs(*fields):
    """One run of five minutes a day, each with its own further fields."""
    return [{"id": f"r{day}", "started": iso(day), "ended": iso(day, 300), **own} for day, own in enumerate(fields)]


def drafted(records, folder):
    return list(jobs_of(source_in(suggest_source(records)), records, folder).values())


def first_event(records):
    return source_in(suggest_source(records)).map_decoded(records[0], (), None, -1).events[0]


@pytest.mark.parametrize(
    "table",
    [
        " runid | status\n-------+--------\n     1 | succeeded\n     2 | failed\n(2 rows)\n\n",
        "+--+--+\n| runid | status |\n+--+--+\n| 1 | success |\n| 2 | error |\n+--+--+\n2 rows in set (0.00 sec)\n",
        "runid,status\n-----,------\n1,ok\n2,failed\n\n(2 rows affected)\n",
        "| runid | status |\n| :--- | ---: |\n| 1 | ok |\n| 2 | failed |\n",
    ],
)
def test_database_client_borders_and_row_count_are_skipped(tmp_path, table):
    path = tmp_path / "runs.txt"
    path.write_text(table)
    found = check_file(source_in(suggest_for_file(path)), path)
    assert found["by_phase"] == {"SUCCEEDED": 1, "FAILED": 1}
    assert found["first_rejections"] == {}


def conditions(state):
    return {"conditions": [{"type": "Started", "state": "CONDITION_SUCCEEDED"}, {"type": "Completed", "state": state}]}


@pytest.mark.parametrize(
    "fields",
    [
        [conditions("CONDITION_SUCCEEDED"), conditions("CONDITION_FAILED"), conditions("CONDITION_RUNNING")],
        [{"state": "JOB_STATE_SUCCEEDED"}, {"state": "JOB_STATE_FAILED"}, {"state": "JOB_STATE_RUNNING"}],
        [{"status": code, "status_humanized": word} for code, word in ((10, "Success"), (20, "Error"), (3, "Running"))],
        [{"project": {"status": "successful"}, "status": word} for word in ("successful", "failed", "running")],
        [
            {"state": state, "finalStatus": result, "logAggregationStatus": "SUCCEEDED"}
            for state, result in (("FINISHED", "SUCCEEDED"), ("FINISHED", "FAILED"), ("RUNNING", "UNDEFINED"))
        ],
        [{"state": "DONE"}, {"state": "DONE", "errorResult": {"reason": "notFound"}}, {"state": "RUNNING"}],
        [{"state": "finished", "exit_code": 0}, {"state": "finished", "exit_code": 2}, {"state": "running"}],
        [{"state": "complete", "success": True}, {"state": "complete", "success": False}, {"state": "running"}],
    ],
)
def test_the_field_that_knows_the_result_decides(tmp_path, fields):
    assert [job["phase"] for job in drafted(runs(*fields), tmp_path)] == THREE_RESULTS


def test_an_ending_without_its_exit_code_is_no_success(tmp_path):
    jobs = drafted(runs({"state": "done", "exit_code": 0}, {"state": "done"}), tmp_path)
    assert [job["phase"] for job in jobs] == ["SUCCEEDED", "INCONCLUSIVE"]


def test_a_list_without_statuses_still_gets_a_draft():
    draft = suggest_source([{"executions": runs({}, {})}])
    assert "each: executions" in draft
    assert "CHECK: no field looks like a status" in draft


def test_the_id_of_a_job_is_not_taken_for_that_of_a_run_if_the_statuses_are_numbers():
    assert "\n  id: id " in suggest_source(runs(*[{"job_id": 7, "status": 10}] * 4))


@pytest.mark.parametrize("field", ["reason", "source", "refreshType", "SCHEDULED_FROM"])
def test_a_field_that_names_the_schedule_is_the_trigger_and_not_the_message(field):
    event = first_event(runs({"status": "failed", field: "Schedule"}, {"status": "ok", field: "manual"}))
    assert event.labels["trigger"] == "scheduled"
    assert event.message == ""


@pytest.mark.parametrize("field", ["return_message", "traceback", "diagnostics", "ADDITIONAL_INFO", "messages"])
def test_the_error_becomes_the_message(field):
    assert first_event(runs({"status": "failed", field: "no disk"}, {"status": "ok"})).message == "no disk"


@pytest.mark.parametrize("field", ["connectionId", "job_code"])
def test_the_series_is_found_under_other_names(field):
    assert first_event(runs(*({"status": "ok", field: name} for name in "ababab"))).series == "a"


@pytest.mark.parametrize(
    ("times", "field"),
    [
        ({"creator": {"created_at": iso(-900)}, "created_at": iso(0, 7), "started_at": iso(0, 9)}, "created"),
        ({"pipeline": {"created_at": iso(-900)}, "created_at": iso(0, 7), "started_at": iso(0, 9)}, "created"),
        ({"REQ_START_DATE": iso(0), "ACTUAL_START_DATE": iso(0, 7)}, "start"),
        ({"scheduled_at": iso(0), "executed_at": iso(0, 7)}, "start"),
    ],
)
def test_a_run_has_its_own_actual_times(times, field):
    event = first_event([{"id": "a", "status": "ok", **times, "finished_at": iso(0, 300)}])
    assert int(getattr(event, field)) == (FIRST + 7) * 10**9


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("PT1M30S", 90),
        ("P1DT2H", 93_600),
        ("+00 00:04:53.000000", 293),
        ("1 day, 0:00:05", 86_405),
        ("2 days 01:00:00", 176_400),
    ],
)
def test_a_duration_is_read_as_databases_and_apis_write_it(text, seconds):
    spec = "id: id\nphase: {value: SUCCEEDED}\nstartedAt: start\nduration: took"
    event = event_of(spec, {"id": "a", "start": FIRST, "took": text})
    assert int(event.end) - int(event.start) == seconds * 10**9


def test_the_other_lines_of_a_log_are_skipped_and_its_logger_is_no_series(tmp_path):
    lines = []
    for day in range(3):
        logged = {"levelname": "INFO", "name": "app.jobs", "time": iso(day)}
        lines += [logged | {"message": "connected"}, logged | {"job": "export", "run_id": day, "event": "succeeded"}]
    assert [job["series"] for job in drafted(lines, tmp_path)] == ["export"] * 3


def test_following_every_check_about_ambiguous_dates_makes_the_file_readable(tmp_path):
    path = tmp_path / "runs.csv"
    row = '{0},Success,12/{0}/2026 3:00 AM,12/{0}/2026 3:20 AM,"5,100","1,200"\n'
    path.write_text("Run ID,Status,Start Time,End Time,Rows,Bytes\n" + row.format(1) + row.format(2))
    draft = suggest_for_file(path)
    assert "the commas in Rows and Bytes may separate thousands" in draft
    edited = re.sub(r"(?m)^(  \w+): .* # CHECK: day and month .* or (\{.*\})\.$", r"\1: \2", draft)
    assert check_file(source_in(edited), path)["records"]["rejected"] == 0


@pytest.mark.parametrize(("text", "is_named"), [("5.100", True), ("1.205.100,5", True), ("5.1", False)])
def test_dots_between_thousands_are_named_where_decimals_have_a_comma(text, is_named):
    unknown = []
    metric(Take(), "metrics.rows", ",")(text, unknown)
    assert any("dots may separate thousands" in line for line in unknown) == is_named

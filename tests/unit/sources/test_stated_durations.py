"""Each built-in source whose records state a duration uses it for the time that an ending lacks."""

import json

import pytest

from finality.core.event import check_event
from finality.sources.registry import source_by_name

BEGIN = "2026-05-04T02:00:00Z"
END = "2026-05-04T02:01:30Z"
BEGIN_MS = 1_777_860_000_000
NODE = {"unique_id": "model.shop.orders", "status": "error", "execution_time": 90.0, "timing": []}


def gitlab_job(**fields):
    return {"object_kind": "build", "build_id": 7, "build_status": "success", "build_duration": 90.0, **fields}


def jenkins_run(**fields):
    return {"id": "7", "_links": {"self": {"href": "/job/a/7/wfapi/describe"}}, "status": "SUCCESS", **fields}


def dbt_line(name, **data):
    return {"info": {"name": name, "invocation_id": "i", "ts": END}, "data": data}


def airflow_task(kind):
    facets = {
        "parent": {"run": {"runId": "d"}, "job": {"namespace": "n", "name": "dag"}},
        "airflow": {"task": {"task_id": "load"}, "taskInstance": {"try_number": 1, "duration": 90.0}},
    }
    job = {"namespace": "n", "name": "dag.load"}
    return {"eventType": kind, "eventTime": END, "run": {"runId": "r", "facets": facets}, "job": job}


def events_of(source, record):
    found = [event for event in source_by_name(source).map(json.dumps(record).encode(), ()).events if event.phase]
    assert found
    for event in found:
        check_event(event)
    return found


@pytest.mark.parametrize(
    ("source", "record"),
    [
        ("gitlab", gitlab_job(build_finished_at=END)),
        ("gitlab", gitlab_job(build_started_at=BEGIN)),
        ("jenkins", jenkins_run(startTimeMillis=BEGIN_MS, durationMillis=90_000)),
        ("dbt", dbt_line("CommandCompleted", success=True, completed_at=END, elapsed=90)),
        ("dbt", dbt_line("NodeFinished", node_info={"unique_id": "model.shop.orders"}, run_result=NODE)),
        ("dbt", {"metadata": {"invocation_id": "i", "generated_at": END}, "results": [NODE], "elapsed_time": 90.0}),
        ("openlineage", airflow_task("COMPLETE")),
    ],
)
def test_a_stated_duration_gives_the_missing_time(source, record):
    for event in events_of(source, record):
        assert int(event.start) == BEGIN_MS * 10**6
        assert int(event.end or event.at) == (BEGIN_MS + 90_000) * 10**6


@pytest.mark.parametrize(
    ("source", "record"),
    [
        ("openlineage", airflow_task("FAIL")),
        ("gitlab", gitlab_job(build_finished_at=END, build_duration=None)),
        ("gitlab", gitlab_job(build_finished_at=END, build_duration=-90)),
        ("dbt", dbt_line("CommandCompleted", success=True, elapsed=1e300)),
    ],
)
def test_a_doubtful_duration_gives_no_start(source, record):
    assert events_of(source, record)[0].start == ""

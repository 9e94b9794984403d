"""A DAG run whose tasks are cleared starts again as the same run, under its own ID or under a new one."""

from __future__ import annotations

import json
from itertools import permutations

import pytest

from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from finality.sources.reading.cleared_dag_runs import first_run
from support.records.reduce_events import reduce_events
from support.records.scheduled_records import airflow_run


def record(kind: str, time: str, start: str) -> bytes:
    dag_run = {"run_after": "2026-05-04T05:00:00Z", "start_date": f"2026-05-04T{start}:00Z"}
    return json.dumps(airflow_run(kind, f"05-04T{time}", "r", dag_run)).encode()


FAILED = [record("START", "05:00", "05:00"), record("FAIL", "05:10", "05:00")]
AGAIN = record("START", "05:20", "05:20")


@pytest.mark.parametrize(
    ("records", "phase", "attempts"),
    [
        (FAILED, "FAILED", 1),
        ([*FAILED, AGAIN], "RUNNING", 2),
        ([*FAILED, AGAIN, record("FAIL", "05:30", "05:20")], "FAILED", 2),
        ([*FAILED, record("COMPLETE", "05:30", "05:20")], "SUCCEEDED", 2),
        ([AGAIN, record("COMPLETE", "05:19", "05:20")], "SUCCEEDED", 1),
    ],
    ids=["once", "running again", "failed again", "start lost", "slow clock"],
)
def test_each_start_is_an_attempt_and_the_latest_counts(records: list[bytes], phase: str, attempts: int) -> None:
    source = OpenLineage(SourceSettings())
    for order in permutations(records):
        (state,) = reduce_events([source.map(value, {}).events[0] for value in order]).values()
        assert state.phase == phase
        assert state.attempts == attempts


# The provider's IDs for the DAG `billing` in the namespace `airflow`, at first and after two clearings. The logical
# dates are 2026-05-03T00:00:00Z and 2026-05-04T04:59:58.123456Z.
SCHEDULED_IDS = ("019deb22-8000-7903-8641-4e6bbace9516", "019deb22-8000-7efb-9218-521502dc8c21")
MANUAL_IDS = ("019df15b-7d2b-7600-817f-99262dc29a2e", "019df15b-7d2b-7286-88cc-7fe6f75c4eeb")


@pytest.mark.parametrize(
    ("ids", "dag_run"),
    [
        (SCHEDULED_IDS, {"run_id": "scheduled__2026-05-03T00:00:00+00:00"}),
        (SCHEDULED_IDS, {"run_id": "mine", "data_interval_start": "2026-05-03T02:00:00+02:00"}),
        (MANUAL_IDS, {"run_id": "manual__2026-05-04T04:59:58.123456+00:00"}),
        (MANUAL_IDS, {"run_id": "mine", "logical_date": "2026-05-04T04:59:58.123456Z"}),
        (MANUAL_IDS, {"run_id": "mine", "data_interval_start": "2026-05-03T00:00:00Z"}),
    ],
)
def test_the_first_id_is_computed_from_that_of_a_cleared_run(ids, dag_run):
    first, cleared = ids
    assert first_run(cleared, "airflow", dag_run | {"dag_id": "billing"}) == (first, 2)
    assert first_run(first, "airflow", dag_run | {"dag_id": "billing"}) == (first, 0)
    assert first_run(cleared, "airflow", dag_run | {"dag_id": "other"}) == (cleared, 0)


@pytest.mark.parametrize("run_id", ["", "r", "ffffffff-ffff-7fff-8fff-ffffffffffff", SCHEDULED_IDS[1]])
@pytest.mark.parametrize("date", [None, "0001-01-01T00:00:00+23:00", "2026-05-03", "soon"])
def test_any_other_id_is_kept(run_id, date):
    assert first_run(run_id, "\ud800", {"dag_id": "billing", "logical_date": date}) == (run_id, 0)


def airflow_2_record(kind, time, run_id, start, task="", attempt=1, states=None):
    dag_run = {
        "dag_id": "billing",
        "run_id": "scheduled__2026-05-03T00:00:00Z",
        "start_date": f"2026-05-04T{start}:00Z",
    }
    facets = {"airflowDagRun": {"dagRun": dag_run}, "airflowState": {"tasksState": states or {}}}
    if task:
        about = {"dagRun": dag_run, "task": {"task_id": task}, "taskInstance": {"try_number": attempt}}
        facets = {"airflow": about, "parent": {"run": {"runId": run_id}, "root": {"run": {"runId": run_id}}}}
    run = {"runId": f"{task}{attempt}" if task else run_id, "facets": facets}
    job = {"namespace": "airflow", "name": f"billing.{task}".rstrip(".")}
    return json.dumps({"eventType": kind, "eventTime": f"2026-05-04T{time}:00Z", "run": run, "job": job}).encode()


@pytest.mark.parametrize(("word", "phase"), [("success", "SUCCEEDED"), ("skipped", "SKIPPED")])
def test_the_tasks_of_a_cleared_run_replace_their_earlier_endings(word, phase):
    first, cleared = SCHEDULED_IDS
    records = [
        airflow_2_record("FAIL", "05:05", first, "05:00", "load"),
        airflow_2_record("FAIL", "05:10", first, "05:00", states={"load": "failed", "mail": "upstream_failed"}),
        airflow_2_record("COMPLETE", "05:25", cleared, "05:20", "load", attempt=2),
        airflow_2_record("COMPLETE", "05:31", cleared, "05:20", "mail"),  # The worker's clock is ahead.
        airflow_2_record("COMPLETE", "05:30", cleared, "05:20", states={"load": "success", "mail": word}),
    ]
    events = [event for value in records for event in OpenLineage(SourceSettings()).map(value, {}).events]
    states = reduce_events(event for event in events if not event.ends_children)
    found = {key.rpartition("/")[2]: state.phase for key, state in states.items()}
    assert found == {first: "SUCCEEDED", f"{first}%2Fload": "SUCCEEDED", f"{first}%2Fmail": phase}
    assert cleared not in repr(events)

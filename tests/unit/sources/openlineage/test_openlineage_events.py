"""OpenLineage events of our own, written after its documents: runs end as their table says; types, facets, Airflow."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.errors import Rejected
from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.records.mapped_files import DATA, event_orderings, map_file
from support.records.reduce_events import reduce_events
from support.records.sourced import read_table
from support.records.truth_tables import openlineage_job

FOLDER = DATA / "openlineage"
RUN = "default/openlineage/default/run/"
TASK = "default/openlineage/default/task/"


@pytest.fixture(scope="module")
def source() -> OpenLineage:
    return OpenLineage(SourceSettings())


def test_synthetic_runs_reach_expected_states_in_any_order(source: OpenLineage) -> None:
    rows = {openlineage_job(row): row for row in read_table(FOLDER / "runs.expected.tsv")}
    mapped = map_file(source, FOLDER / "events.ndjson.gz")
    assert mapped.rejected == {"NO_RUN": 2}
    for order, events in event_orderings(mapped.events):
        states = reduce_events(events)
        assert {job: state.table_phase for job, state in states.items()} == {
            job: row["expected"] for job, row in rows.items()
        }, order
        assert not any(state.phase == "CONFLICT" for state in states.values()), order
    assert {(event.job, event.name) for event in mapped.events if not event.ends_children} == {
        (job, f"{row['namespaces']}.{row['jobs']}") for job, row in rows.items()
    }


def test_last_of_several_complete_events_sets_the_end(source: OpenLineage) -> None:
    (state,) = (
        state
        for job, state in reduce_events(map_file(source, FOLDER / "events.ndjson.gz").events).items()
        if job.endswith("019a0029-7000-7000-8000-000000000029")
    )
    assert int(state.end) - int(state.start) == 2_804_000_000
    assert state.metrics == {"rows_out": "120", "bytes_out": "4096"}


def airflow(kind: str, attempt: int, second: int, run: str, retries: int = 1, **more: Any) -> bytes:
    facets = {
        "airflow": {
            "task": {"task_id": "load", "retries": retries},
            "taskInstance": {"try_number": attempt, "queued_dttm": "2026-11-30T20:59:00Z", **more},
        },
        "parent": {"run": {"runId": "dag-run"}, "job": {"namespace": "prod", "name": "daily"}},
    }
    return json.dumps(
        {
            "eventType": kind,
            "eventTime": f"2026-11-30T21:00:{second:02}Z",
            "run": {"runId": run, "facets": facets},
            "job": {"namespace": "prod", "name": "daily.load"},
        }
    ).encode()


def dag_end(kind: str, second: int, **tasks: Any) -> bytes:
    facets = {"airflowState": {"dagRunState": "failed", "tasksState": tasks}}
    return json.dumps(
        {
            "eventType": kind,
            "eventTime": f"2026-11-30T21:00:{second:02}Z",
            "run": {"runId": "dag-run", "facets": facets},
            "job": {"namespace": "prod", "name": "daily"},
        }
    ).encode()


def ends(source: OpenLineage, *records: bytes) -> dict[str, tuple[str, str, int]]:
    """Phase, reason and attempts by job, checked for every order."""
    events = [event for record in records for event in source.map(record, ()).events]
    told = [
        {job: (state.phase, state.reason, state.attempts) for job, state in reduce_events(mixed).items()}
        for _, mixed in event_orderings(events)
    ]
    assert all(answer == told[0] for answer in told)
    return told[0]


def test_a_first_failure_with_a_retry_left_is_retrying_and_not_failed(source: OpenLineage) -> None:
    (event,) = source.map(airflow("FAIL", 1, 5, "run-1"), ()).events
    assert event.job == TASK + "dag-run%2Fload"
    assert event.phase == "RETRYING"
    assert event.reason == "ERROR"
    assert event.attempt == 1
    assert event.max_attempts == 2
    assert event.parent == RUN + "dag-run"
    assert event.created == "1796072340000000000"


def test_tries_under_different_run_ids_are_attempts_of_one_task(source: OpenLineage) -> None:
    assert ends(
        source,
        airflow("START", 1, 1, "run-1"),
        airflow("FAIL", 1, 2, "run-1"),
        airflow("START", 2, 3, "run-2"),
        airflow("COMPLETE", 2, 4, "run-2"),
    ) == {TASK + "dag-run%2Fload": ("SUCCEEDED", "", 2)}


def test_the_last_try_that_fails_has_failed(source: OpenLineage) -> None:
    told = ends(source, airflow("FAIL", 1, 2, "run-1"), airflow("FAIL", 2, 4, "run-2"))
    assert told == {TASK + "dag-run%2Fload": ("FAILED", "ERROR", 2)}


def test_a_task_that_gives_up_early_is_failed_by_the_end_of_its_dag_run(source: OpenLineage) -> None:
    told = ends(source, airflow("FAIL", 1, 2, "run-1"), dag_end("FAIL", 3, load="failed"))
    assert told[TASK + "dag-run%2Fload"][:2] == ("FAILED", "ERROR")
    assert told[RUN + "dag-run"][:2] == ("FAILED", "ERROR")


def test_skipped_and_upstream_failed_tasks_come_from_the_dag_run_end(source: OpenLineage) -> None:
    told = ends(source, dag_end("FAIL", 9, branch="skipped", late="UPSTREAM_FAILED", gone="removed", fine="success"))
    assert told == {
        RUN + "dag-run": ("FAILED", "ERROR", 1),
        TASK + "dag-run%2Fbranch": ("SKIPPED", "", 0),
        TASK + "dag-run%2Flate": ("FAILED", "UPSTREAM_FAILED", 0),
        TASK + "dag-run%2Fgone": ("CANCELLED", "REMOVED", 0),
    }


def test_dag_run_task_state_overrides_complete_from_skewed_worker(source: OpenLineage) -> None:
    told = ends(source, airflow("COMPLETE", 1, 50, "run-1"), dag_end("COMPLETE", 9, load="skipped"))
    assert told[TASK + "dag-run%2Fload"][:2] == ("SKIPPED", "")


def test_non_terminal_and_unknown_task_states_end_no_task(source: OpenLineage) -> None:
    mapped = source.map(dag_end("FAIL", 9, a="running", b="up_for_retry", c=None, d="levitating", e=5), ())
    assert [(event.job, event.ends_children) for event in mapped.events] == [
        (RUN + "dag-run", ends) for ends in (False, True)
    ]
    assert mapped.unknown == ("task state levitating",)


def test_each_mapped_task_instance_is_a_task_of_its_own(source: OpenLineage) -> None:
    (event,) = source.map(airflow("FAIL", 1, 2, "run-1", map_index=3), ()).events
    assert event.job == TASK + "dag-run%2Fload%5B3%5D"


def test_a_task_without_retries_is_one_job_however_it_ends(source: OpenLineage) -> None:
    task = TASK + "dag-run%2Fload"
    assert ends(source, airflow("FAIL", 1, 2, "run-1", retries=0)) == {task: ("FAILED", "ERROR", 1)}
    for kind, word, ending in (("FAIL", "failed", "FAILED"), ("COMPLETE", "skipped", "SKIPPED")):
        told = ends(source, airflow(kind, 1, 2, "run-1", retries=0), dag_end("FAIL", 3, load=word))
        assert {job: state[0] for job, state in told.items()} == {task: ending, RUN + "dag-run": "FAILED"}


def event_of(**fields: Any) -> bytes:
    base = {"eventType": "START", "eventTime": "2026-01-01T00:00:00Z", "run": {"runId": "r"}, "job": {"name": "j"}}
    return json.dumps(base | fields).encode()


@pytest.mark.parametrize(
    ("kind", "phase"),
    [
        ("START", "RUNNING"),
        ("RUNNING", "RUNNING"),
        ("COMPLETE", "SUCCEEDED"),
        ("FAIL", "FAILED"),
        ("ABORT", "CANCELLED"),
        ("OTHER", ""),
        ("", ""),
        ("complete", "UNKNOWN"),
        ("EXPLODE", "UNKNOWN"),
    ],
)
def test_each_event_type_becomes_its_phase(source: OpenLineage, kind: str, phase: str) -> None:
    mapped = source.map(event_of(eventType=kind), ())
    assert mapped.events[0].phase == phase
    assert mapped.unknown == ((f"eventType {kind}",) if phase == "UNKNOWN" else ())


@pytest.mark.parametrize(("job_type", "phase"), [("MODEL", "SKIPPED"), ("TEST", "SKIPPED"), ("JOB", "CANCELLED")])
def test_an_aborted_node_of_dbt_was_skipped_and_an_aborted_command_was_not(
    source: OpenLineage, job_type: str, phase: str
) -> None:
    job = {"name": "j", "facets": {"jobType": {"integration": "DBT", "jobType": job_type}}}
    assert source.map(event_of(eventType="ABORT", job=job), ()).events[0].phase == phase


def test_row_counts_are_summed_over_the_datasets_that_state_them(source: OpenLineage) -> None:
    outputs = [{"outputFacets": {"outputStatistics": {"rowCount": n, "size": 10}}} for n in (5, 7, "x", -1, True)]
    (event,) = source.map(event_of(outputs=outputs, inputs=[None, {"inputFacets": 3}]), ()).events
    assert event.metrics == {"rows_out": "12", "bytes_out": "50"}


def test_labels_come_from_tags_job_type_and_dbt(source: OpenLineage) -> None:
    job = {
        "name": "j",
        "facets": {
            "tags": {"tags": [{"key": "team", "value": "data"}, {"key": "ü"}, 4]},
            "jobType": {"integration": "DBT", "jobType": "MODEL"},
        },
    }
    run = {"runId": "r", "facets": {"dbt_run": {"invocation_id": "i-1"}, "parent": {"root": {"run": {"runId": "top"}}}}}
    (event,) = source.map(event_of(job=job, run=run), ()).events
    assert event.labels == {"team": "data", "integration": "DBT", "type": "MODEL", "invocation": "i-1"}
    assert event.root == RUN + "top"


@pytest.mark.parametrize(
    "fields",
    [{"run": None}, {"run": []}, {"run": {}}, {"run": {"runId": ""}}, {"run": {"runId": 7}}, {"run": {"runId": None}}],
)
def test_an_event_without_a_run_id_is_rejected_and_none_is_invented(
    source: OpenLineage, fields: dict[str, Any]
) -> None:
    with pytest.raises(Rejected) as refusal:
        source.map(event_of(**fields), ())
    assert refusal.value.code == "NO_RUN"


def test_a_run_id_too_long_for_a_key_is_rejected(source: OpenLineage) -> None:
    with pytest.raises(Rejected) as refusal:
        source.map(event_of(run={"runId": "r" * 600}), ())
    assert refusal.value.code == "KEY_TOO_LONG"


def test_more_tasks_than_the_limit_are_rejected(source: OpenLineage) -> None:
    with pytest.raises(Rejected) as refusal:
        source.map(dag_end("FAIL", 9, **{f"t{n}": "skipped" for n in range(4097)}), ())
    assert refusal.value.code == "TOO_MANY_TASKS"

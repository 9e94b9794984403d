"""Each preset reads records in the form that its system documents, in any order."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from finality.sources.declared.presets import preset_text
from finality.sources.suggesting.suggest import suggest_source
from support.records.declared_sources import jobs_of, source_in

T = 1_777_860_000


def endings(name: str, records: list[Any], folder: Path, *fields: str) -> dict[str, tuple[Any, ...]]:
    """The phase, the attempt and other fields by job. `suggest` must recognise the records too."""
    assert suggest_source(records).startswith(f"# The samples match the preset {name}.")
    jobs = jobs_of(source_in(preset_text(name)), records, folder)
    return {ident: tuple(job[field] for field in ("phase", "attempt", *fields)) for ident, job in jobs.items()}


def test_celery_preset_maps_task_events(tmp_path: Path) -> None:
    steps = [
        ("a", "received", {"name": "mail", "retries": 0, "parent_id": None}),
        ("a", "started", {}),
        ("a", "retried", {"exception": "OSError()"}),
        ("a", "received", {"name": "mail", "retries": 1}),
        ("a", "started", {}),
        ("a", "succeeded", {"runtime": 1.2e-05}),
        ("b", "started", {}),
        ("b", "failed", {"exception": "TimeLimitExceeded(5)"}),
        ("c", "revoked", {"expired": True}),
        ("d", "rejected", {"requeue": True}),
    ]
    records = [
        {"type": f"task-{step}", "uuid": ident, "timestamp": T + at / 7, **more}
        for at, (ident, step, more) in enumerate(steps)
    ]
    assert endings("celery", [*records, {"type": "worker-heartbeat"}], tmp_path, "reason", "series", "message") == {
        "a": ("SUCCEEDED", 2, "", "mail", ""),
        "b": ("FAILED", 1, "TIMEOUT", "", "TimeLimitExceeded(5)"),
        "c": ("CANCELLED", 0, "EXPIRED", "", ""),
        "d": ("RETRYING", 0, "REJECTED", "", ""),
    }


def test_celery_follows_a_redelivered_task_although_clocks_differ(tmp_path: Path) -> None:
    steps = [
        ("again", "started", 0),
        ("again", "failed", 30),
        ("again", "started", 30.2),
        ("fast-sender", "started", 0),
        ("fast-sender", "failed", 1),
        ("fast-sender", "sent", 20),
        ("late-retry", "started", 0),
        ("late-retry", "started", 1.1),
        ("late-retry", "succeeded", 1.2),
        ("late-retry", "retried", 1.3),
    ]
    records = [{"type": f"task-{step}", "uuid": ident, "timestamp": T + at} for ident, step, at in steps]
    assert endings("celery", records, tmp_path) == {
        "again": ("RUNNING", 2),
        "fast-sender": ("FAILED", 1),
        "late-retry": ("SUCCEEDED", 2),
    }


def test_prefect_preset_maps_flow_and_task_runs(tmp_path: Path) -> None:
    steps = [
        ("flow-run.a", "PENDING", "Pending", 0),
        ("flow-run.a", "RUNNING", "Running", 1),
        ("flow-run.a", "FAILED", "Failed", 1),
        ("flow-run.a", "SCHEDULED", "AwaitingRetry", 1),
        ("flow-run.b", "CRASHED", "Crashed", 1),
        ("task-run.c", "COMPLETED", "Cached", 1),
    ]
    records: list[Any] = [{"event": "prefect.flow-run.heartbeat", "resource": {}}]
    for at, (ident, kind, name, count) in enumerate(steps):
        state = {"resource.id": f"prefect.{ident}", "state-type": kind, "state-name": name, "run-count": str(count)}
        resource = {f"prefect.{key}": value for key, value in state.items()} | {"prefect.state-message": name}
        related = [{"prefect.resource.role": "flow", "prefect.resource.name": "etl"}]
        event = {"event": f"prefect.{ident[:8]}.{name}", "occurred": f"2026-05-04T02:00:0{at}.5+00:00"}
        records.append(event | {"resource": resource, "related": related})
    assert endings("prefect", records, tmp_path, "kind", "series", "reason") == {
        "a": ("RETRYING", 1, "flow-run", "etl", ""),
        "b": ("FAILED", 1, "flow-run", "etl", "CRASHED"),
        "c": ("SUCCEEDED", 1, "task-run", "", ""),
    }


def changes(rows: list[tuple[str, Any]]) -> list[Any]:
    """Debezium's events, every other one in Kafka Connect's envelope, and a tombstone."""
    events = [
        {"op": "u" if row else "d", "after": row, "source": {"table": table, "lsn": at, "ts_ms": T * 1000 + at}}
        for at, (table, row) in enumerate(rows)
    ]
    return [*({"schema": {}, "payload": event} if at % 2 else event for at, event in enumerate(events)), None]


def test_airflow_preset_maps_dag_runs_and_task_instances(tmp_path: Path) -> None:
    run = {"dag_id": "d", "run_id": "r", "run_type": "manual", "start_date": "2026-05-04T02:00:00.000000Z"}
    task = run | {"task_id": "t", "map_index": -1}
    rows = [
        ("dag_run", run | {"state": "failed", "clear_number": 0}),
        ("dag_run", run | {"state": "queued", "clear_number": 1}),
        ("dag_run", run | {"state": "success", "clear_number": 1}),
        ("dag_run", None),
        ("task_instance", task | {"state": None, "try_number": 0}),
        ("task_instance", task | {"state": "up_for_retry", "try_number": 1}),
        ("task_instance", task | {"state": "failed", "try_number": 2}),
        ("task_instance", task | {"state": "upstream_failed", "try_number": 0, "map_index": 3}),
    ]
    assert endings("debezium-airflow", changes(rows), tmp_path, "series") == {
        "d/r": ("SUCCEEDED", 2, "d"),
        "d/r/t/-1": ("FAILED", 2, "d.t"),
        "d/r/t/3": ("SKIPPED", 0, "d.t"),
    }


def test_spring_batch_preset_maps_job_and_step_executions(tmp_path: Path) -> None:
    job = {"job_execution_id": 1, "start_time": T * 10**6}
    rows = [
        ("batch_job_execution", job | {"status": "STARTED", "version": 1}),
        ("batch_job_execution", job | {"status": "FAILED", "version": 2, "exit_message": "no file"}),
        ("BATCH_STEP_EXECUTION", {"STEP_EXECUTION_ID": 2, "JOB_EXECUTION_ID": 1, "STATUS": "COMPLETED", "VERSION": 0}),
    ]
    assert endings("debezium-spring-batch", changes(rows), tmp_path, "kind", "message") == {
        "1": ("FAILED", 1, "job", "no file"),
        "2": ("SUCCEEDED", 0, "step", ""),
    }


def test_eventbridge_preset_maps_state_change_events(tmp_path: Path) -> None:
    batch = {"jobId": "b", "jobDefinition": "arn:aws:batch:eu-west-1:1:job-definition/render:3", "startedAt": T * 1000}
    machine = {"executionArn": "e", "stateMachineArn": "arn:aws:states:eu-west-1:1:stateMachine:orders"}
    details = [
        ("Batch Job State Change", batch | {"status": "RUNNABLE", "attempts": [{}]}),
        ("Batch Job State Change", batch | {"status": "FAILED", "attempts": [{}, {}], "statusReason": "exit 1"}),
        ("Batch Job State Change", {"jobId": "c", "status": "RUNNABLE", "attempts": []}),
        ("Batch Job State Change", {"jobId": "c", "status": "STARTING", "attempts": []}),
        ("Glue Job State Change", {"jobRunId": "g", "jobName": "load", "state": "TIMEOUT", "message": "too slow"}),
        ("Step Functions Execution Status Change", machine | {"status": "FAILED", "error": "x"}),
        ("Step Functions Execution Status Change", machine | {"status": "RUNNING", "redriveCount": 1}),
    ]
    records = [{"detail-type": kind, "time": "2026-05-04T02:00:00Z", "detail": detail} for kind, detail in details]
    records[4] = {"Body": json.dumps({"Message": json.dumps(records[4])})}
    assert endings("eventbridge", records, tmp_path, "series", "message") == {
        "b": ("FAILED", 2, "render", "exit 1"),
        "c": ("PENDING", 1, "", ""),
        "g": ("FAILED", 0, "load", "too slow"),
        "e": ("RUNNING", 2, "orders", ""),
    }

"""Backfills, mapped tasks, retried pipelines and numbered builds get the outcomes that their owners expect."""

from __future__ import annotations

import json

from finality.sources.registry import source_by_name
from support.command import finality
from support.records.folded import folded
from support.records.mapped_files import event_orderings
from support.records.scheduled_records import RETRIED_PIPELINE, airflow_run, airflow_task, pipeline_hook


def run(folder, records, *words):
    file = folder / "records.ndjson"
    file.write_text("".join(json.dumps(record) + "\n" for record in records))
    return finality(*words, file, "--json", folder=folder).document


def dry_run(folder, records, **spec):
    contract = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "c"}, "spec": spec}
    (folder / "contract.yaml").write_text(json.dumps(contract))
    return run(folder, records, "contracts", "dry-run", folder / "contract.yaml")


def pipeline_events(records):
    events = (event for record in records for event in source_by_name("gitlab").map(json.dumps(record).encode(), ())[0])
    return [event for event in events if "/pipeline/" in event.job]


def test_a_contract_selects_the_builds_of_a_jenkins_job_by_series(tmp_path):
    builds = [
        {"number": number, "url": f"job/etl/job/{job}/{number}/", "result": "SUCCESS", "timestamp": 17 * 10**11}
        | {"duration": minutes * 60_000}
        for job, number, minutes in (("nightly", 12, 30), ("nightly", 13, 95), ("nightly-docs", 4, 2))
    ]
    found = dry_run(tmp_path, builds, selector={"series": "etl/nightly"}, limits={"runTime": "1h"})
    assert found["by_outcome"] == {"SATISFIED": 1, "VIOLATED": 1}


def test_a_backfill_does_not_hide_a_missed_dag_run(tmp_path):
    runs = (("05-03", "scheduled", "05-03"), ("05-04", "backfill", "04-20"), ("05-05", "scheduled", "05-05"))
    events = [
        airflow_run(kind, f"{day}T{time}", day, {"run_type": trigger, "run_after": f"2026-{due}T05:00:00Z"})
        for day, trigger, due in runs
        for kind, time in (("START", "05:10"), ("COMPLETE", "05:40"))
    ]
    found = dry_run(tmp_path, events, selector={"series": "prod.billing"}, expect={"cron": "0 5 * * *", "grace": "1h"})
    assert found["by_outcome"] == {"SATISFIED": 3, "VIOLATED": 1}
    assert "2026-05-04T05:00" in json.dumps(found)


def test_no_mapped_task_stays_open_after_its_dag_run_has_ended(tmp_path):
    states = {"tasksState": {"load": "failed", "report": "upstream_failed"}}
    events = [
        *(airflow_task("START", "05-04T05:00", "r", index) for index in range(3)),
        airflow_task("COMPLETE", "05-04T05:02", "r", 0),
        airflow_task("FAIL", "05-04T05:02", "r", 2),
        airflow_run("FAIL", "05-04T05:20", "r", {}, airflowState=states),
    ]
    jobs = run(tmp_path, events, "sources", "check")["jobs"]
    assert [(job["phase"], job["reason"]) for job in jobs if "%5B" in json.dumps(job)] == [
        ("SUCCEEDED", ""),
        *[("INCONCLUSIVE", "PARENT_ENDED")] * 2,
    ]


def test_the_idle_time_before_a_retry_does_not_count_against_a_limit(tmp_path):
    slow = pipeline_hook(2, "success", ("09:00:00", "09:00:02"), "09:45:02", 2_700)
    spec = {"selector": {"kind": "pipeline"}, "limits": {"runTime": "30m"}, "settle": "12h"}
    assert dry_run(tmp_path, [*RETRIED_PIPELINE, slow], **spec)["by_outcome"] == {"SATISFIED": 1, "VIOLATED": 1}


def test_a_retried_pipeline_is_a_second_attempt_in_any_order():
    for how, events in event_orderings(pipeline_events(RETRIED_PIPELINE)):
        (job,) = folded(events).values()
        assert job.phase == "SUCCEEDED", how
        assert job.attempts == 2, how
        assert (job.end - job.start) // 10**9 == 300, how
    (job,) = folded(pipeline_events(RETRIED_PIPELINE[:3])).values()
    assert job.phase == "RUNNING"
    assert job.attempts == 2


def test_queueing_between_stages_is_not_a_retry():
    ended = pipeline_hook(1, "success", ("09:00:00", "09:00:02"), "09:10:02", 480)
    (job,) = folded(pipeline_events([RETRIED_PIPELINE[0], ended])).values()
    assert job.attempts == 1
    assert (job.end - job.start) // 10**9 == 600


def test_the_duration_of_a_pipeline_from_the_api_counts():
    times = {"started_at": "2026-05-04T09:00:02Z", "finished_at": "2026-05-04T14:05:02Z", "duration": 300}
    (event,) = pipeline_events([{"id": 1, "status": "success", **times}])
    assert int(event.end) - int(event.start) == 300 * 10**9

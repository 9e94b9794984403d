"""Every source gives its jobs a name, a series, the error text and a link, where its records have them."""

from __future__ import annotations

import base64
import json
from functools import cache

import pytest

from finality.core.jobs.describing.entry_fields import names_of
from finality.sources.reading.times import iso
from finality.sources.registry import source_by_name
from support.records.folded import folded
from support.records.mapped_files import DATA, map_file
from support.records.scheduled_records import airflow_run, cron_job, pipeline_hook
from support.records.truth_tables import SETS

FILES = {one.source: one.files for one in SETS}
FILES["google-borg"] = FILES["google-borg"][:1]
FILES["openlineage"] += (DATA / "producers" / "airflow.ndjson.gz",)
NIGHT = "01a282ab-f532-773f-b827-6e5dc12afaf0"
LOG = "http://localhost:8080/dags/night/runs/manual__2026-12-17T06%3A24%3A10.771294%2B00%3A00/tasks"
LEDGER = "https://gitlab.example.com/finance/ledger/-"
# Source | end of the job key | name | series | message | URL
TABLE = f"""
openlineage|run/{NIGHT}|airflow.night|airflow.night|task_failure|
openlineage|{NIGHT}%2Fbroken|airflow.night.broken|airflow.night.broken|every try|{LOG}/broken?try_number=2
openlineage|{NIGHT}%2Fflaky|airflow.night.flaky|airflow.night.flaky||{LOG}/flaky?try_number=2
openlineage|{NIGHT}%2Freport|airflow.night.report|airflow.night.report||
openlineage|00000000002b|spark.daily_orders.merge|spark.daily_orders.merge||
dbt|0004-1111-4222-8333-444444444444%2Fmodel.shop.orders|model.shop.orders|model.shop.orders|error|
dbt|invocation/0c5d0004-1111-4222-8333-444444444444||dbt||
github|/run/8004|ci|acme/shop/ci||
github|job/9131|test|acme/shop/ci/test||https://github.com/acme/shop/actions/runs/8031/job/9131
github|check-run/701|lint|acme/shop/checks/lint||
github|deployment/410|deploy|acme/shop/deployments/production||
gitlab|pipeline/9001||finance/ledger@main||{LEDGER}/pipelines/9001
gitlab|pipeline/9002||finance/ledger@main/child||{LEDGER}/pipelines/9002
gitlab|job/510|load|finance/ledger@main/load|job_execution_timeout|{LEDGER}/jobs/510
gitlab|job/553|job 553|finance/ledger@main/job 553|runner_system_failure|{LEDGER}/jobs/553
jenkins|nightly%2F13|etl/nightly/13|etl/nightly||https://ci.example.com/job/etl/job/nightly/13/
jenkins|docs%2F8|docs/8|docs||https://ci.example.com/job/docs/8/
jenkins|hourly%2F5|etl/hourly/5|etl/hourly||
kubernetes|job/j-backoff|j-backoff|jobs/j-backoff|BackoffLimitExceeded|
kubernetes|pod/p-evicted|p-evicted|jobs/p-evicted/pod|low on memory|
kubernetes|pod/p-oom|p-oom|jobs/p-oom/pod|OOMKilled|
kubernetes|workflow/w-stopped|w-stopped|jobs/w-stopped|Stopped with strategy 'Stop'|
kubernetes|w-failfast%2FnC|C|jobs/w-failfast/C|No more retries left|
kubernetes|w-failfast%2FnC0|C(0)|jobs/w-failfast/C/attempt||
slurm|job/50108|mesh|mesh|FAILED, ExitCode 2:0|
slurm|job/50110|mesh|mesh|PREEMPTED|
temporal|000000000005|Import|Import|no answer|
temporal|00000000000b|Import|Import|wrong input|
google-borg|job/5421027443|lScUyMx9b1FUcLC8pSWhKOJt2AXcOHPShgIn7YVWY0g=|WFC8AafL3KvZYjP2k2M/tuZP4hCh2j/AYpeQ+vIcO0I=||
"""
DUE = "2026-05-04T05:00:00Z"
BEFORE = "2026-05-03T05:00:00Z"
AFTER = "2026-05-05T05:00:00Z"
PAGE = "https://example.com/a/b/runs/1"


@cache
def jobs_of(name):
    return folded(event for file in FILES[name] for event in map_file(source_by_name(name), file).events)


def first(source, record):
    return source_by_name(source).map(json.dumps(record).encode(), ()).events[0]


@pytest.mark.parametrize("row", TABLE.strip().splitlines(), ids=lambda row: "-".join(row.split("|")[:2]))
def test_sample_jobs_have_expected_names_and_links(row):
    source, key, *expected = row.split("|")
    (job,) = (job for name, job in jobs_of(source).items() if name.endswith(key))
    assert list(names_of(job).values()) == expected


def lineage(**facets):
    run = {"runId": "r", "facets": facets}
    return {"eventType": "START", "eventTime": "2026-05-04T05:00:09Z", "run": run, "job": {"name": "app"}}


def nominal(start, end):
    return lineage(nominalTime={"nominalStartTime": start, "nominalEndTime": end})


def dag_run(kind, **times):
    return airflow_run("START", "05-04T05:10", "r", {"run_type": kind, "logical_date": BEFORE, **times})


def build(cause):
    return {"number": 1, "url": "job/a/1/", "result": "SUCCESS", "actions": [{}, {"causes": [{"_class": cause}]}]}


def scheduled_workflow():
    fields = {"TemporalScheduledStartTime": {"data": base64.b64encode(json.dumps(DUE).encode()).decode()}}
    about = {"originalExecutionRunId": "r", "searchAttributes": {"indexedFields": fields}}
    return [{"eventId": 1, "eventType": "WorkflowExecutionStarted", "attributes": about}]


@pytest.mark.parametrize(
    ("source", "record", "slot", "trigger"),
    [
        ("openlineage", dag_run("scheduled", run_after=DUE, data_interval_end=AFTER), DUE, "scheduled"),
        ("openlineage", dag_run("scheduled", data_interval_end=DUE), DUE, "scheduled"),
        ("openlineage", dag_run("scheduled"), "", "scheduled"),
        ("openlineage", dag_run("backfill", run_after=BEFORE), BEFORE, "backfill"),
        ("openlineage", dag_run("manual", run_after=DUE), "", "manual"),
        ("openlineage", dag_run("asset_triggered", run_after=DUE), "", "asset"),
        ("openlineage", nominal(DUE, DUE), DUE, None),
        ("openlineage", nominal(BEFORE, DUE), DUE, None),
        ("openlineage", nominal(DUE, AFTER), DUE, None),
        ("openlineage", nominal(BEFORE, None), "", None),
        ("kubernetes", cron_job({"batch.kubernetes.io/cronjob-scheduled-timestamp": DUE}), DUE, "scheduled"),
        ("kubernetes", cron_job({"cronjob.kubernetes.io/instantiate": "manual"}), "", "manual"),
        ("kubernetes", cron_job({}), "", "scheduled"),
        ("github", {"workflow_run": {"id": 1, "status": "queued", "event": "schedule"}}, "", "scheduled"),
        ("github", {"workflow_run": {"id": 1, "status": "queued", "event": "workflow_dispatch"}}, "", "manual"),
        ("gitlab", pipeline_hook(1, "running", ("09:00:00", "09:00:02"), "", None), "", "scheduled"),
        ("jenkins", build("hudson.triggers.TimerTrigger$TimerTriggerCause"), "", "scheduled"),
        ("jenkins", build("hudson.model.Cause$UserIdCause"), "", "manual"),
        ("temporal", scheduled_workflow(), DUE, "scheduled"),
    ],
)
def test_slot_and_trigger_come_from_the_scheduler(source, record, slot, trigger):
    event = first(source, record)
    assert (event.slot, event.labels.get("trigger")) == (iso(slot)[0], trigger)


def kubernetes(version, kind, **metadata):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "x-7fk2p", "namespace": "db", **metadata}}


def cdevent():
    content = {"pipelineName": "ci", "outcome": "failure", "errors": "tests failed", "url": PAGE}
    context = {"type": "dev.cdevents.pipelinerun.finished.0.2.0", "source": "/ci"}
    return {"context": context, "subject": {"id": "1", "content": content}}


ARGO = "argoproj.io/v1alpha1"
TEKTON = "tekton.dev/v1"
CRON = {"workflows.argoproj.io/cron-workflow": "etl"}
TASK = {"tekton.dev/pipeline": "ci", "tekton.dev/pipelineTask": "lint"}
OWNER = [{"kind": "Job", "name": "backup-29631180"}]
FAILED = {"id": 1, "status": "completed", "conclusion": "failure", "name": "unit", "html_url": PAGE}
STEPS = {"workflow_name": "ci", "steps": [{"name": "Get"}, {"name": "Test", "conclusion": "failure"}]}
DBT_ERROR = {"msg": "no such column", "node_info": {"unique_id": "model.a"}}


@pytest.mark.parametrize(
    ("source", "record", "expected"),
    [
        ("kubernetes", cron_job({}), ("db/backup", "", "")),
        ("kubernetes", kubernetes("v1", "Pod", ownerReferences=OWNER), ("db/backup/pod", "", "")),
        ("kubernetes", kubernetes(ARGO, "Workflow", labels=CRON), ("db/etl", "", "")),
        ("kubernetes", kubernetes(ARGO, "Workflow", generateName="x-"), ("db/x", "", "")),
        ("kubernetes", kubernetes(TEKTON, "TaskRun", labels=TASK), ("db/ci/lint", "", "")),
        (
            "openlineage",
            lineage(spark_applicationDetails={"uiWebUrl": "http://a", "historyUrl": PAGE}),
            ("app", "", PAGE),
        ),
        ("github", {"workflow_job": FAILED | STEPS}, ("a/b/ci/unit", "Step failed: Test", PAGE)),
        ("github", {"check_run": FAILED | {"output": {"title": "3 errors"}}}, ("a/b/checks/unit", "3 errors", PAGE)),
        ("github", {"workflow_run": FAILED | {"html_url": "javascript:x"}}, ("unit", "", "")),
        (
            "dbt",
            {"info": {"name": "RunResultError", "invocation_id": "i"}, "data": DBT_ERROR},
            ("model.a", "no such column", ""),
        ),
        ("cdevents", cdevent(), ("ci", "tests failed", PAGE)),
    ],
)
def test_series_message_and_url_of_records_that_no_sample_has(source, record, expected):
    event = first(source, record)
    assert (event.series, event.message, event.url) == expected

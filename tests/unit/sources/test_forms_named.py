"""Other forms of known systems are named, with the command that gives the one that is read."""

from __future__ import annotations

from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.sources.files import FileRecords

FORMS = {
    "scontrol show job": ("JobId=5101 JobName=train\n   UserId=ann(1) JobState=COMPLETED Reason=None\n", "sacct"),
    "sacct --noheader": ("5101|train|COMPLETED\n5102|eval|FAILED\n", "noheader"),
    "sacct --json": ('{"jobs":[{"job_id":7,"state":{"current":["COMPLETED"]}}],"meta":{"slurm":{}}}', "--parsable2"),
    "squeue": ("  JOBID PARTITION NAME USER ST TIME NODES NODELIST(REASON)\n 5 long a ann R 1:00 1 n1\n", "sacct"),
    "Elasticsearch": ('{"hits":{"hits":[{"_source":{"jobid":5,"state":"FAILED"}}]}}', "_source"),
    "seff": ("Job ID: 5101\nCluster: birch\nState: COMPLETED (exit code 0)\n", "sacct"),
    "Airflow's API": ('{"dag_runs":[{"dag_id":"d","dag_run_id":"m","state":"failed"}]}', "providers-openlineage"),
    "Airflow's table": ("dag_id | run_id | state\n=======+====\nd | m | failed\n", "providers-openlineage"),
    "Airflow's log": ("[2026-06-01T10:00:00.1+0000] {taskinstance.py:1} INFO - FAILED\n", "providers-openlineage"),
    "Spark's event log": ('{"Event":"SparkListenerLogStart","Spark Version":"3.5.0"}\n', "OpenLineageSparkListener"),
    "gh run list, piped": ("completed\tfailure\tFix\tCI\tmain\tpush\t12345678\t1m2s\t2d\n", "gh api"),
    "GitLab's GraphQL": ('{"data":{"nodes":[{"id":"gid://gitlab/Ci::Pipeline/5","status":"SUCCESS"}]}}', "glab api"),
    "a console of Jenkins": ("Started by ann\nBuilding in /x\nFinished: SUCCESS\n", "api/json"),
    "a workflow as text": ("Progress:\n  ID   Time   Type\n   1  2026  WorkflowExecutionStarted\n", "--output json"),
    "kubectl get events": ("LAST SEEN   TYPE     REASON   OBJECT\n1m   Normal   Completed   job/x\n", "-o json"),
    "runs of Marquez": ('{"runs":[{"id":"a","state":"FAILED"}],"totalCount":1}', "events/lineage"),
    "a log with events": ('INFO transport: {"eventType":"FAIL","run":{"runId":"r"}}\n', "grep -o"),
    "an old log of dbt": ('{"code":"Q012","invocation_id":"i","log_version":2,"type":"log_line"}', "run_results.json"),
    "a manifest of dbt": ('{"metadata":{"dbt_schema_version":"manifest/v12"},"nodes":{}}', "run_results.json"),
    "dbt's log as text": ("10:00:00  Running with dbt=1.9.1\n10:00:03  1 of 2 START model a\n", "--log-format json"),
    "a list of workflows": ('[{"execution":{"workflowId":"a","runId":"b"},"status":"FAILED"}]', "workflow show"),
}


@pytest.mark.parametrize(("text", "remedy"), FORMS.values(), ids=FORMS)
def test_unsupported_format_of_known_system_is_rejected_with_remedy(tmp_path: Path, text: str, remedy: str) -> None:
    (tmp_path / "jobs").write_text(text)
    with pytest.raises(UsageError, match="it looks like") as refusal:
        list(FileRecords([tmp_path / "jobs"]))
    assert remedy in str(refusal.value)
    assert len(str(refusal.value)) <= 300

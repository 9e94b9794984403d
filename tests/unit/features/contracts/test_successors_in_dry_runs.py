"""A dry run counts a run with several IDs once, and `--fail-on` follows that count."""

import json

import pytest

from support.command import finality
from support.conformance.system_records import BEGIN_S, github_job, gitlab_job, jenkins_build, temporal_run, time_of
from support.records.successor_runs import SUCCESSOR_RUNS, SuccessorRun

_CRON = {"cronSchedule": "0 * * * *", "initiator": "CONTINUE_AS_NEW_INITIATOR_CRON_SCHEDULE"}
_REBUILD = ("com.sonyericsson.rebuild.RebuildCause", "Rebuilds build #4")
_OF_PR = ("com.chikli.hudson.plugin.naginator.NaginatorCause", "Started by Naginator after build PR #12 failure")
_STAGE_OF_PR = ("causes.RestartDeclarativePipelineCause", "Restarted from build PR #12, stage Load")
SEPARATE_RUNS = {
    "the next cron run": [
        temporal_run("a", 0, (1, "WorkflowExecutionFailed"), **_CRON),
        temporal_run("b", 1, (61, "WorkflowExecutionCompleted"), after="a", **_CRON),
    ],
    "another pipeline": [gitlab_job(101, "failed", 0, 0, 1), gitlab_job(201, "success", 1, 1, 2)],
    "another name": [gitlab_job(101, "failed", 0, 0, 1), gitlab_job(102, "success", 1, 1, 2, name="clean")],
    "one name twice in an attempt": [github_job(1, 1, "failure", 0, 0, 1), github_job(2, 1, "success", 1, 1, 2)],
    "a repeat of a success": [gitlab_job(101, "success", 0, 0, 1), gitlab_job(102, "failed", 4, 4, 5)],
    "a display name with a number": [jenkins_build(12, "FAILURE", 0), jenkins_build(41, "SUCCESS", 5, _OF_PR)],
    "a restart of such a build": [jenkins_build(12, "FAILURE", 0), jenkins_build(41, "SUCCESS", 5, _STAGE_OF_PR)],
    "a rebuild": [jenkins_build(4, "FAILURE", 0), jenkins_build(5, "SUCCESS", 5, _REBUILD)],
}


def dry_run(folder, run, *options):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "all"}}
    (folder / "contract.yaml").write_text(json.dumps(head | {"spec": {"selector": {"series": "*"}, **run.spec}}))
    (folder / "events").write_text("\n".join(map(json.dumps, run.records)))
    done = finality(
        "contracts",
        "dry-run",
        "--json",
        *options,
        "--fail-on",
        "VIOLATED,EXPIRED,UNPROVEN",
        "contract.yaml",
        "events",
        folder=folder,
    )
    return done.code, json.loads(done.out)


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("name", SUCCESSOR_RUNS)
def test_all_jobs_of_a_run_have_its_one_outcome(tmp_path, name, step):
    run = SUCCESSOR_RUNS[name]
    code, found = dry_run(tmp_path, run._replace(records=run.records[::step]))
    assert found["by_outcome"] == {run.outcome: 1}
    assert [row["outcome"] for row in found["results"]] == [run.outcome] * len(run.records)
    assert code == (run.outcome in ("VIOLATED", "EXPIRED"))


@pytest.mark.parametrize("name", SEPARATE_RUNS)
def test_a_later_success_of_another_run_leaves_the_miss(tmp_path, name):
    code, found = dry_run(tmp_path, SuccessorRun("", SEPARATE_RUNS[name], ""))
    assert found["by_outcome"] == {"SATISFIED": 1, "VIOLATED": 1}
    assert code == 1


def test_a_run_that_waits_for_its_time_has_not_used_its_deadline(tmp_path):
    waiting = temporal_run("a", 0, firstWorkflowTaskBackoff="86400s", **_CRON)
    other = temporal_run("b", 50, (51, "WorkflowExecutionCompleted"))
    code, found = dry_run(tmp_path, SuccessorRun("", [waiting, other], "", {"deadline": "10m"}))
    assert found["by_outcome"] == {"OPEN": 1, "SATISFIED": 1}
    assert code == 0


def test_a_cancelled_repeat_leaves_the_success(tmp_path):
    records = [gitlab_job(101, "success", 0, 0, 1), gitlab_job(102, "canceled", 4, 4, 5)]
    code, found = dry_run(tmp_path, SuccessorRun("", records, ""))
    assert found["by_outcome"] == {"CANCELLED": 1, "SATISFIED": 1}
    assert code == 0


def spring_execution(number, status, minute):
    row = {"job_execution_id": number, "job_instance_id": 1, "version": 2, "status": status, "exit_code": status}
    row |= {"start_time": time_of(minute), "end_time": time_of(minute + 5)}
    source = {"table": "batch_job_execution", "ts_ms": (BEGIN_S + (minute + 5) * 60) * 1_000}
    return {"op": "u", "source": source, "after": row}


@pytest.mark.parametrize(
    ("restarts", "counts"), [(0, {"SATISFIED": 5, "VIOLATED": 2}), (1, {"SATISFIED": 6, "VIOLATED": 1})]
)
def test_the_nights_of_one_spring_batch_instance_are_separate_runs(tmp_path, restarts, counts):
    statuses = ["FAILED" if night in (2, 4) else "COMPLETED" for night in range(7)]
    records = [spring_execution(night + 1, status, night * 1_440) for night, status in enumerate(statuses)]
    records[3:3] = [spring_execution(20, "COMPLETED", 2 * 1_440 + 90)] * restarts
    run = SuccessorRun("", records, "", {"selector": {"kind": "job"}})
    code, found = dry_run(tmp_path, run, "--mapping", "debezium-spring-batch")
    assert found["by_outcome"] == counts
    assert code == 1

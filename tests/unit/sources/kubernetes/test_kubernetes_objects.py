"""Kubernetes objects say how they ended, and why: each trap of the objects themselves has its test."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import Reading, SourceSettings
from finality.sources.kubernetes.source import Kubernetes
from finality.sources.reading.times import iso
from support.records.sourced import MappingResult, events_of, map_record

SOURCE = Kubernetes(SourceSettings())


def mapped(box: dict[str, Any]) -> MappingResult:
    return map_record(SOURCE, Reading(json.dumps(box).encode()))


def test_watch_bookmarks_and_errors_are_ignored() -> None:
    bookmark = {"type": "BOOKMARK", "object": {"kind": "Job", "apiVersion": "batch/v1", "metadata": {}}}
    error = {"type": "ERROR", "object": {"kind": "Status", "code": 410, "reason": "Expired"}}
    assert mapped(bookmark) == mapped(error) == MappingResult(())
    assert mapped({"type": "SYNCED", "object": {}}).unknown == ("frame:SYNCED",)


def test_non_job_resources_are_ignored() -> None:
    base = {"metadata": {"name": "x", "uid": "u", "resourceVersion": "1"}, "status": {"phase": "Failed"}}
    for kind, version in (("PersistentVolume", "v1"), ("Deployment", "apps/v1"), ("Lease", "coordination.k8s.io/v1")):
        assert mapped(base | {"kind": kind, "apiVersion": version}) == MappingResult(())


def test_unknown_custom_resource_uses_common_statuses_or_is_counted() -> None:
    meta = {"metadata": {"name": "x", "uid": "u", "resourceVersion": "7"}}
    done = {"type": "Succeeded", "status": "True", "lastTransitionTime": "2024-01-01T00:00:00Z"}
    (event,) = mapped(
        meta | {"kind": "PyTorchJob", "apiVersion": "kubeflow.org/v1", "status": {"conditions": [done]}}
    ).events
    assert event.job == "default/kubernetes/default/pytorchjob/u"
    assert event.phase == "SUCCEEDED"
    for word, phase in (("Aborted", "CANCELLED"), ("Aborting", "CANCELLING"), ("Completing", "RUNNING")):
        volcano = {"kind": "Job", "apiVersion": "batch.volcano.sh/v1alpha1", "status": {"state": {"phase": word}}}
        (event,) = mapped(meta | volcano).events
        assert event.job == "default/kubernetes/default/job.batch.volcano.sh/u"
        assert event.phase == phase
    given = mapped(meta | {"kind": "Rollout", "apiVersion": "argoproj.io/v1", "status": {"phase": "Healthy"}})
    assert given == MappingResult((), ("kind:Rollout",))


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        ({"phase": "Failed", "reason": "Evicted"}, "EVICTED"),
        ({"phase": "Failed", "reason": "NodeLost"}, "NODE_LOST"),
        (
            {
                "phase": "Failed",
                "containerStatuses": [
                    {"restartCount": 0, "state": {"terminated": {"exitCode": 143, "reason": "Error"}}},
                    {"restartCount": 1, "state": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}},
                ],
            },
            "OOM",
        ),
        (  # the scheduler took its place for a more important pod: the container only shows the kill
            {
                "phase": "Failed",
                "conditions": [{"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}],
                "containerStatuses": [{"state": {"terminated": {"exitCode": 143, "reason": "Error"}}}],
            },
            "PREEMPTED",
        ),
        ({"phase": "Failed"}, "ERROR"),
    ],
)
def test_a_failed_pod_says_why(status: dict[str, Any], reason: str) -> None:
    (event,) = mapped({"kind": "Pod", "apiVersion": "v1", "metadata": {"uid": "u"}, "status": status}).events
    assert event.phase == "FAILED"
    assert event.reason == reason


def test_init_container_failure_gives_pod_end_time_and_exit_code() -> None:
    end = {"exitCode": 3, "reason": "Error", "finishedAt": "2026-11-30T20:00:05Z", "startedAt": "2026-11-30T20:00:01Z"}
    status = {
        "phase": "Failed",
        "startTime": "2026-11-30T20:00:00Z",
        "initContainerStatuses": [{"name": "fetch", "restartCount": 0, "state": {"terminated": end}}],
        "containerStatuses": [{"name": "run", "restartCount": 0, "state": {"waiting": {"reason": "PodInitializing"}}}],
    }
    (event,) = mapped({"kind": "Pod", "apiVersion": "v1", "metadata": {"uid": "u"}, "status": status}).events
    assert event.phase == "FAILED"
    assert event.end == iso("2026-11-30T20:00:05Z")[0]
    assert event.metrics == {"restarts": "0", "exit_code": "3"}


def test_a_pod_of_a_lost_node_is_unknown_and_has_not_ended() -> None:
    (event,) = mapped(
        {"kind": "Pod", "apiVersion": "v1", "metadata": {"uid": "u"}, "status": {"phase": "Unknown"}}
    ).events
    assert event.phase == "UNKNOWN"
    assert event.word == "Unknown"


def test_failed_pods_of_a_job_are_its_attempts() -> None:
    def job(**status: object) -> Event:
        box = {"kind": "Job", "apiVersion": "batch/v1", "metadata": {"uid": "u"}, "spec": {"backoffLimit": 6}}
        return mapped(box | {"status": status}).events[0]

    complete = [{"type": "Complete", "status": "True"}]
    failed = [{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded"}]
    assert [job(active=1).attempt, job(failed=2, active=1).attempt, job(failed=2).attempt] == [1, 3, 2]
    assert job(failed=2, succeeded=1, conditions=complete).attempt == 3
    assert job(failed=7, conditions=failed).attempt == job(failed=7, conditions=failed).max_attempts == 7
    assert job(failed=7, conditions=failed).reason == "BACKOFF_LIMIT_EXCEEDED"


@pytest.mark.parametrize(
    ("value", "why", "phase", "reason"),
    [
        ("False", "PipelineRunCancelled", "CANCELLED", "USER"),
        ("False", "RunCancelled", "CANCELLED", "USER"),  # the older custom task
        ("False", "TaskRunTimeout", "FAILED", "TIMEOUT"),
        ("False", "RunTimedOut", "FAILED", "TIMEOUT"),
        ("Unknown", "Cancelled", "CANCELLING", ""),
        ("Unknown", "PipelineRunStopping", "RUNNING", ""),  # a task failed, the others go on to their end
        ("Unknown", "StoppedRunningFinally", "CANCELLING", ""),
        ("Unknown", "ToBeRetried", "RETRYING", ""),
        ("Unknown", "PipelineRunPending", "PENDING", ""),
    ],
)
def test_reasons_of_tekton_runs(value: str, why: str, phase: str, reason: str) -> None:
    row = {"type": "Succeeded", "status": value, "reason": why}
    box = {"kind": "TaskRun", "apiVersion": "tekton.dev/v1", "metadata": {"uid": "u"}, "status": {"conditions": [row]}}
    (event,) = mapped(box).events
    assert event.phase == phase
    assert event.reason == reason
    assert event.word == f"Succeeded={value}/{why}"


def test_task_cancelled_by_pipeline_timeout_has_reason_timeout() -> None:
    row = {"type": "Succeeded", "status": "False", "reason": "TaskRunCancelled"}
    why = "TaskRun cancelled as the PipelineRun it belongs to has timed out."
    box = {"kind": "TaskRun", "apiVersion": "tekton.dev/v1", "metadata": {"uid": "u"}, "status": {"conditions": [row]}}
    (event,) = mapped(box | {"spec": {"status": "TaskRunCancelled", "statusMessage": why}}).events
    assert event.phase == "CANCELLED"
    assert event.reason == "TIMEOUT"


def test_a_spark_application_ran_from_its_last_submission_to_its_termination() -> None:
    status = {
        "applicationState": {"state": "COMPLETED"},
        "executionAttempts": 1,
        "lastSubmissionAttemptTime": "2026-11-30T20:00:00Z",
        "terminationTime": "2026-11-30T20:10:00Z",
    }
    box = {"kind": "SparkApplication", "apiVersion": "sparkoperator.k8s.io/v1beta2", "metadata": {"uid": "u"}}
    (event,) = mapped(box | {"status": status}).events
    assert (event.start, event.end) == (iso("2026-11-30T20:00:00Z")[0], iso("2026-11-30T20:10:00Z")[0])
    (event,) = mapped(box | {"status": {"applicationState": {"state": "RESUMING"}}}).events
    assert event.phase == "RUNNING"


@pytest.mark.parametrize("kind", ["List", "JobList"])
def test_a_file_with_all_jobs_of_a_large_cluster_is_read_job_by_job(kind: str, tmp_path: Path) -> None:
    wide = {"managedFields": "x" * 60_000}  # 100 jobs in 6 MB, as `kubectl get jobs -A -o json` prints them
    named = {} if kind == "JobList" else {"kind": "Job", "apiVersion": "batch/v1"}
    jobs = [named | {"metadata": wide | {"uid": f"u{number}"}, "status": {"active": 1}} for number in range(100)]
    (tmp_path / "jobs.json").write_text(json.dumps({"apiVersion": "batch/v1", "kind": kind, "items": jobs}, indent=4))
    found = events_of(map_record(SOURCE, reading) for reading in SOURCE.read(tmp_path / "jobs.json"))
    assert [event.job for event in found] == [f"default/kubernetes/default/job/u{number}" for number in range(100)]


def test_archived_object_without_conditions_ends_at_completion_time():
    over = {"metadata": {"uid": "u"}, "status": {"completionTime": "2026-05-04T10:00:00Z"}}
    for kind, version, phase in (("Job", "batch/v1", "SUCCEEDED"), ("TaskRun", "tekton.dev/v1", "INCONCLUSIVE")):
        (event,) = mapped(over | {"kind": kind, "apiVersion": version}).events
        assert (event.phase, event.end) == (phase, iso("2026-05-04T10:00:00Z")[0])

"""Custom resources end as their controllers document it: by a word, by conditions, or by what stands beside a word."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.sources.base import Reading, SourceSettings
from finality.sources.kubernetes.source import Kubernetes
from finality.sources.reading.times import iso
from support.records.sourced import MappingResult, map_record

SOURCE = Kubernetes(SourceSettings())
AT = "2026-03-01T10:00:00Z"


def mapped(kind: str, version: str, status: dict[str, Any], spec: dict[str, Any] | None = None) -> MappingResult:
    box = {"kind": kind, "apiVersion": version, "metadata": {"uid": "u", "resourceVersion": "5"}}
    return map_record(SOURCE, Reading(json.dumps(box | {"spec": spec or {}, "status": status}).encode()))


def true(*types: str, reason: str = "", message: str = "") -> dict[str, Any]:
    """A status of these conditions; the reason is that of the last one."""
    rows = [{"type": name, "status": "True", "lastTransitionTime": AT} for name in types]
    rows[-1] |= {"reason": reason, "message": message}
    return {"conditions": rows}


RAY = "ray.io/v1"
KUBEFLOW = "kubeflow.org/v1"
VELERO = "velero.io/v1"
K8UP = "k8up.io/v1"
VOLCANO = "batch.volcano.sh/v1alpha1"
KUEUE = "kueue.x-k8s.io/v1beta1"
CDI = "cdi.kubevirt.io/v1beta1"
SPARK = "spark.apache.org/v1"
KATIB = "kubeflow.org/v1beta1"
JOBSET = "jobset.x-k8s.io/v1alpha2"


def released(*history: str) -> dict[str, Any]:
    """The status of a Spark application whose resources are gone, after these states."""
    states = {str(place): {"currentStateSummary": word} for place, word in enumerate((*history, "ResourceReleased"))}
    return {"currentState": {"currentStateSummary": "ResourceReleased"}, "stateTransitionHistory": states}


ENDINGS: list[tuple[str, str, dict[str, Any], str, str]] = [
    (
        "RayJob",
        RAY,
        {"jobDeploymentStatus": "Failed", "jobStatus": "RUNNING", "reason": "DeadlineExceeded"},
        "FAILED",
        "DEADLINE",
    ),
    (
        "RayJob",
        RAY,
        {"jobDeploymentStatus": "Failed", "jobStatus": "FAILED", "reason": "AppFailed"},
        "FAILED",
        "APP_FAILED",
    ),
    ("RayJob", RAY, {"jobDeploymentStatus": "ValidationFailed"}, "FAILED", "ERROR"),
    ("RayJob", RAY, {"jobDeploymentStatus": "Complete", "jobStatus": "SUCCEEDED"}, "SUCCEEDED", ""),
    ("RayJob", RAY, {"jobDeploymentStatus": "Complete", "jobStatus": "FAILED"}, "FAILED", "ERROR"),
    ("RayJob", RAY, {"jobDeploymentStatus": "Complete", "jobStatus": "STOPPED"}, "CANCELLED", "USER"),
    ("RayJob", RAY, {"jobDeploymentStatus": "Complete"}, "INCONCLUSIVE", ""),
    ("RayJob", RAY, {"jobDeploymentStatus": "Running", "jobStatus": "SUCCEEDED"}, "SUCCEEDED", ""),
    ("RayJob", RAY, {"jobDeploymentStatus": "Retrying", "jobStatus": "FAILED"}, "RETRYING", ""),
    ("RayJob", RAY, {"jobDeploymentStatus": "Suspended"}, "PAUSED", ""),
    ("RayJob", RAY, {"jobDeploymentStatus": "Initializing"}, "PENDING", ""),
    ("RayJob", RAY, {"jobDeploymentStatus": "Running", "jobStatus": "RUNNING"}, "RUNNING", ""),
    ("RayJob", RAY, {}, "PENDING", ""),
    ("Backup", K8UP, true("Ready", "Completed", reason="Failed"), "FAILED", "ERROR"),
    ("Check", K8UP, true("Ready", "Completed", reason="Succeeded"), "SUCCEEDED", ""),
    ("Backup", K8UP, {"started": True} | true("Ready"), "PENDING", ""),
    ("Backup", VELERO, {"phase": "Completed"}, "SUCCEEDED", ""),
    ("Backup", VELERO, {"phase": "PartiallyFailed"}, "FAILED", "PARTIALLY_FAILED"),
    ("Restore", VELERO, {"phase": "FailedValidation"}, "FAILED", "FAILED_VALIDATION"),
    ("Backup", VELERO, {"phase": "FinalizingPartiallyFailed"}, "RUNNING", ""),
    ("Backup", VELERO, {"phase": "WaitingForPluginOperations"}, "PENDING", ""),
    ("Backup", VELERO, {"phase": "InProgress"}, "RUNNING", ""),
    ("PyTorchJob", KUBEFLOW, true("Created", "Succeeded", reason="PyTorchJobSucceeded"), "SUCCEEDED", ""),
    ("TFJob", KUBEFLOW, true("Created", "Failed", reason="TFJobFailed"), "FAILED", "ERROR"),
    ("TFJob", KUBEFLOW, true("Created", "Failed", reason="DeadlineExceeded"), "FAILED", "DEADLINE"),
    ("MPIJob", KUBEFLOW, true("Created", "Failed", reason="BackoffLimitExceeded"), "FAILED", "BACKOFF_LIMIT_EXCEEDED"),
    ("MPIJob", KUBEFLOW, true("Created", "Restarting"), "RETRYING", ""),
    ("TrainJob", "trainer.kubeflow.org/v1alpha1", true("Complete", reason="JobsCompleted"), "SUCCEEDED", ""),
    ("TrainJob", "trainer.kubeflow.org/v1alpha1", true("Suspended"), "PAUSED", ""),
    ("XGBoostJob", KUBEFLOW, true("Created"), "PENDING", ""),
    ("Trial", KATIB, true("Created", "EarlyStopped"), "CANCELLED", "EARLY_STOPPED"),
    ("Trial", KATIB, true("Created", "Killed"), "CANCELLED", "USER"),
    ("Trial", KATIB, {"completionTime": AT} | true("MetricsUnavailable"), "INCONCLUSIVE", "METRICS_UNAVAILABLE"),
    ("JobSet", JOBSET, true("StartupPolicyCompleted"), "PENDING", ""),
    ("JobSet", JOBSET, {"terminalState": "Completed"} | true("Completed", reason="AllJobsCompleted"), "SUCCEEDED", ""),
    ("JobSet", JOBSET, {"terminalState": "Failed"} | true("Failed", reason="FailedJobs"), "FAILED", "ERROR"),
    ("Job", VOLCANO, {"state": {"phase": "Terminated"}}, "CANCELLED", "TERMINATED"),
    ("Job", VOLCANO, {"state": {"phase": "Completed"}}, "SUCCEEDED", ""),
    ("Workload", KUEUE, true("Admitted", "Finished", reason="Succeeded"), "SUCCEEDED", ""),
    ("Workload", KUEUE, true("Admitted", "Finished", reason="JobFinished", message="Job failed"), "FAILED", "ERROR"),
    ("Workload", KUEUE, true("Admitted", "Finished", reason="OutOfSync"), "INCONCLUSIVE", ""),
    ("DataVolume", CDI, {"phase": "ImportInProgress"}, "RUNNING", ""),
    ("DataVolume", CDI, {"phase": "ImportScheduled"}, "PENDING", ""),
    ("DataVolume", CDI, {"phase": "Succeeded"}, "SUCCEEDED", ""),
    ("DataVolume", CDI, {"phase": "Failed"}, "FAILED", "ERROR"),
    ("SparkApplication", SPARK, released("Submitted", "RunningHealthy", "Succeeded"), "SUCCEEDED", ""),
    ("SparkApplication", SPARK, released("Submitted", "Failed"), "FAILED", "ERROR"),
    ("SparkApplication", SPARK, released("Submitted", "RunningHealthy"), "INCONCLUSIVE", ""),
    (
        "SparkApplication",
        SPARK,
        {"currentState": {"currentStateSummary": "SchedulingFailure"}},
        "FAILED",
        "SCHEDULING_FAILURE",
    ),
    ("SparkApplication", SPARK, {"currentState": {"currentStateSummary": "RunningHealthy"}}, "RUNNING", ""),
]


@pytest.mark.parametrize(("kind", "version", "status", "phase", "reason"), ENDINGS)
def test_each_state_of_a_custom_job(kind: str, version: str, status: dict[str, Any], phase: str, reason: str) -> None:
    (event,) = mapped(kind, version, status).events
    assert event.phase == phase
    assert event.reason == reason


@pytest.mark.parametrize("word", ["Completed", "Complete", "Finished", "Done"])
def test_completed_status_is_failed_if_other_fields_show_failure(word: str) -> None:
    for beside in (
        {"result": "Failed"},
        {"reason": "Error"},
        {"exitCode": 3},
        {"succeeded": False},
        true("Failed"),
        true("Completed", reason="Failed"),
    ):
        (event,) = mapped("Import", "example.org/v1", {"phase": word} | beside).events
        assert event.phase == "FAILED", beside
    alone = mapped("Import", "example.org/v1", {"phase": word}).events[0].phase
    assert alone == ("SUCCEEDED" if word.startswith("Complete") else "INCONCLUSIVE")
    parts = mapped("Import", "example.org/v1", {"phase": word, "succeeded": 2, "failed": 1}).events[0]
    assert (parts.phase, parts.reason) == (("SUCCEEDED", "") if word.startswith("Complete") else ("FAILED", "ERROR"))
    for beside in ({"result": "Succeeded"}, {"succeeded": 2}, true("Succeeded")):
        assert mapped("Import", "example.org/v1", {"phase": word} | beside).events[0].phase == "SUCCEEDED", beside


def test_terminal_condition_overrides_running_status() -> None:
    (event,) = mapped(
        "Import", "example.org/v1", {"phase": "Running"} | true("Failed", reason="DeadlineExceeded")
    ).events
    assert event.phase == "FAILED"
    assert event.reason == "DEADLINE"
    assert event.end == iso(AT)[0]


def test_finished_object_with_unknown_status_is_inconclusive_and_reported() -> None:
    given = mapped("Import", "example.org/v1", {"phase": "Levitated", "completionTime": AT})
    assert given.events[0].phase == "INCONCLUSIVE"
    assert given.events[0].end == iso(AT)[0]
    assert given.unknown == ("word:Levitated",)


@pytest.mark.parametrize(
    ("state", "life", "wanted", "phase"),
    [
        ("FINISHED", "SUSPENDED", "suspended", "PAUSED"),
        ("CANCELED", "SUSPENDED", "suspended", "PAUSED"),
        ("FINISHED", "UPGRADING", "running", "RETRYING"),
        ("FINISHED", "STABLE", "running", "SUCCEEDED"),
        ("FAILED", "FAILED", "running", "FAILED"),
        ("RECONCILING", "FAILED", "running", "FAILED"),
        ("RECONCILING", "DEPLOYED", "running", "RUNNING"),
        ("RUNNING", "STABLE", "running", "RUNNING"),
    ],
)
def test_suspended_or_upgrading_flink_job_has_not_finished(state: str, life: str, wanted: str, phase: str) -> None:
    times = {"startTime": "1797732000000", "updateTime": "1797733200000"}
    status = {"lifecycleState": life, "jobStatus": {"state": state} | times}
    (event,) = mapped("FlinkDeployment", "flink.apache.org/v1beta1", status, {"job": {"state": wanted}}).events
    assert event.phase == phase
    assert event.start == "1797732000000000000"
    assert event.end == ("1797733200000000000" if phase in ("SUCCEEDED", "FAILED") else "")

"""Every state that a controller documents for its kind of job, word by word; and kinds that are no jobs."""

from __future__ import annotations

import json

import pytest

from finality.sources.base import NOTHING, SourceSettings
from finality.sources.kubernetes.source import Kubernetes

SOURCE = Kubernetes(SourceSettings())
AT = "2026-05-04T10:00:00Z"
OPEN = {"Pending": "PENDING", "Running": "RUNNING"}
STATES = {  # kind and API group: the member that holds the word, and each word
    ("Backup", "velero.io"): (
        "phase",
        {"New": "PENDING", "Queued": "PENDING", "ReadyToStart": "PENDING", "InProgress": "RUNNING"}
        | {"Finalizing": "RUNNING", "FinalizingPartiallyFailed": "RUNNING", "Completed": "SUCCEEDED"}
        | dict.fromkeys(("FailedValidation", "PartiallyFailed", "Failed"), "FAILED"),
    ),
    ("DataUpload", "velero.io"): (
        "phase",
        {"Accepted": "PENDING", "Prepared": "PENDING", "InProgress": "RUNNING", "Canceling": "CANCELLING"}
        | {"Canceled": "CANCELLED", "Completed": "SUCCEEDED", "Failed": "FAILED"},
    ),
    ("Backup", "postgresql.cnpg.io"): (
        "phase",
        {"pending": "PENDING", "started": "RUNNING", "finalizing": "RUNNING", "walArchivingFailing": "RUNNING"}
        | {"completed": "SUCCEEDED", "failed": "FAILED", "invalid backup definition": "FAILED"},
    ),
    ("ActionSet", "cr.kanister.io"): ("state", {"pending": "PENDING", "complete": "SUCCEEDED", "failed": "FAILED"}),
    ("Promotion", "kargo.akuity.io"): (
        "phase",
        OPEN | {"Succeeded": "SUCCEEDED", "Failed": "FAILED", "Errored": "FAILED", "Aborted": "CANCELLED"},
    ),
    ("AppWrapper", "workload.codeflare.dev"): (
        "phase",
        {"Suspended": "PAUSED", "Suspending": "PAUSED", "Resuming": "RUNNING", "Resetting": "RETRYING"}
        | {"Succeeded": "SUCCEEDED", "Failed": "FAILED", "Terminating": "CANCELLING"},
    ),
    ("Job", "execution.furiko.io"): (
        "phase",
        OPEN
        | {"Queued": "PENDING", "RetryBackoff": "RETRYING", "Retrying": "RETRYING", "Killing": "CANCELLING"}
        | {"AdmissionError": "FAILED", "Killed": "CANCELLED", "FinishedUnknown": "INCONCLUSIVE"},
    ),
    ("Build", "build.openshift.io"): (
        "phase",
        OPEN | {"New": "PENDING", "Complete": "SUCCEEDED", "Error": "FAILED", "Cancelled": "CANCELLED"},
    ),
    ("TestRun", "k6.io"): (
        "stage",
        {"initialization": "PENDING", "created": "RUNNING", "started": "RUNNING", "stopped": "RUNNING"}
        | {"finished": "INCONCLUSIVE", "error": "FAILED"},
    ),
    ("EphemeralJob", "apps.kruise.io"): ("phase", OPEN | {"Succeeded": "SUCCEEDED", "Error": "FAILED"}),
}


def mapped(kind, group, status, frame=""):
    box = {
        "kind": kind,
        "apiVersion": f"{group}/v1",
        "metadata": {"uid": "u", "resourceVersion": "5"},
        "status": status,
    }
    return SOURCE.map(json.dumps({"type": frame, "object": box} if frame else box).encode(), ())


@pytest.mark.parametrize(("kind", "group"), STATES)
def test_each_documented_state_maps_to_its_phase(kind, group):
    member, words = STATES[kind, group]
    assert {word: mapped(kind, group, {member: word}).events[0].phase for word in words} == words


def test_backup_waiting_for_plugin_operations_is_running():
    for word in ("WaitingForPluginOperations", "WaitingForPluginOperationsPartiallyFailed"):
        assert mapped("Backup", "velero.io", {"phase": word, "startTimestamp": AT}).events[0].phase == "RUNNING"


@pytest.mark.parametrize("frame", ["", "MODIFIED", "DELETED"])
def test_deleting_a_finished_object_does_not_change_its_phase(frame):
    (event,) = mapped("Backup", "velero.io", {"phase": "Deleting", "completionTimestamp": AT}, frame).events
    assert (event.phase, event.deleted) == ("", False)


def test_schedules_and_templates_are_ignored():
    for kind, group in (("Schedule", "velero.io"), ("CronWorkflow", "argoproj.io"), ("ScheduledBackup", "cnpg.io")):
        assert mapped(kind, group, {"phase": "Failed"}) == NOTHING


def test_long_running_resource_is_counted_as_unknown_kind():
    for status in (
        {"phase": "Progressing"},
        {"phase": "Healthy"},
        {"conditions": [{"type": "Ready", "status": "True"}]},
    ):
        assert mapped("Rollout", "argoproj.io", status).unknown == ("kind:Rollout",)


@pytest.mark.parametrize(
    ("reason", "phase", "said"),
    [
        ("StepOutOfMemory", "FAILED", "OOM"),
        ("PodEvicted", "FAILED", "EVICTED"),
        ("BuildRunTimeout", "FAILED", "TIMEOUT"),
        ("BuildRunCanceled", "CANCELLED", "USER"),
        ("VulnerabilitiesFound", "FAILED", "VULNERABILITIES_FOUND"),
        ("the pod failed, see its log", "FAILED", "ERROR"),
    ],
)
def test_unsuccessful_build_run_reason_maps_to_phase_and_reason(reason, phase, said):
    row = {"type": "Succeeded", "status": "False", "reason": reason, "lastTransitionTime": AT}
    (event,) = mapped("BuildRun", "shipwright.io", {"conditions": [row]}).events
    assert event.phase == phase
    assert event.reason == said


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        ("OOMKilled (exit code 137)", "OOM"),
        ("driver container failed with ExitCode: 137, Reason: OOMKilled", "OOM"),
        ("Step exceeded its deadline", "DEADLINE"),
        ("Pod was active on the node longer than the specified deadline", "DEADLINE"),
        ("The node was low on resource: memory.", "EVICTED"),
        ("Error (exit code 1)", "ERROR"),
    ],
)
def test_failure_reason_is_extracted_from_the_message(message, reason):
    state = {"state": "FAILED", "errorMessage": message}
    events = [
        mapped("SparkApplication", "sparkoperator.k8s.io", {"applicationState": state}).events[0],
        *mapped("Workflow", "argoproj.io", {"phase": "Failed", "message": message, "finishedAt": AT}).events,
    ]
    assert [(event.phase, event.reason) for event in events] == [("FAILED", reason)] * 2

"""A stopped Pod is cancelled and a parallel Job counts only real retries."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import SourceSettings
from finality.sources.kubernetes.source import Kubernetes

SOURCE = Kubernetes(SourceSettings("acme", "prod"))
FAILED = {"conditions": [{"type": "Failed", "status": "True"}]}
COMPLETE = {"conditions": [{"type": "Complete", "status": "True"}]}
THREE = {"parallelism": 3, "completions": 3, "completionMode": "Indexed"}


def event_of(box: dict[str, Any]) -> Event:
    return SOURCE.map(json.dumps(box).encode(), ()).events[0]


@pytest.mark.parametrize(
    ("spec", "status", "attempt"),
    [
        (THREE | {"backoffLimit": 0}, FAILED | {"failed": 3}, 1),
        (THREE | {"backoffLimit": 6}, FAILED | {"failed": 3}, 1),  # The deadline stopped all three.
        (THREE | {"backoffLimitPerIndex": 0}, FAILED | {"failed": 3, "failedIndexes": "0-2"}, 1),
        (THREE | {"backoffLimitPerIndex": 0}, {"failed": 2, "active": 1, "failedIndexes": "0,2"}, 1),
        (THREE | {"backoffLimitPerIndex": 1}, FAILED | {"failed": 4, "succeeded": 1, "failedIndexes": "0,2"}, 3),
        (THREE, {"failed": 1, "active": 2}, 1),
        (THREE, {"failed": 1, "active": 3}, 2),
        (THREE, COMPLETE | {"succeeded": 3}, 1),
        (THREE, COMPLETE | {"succeeded": 3, "failed": 2}, 3),
        ({"parallelism": 2}, FAILED | {"failed": 2}, 1),
        ({"parallelism": 1, "completions": 1}, FAILED | {"failed": 3}, 3),
    ],
)
def test_only_a_replaced_pod_is_a_retry(spec: dict[str, Any], status: dict[str, Any], attempt: int) -> None:
    event = event_of(
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"uid": "a"}, "spec": spec, "status": status}
    )
    assert event.attempt == attempt


@pytest.mark.parametrize(
    ("second", "ending", "status", "phase"),
    [
        (40, {"exitCode": 137}, {}, "CANCELLED"),
        (10, {"exitCode": 143}, {}, "CANCELLED"),
        (12, {"exitCode": 1}, {}, "CANCELLED"),
        (10, {"exitCode": 1}, {}, "FAILED"),
        (5, {"exitCode": 137}, {}, "FAILED"),
        (12, {"exitCode": 137, "reason": "OOMKilled"}, {}, "FAILED"),
        (12, {"exitCode": 137}, {"conditions": [{"type": "DisruptionTarget", "status": "True"}]}, "FAILED"),
        (12, {"exitCode": 137}, {"reason": "DeadlineExceeded"}, "FAILED"),
        (0, {"exitCode": 137, "finishedAt": None, "reason": "ContainerStatusUnknown"}, {}, "CANCELLED"),
    ],
)
@pytest.mark.parametrize("grace", [30, 0])
def test_a_pod_is_cancelled_only_if_its_deletion_ended_it(
    second: int, ending: dict[str, Any], status: dict[str, Any], phase: str, grace: int
) -> None:
    """The deletion is requested at second 10. The kubelet finally sets the grace period to zero."""
    deletion = {"deletionTimestamp": f"2026-01-05T03:00:{10 + grace}Z", "deletionGracePeriodSeconds": grace}
    state = {"terminated": {"finishedAt": f"2026-01-05T03:00:{second:02}Z", **ending}}
    status = {"phase": "Failed", "containerStatuses": [{"state": state}], **status}
    event = event_of({"apiVersion": "v1", "kind": "Pod", "metadata": {"uid": "a", **deletion}, "status": status})
    assert event.phase == phase
    assert (event.reason == "DELETED") == (phase == "CANCELLED")

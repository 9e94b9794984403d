"""Corrects the states of Jobs and Pods.

Source: Kubernetes documentation, "Jobs" (parallel execution, backoff limit per index) and "Pod Lifecycle".
"""

from __future__ import annotations

import re

from finality.sources.kubernetes.status_strings import JsonObject, State, conditions, count
from finality.sources.reading.list_entries import rows_of
from finality.sources.reading.payload import object_at, text_at
from finality.sources.reading.times import iso

_INDEXES = re.compile(r"([0-9]{1,10})(?:-([0-9]{1,10}))?")
_SIGNALS = (137, 143)  # the exit codes of SIGKILL and SIGTERM


def corrected(kind: str, box: JsonObject, state: State) -> State:
    """Correct the state of a built-in kind: count only real retries for a Job, and detect cancellation for a Pod."""
    if kind == "Job" and state.word == "Active" and not _has_pods(object_at(box, "status")):
        return state._replace(phase="PENDING", at=state.start, start="")
    if kind == "Job" and max(count(object_at(box, "spec"), name) for name in ("parallelism", "completions")) > 1:
        return state._replace(attempt=_retries(object_at(box, "spec"), object_at(box, "status")) + 1)
    if kind == "Pod" and state.phase == "FAILED" and _was_stopped(box, state):
        return state._replace(phase="CANCELLED", reason="DELETED")
    return state


def _has_pods(status: JsonObject) -> bool:
    """Whether a Job has or had a Pod. Kubernetes sets `startTime` even if a quota blocks every Pod."""
    is_counted = any(count(status, name) for name in ("active", "ready", "terminating", "failed", "succeeded"))
    return is_counted or any(object_at(status, "uncountedTerminatedPods").values())


def _retries(spec: JsonObject, status: JsonObject) -> int:
    """Count the failed Pods that were replaced.

    This excludes the last Pod of a failed index and of an unfilled slot.
    """
    ranges = _INDEXES.findall(text_at(status, "failedIndexes"))
    given_up = sum(max(int(last or first) - int(first), 0) + 1 for first, last in ranges)
    parallelism = count(spec, "parallelism") or 1
    remaining = (count(spec, "completions") or parallelism) - count(status, "succeeded") - given_up
    empty = max(min(parallelism, remaining) - count(status, "active"), 0)
    retries = max(count(status, "failed") - given_up - empty, 0)
    return min(retries, count(spec, "backoffLimit")) if "backoffLimit" in spec else retries


def _was_stopped(pod: JsonObject, state: State) -> bool:
    """Whether the Pod's deletion ended it. An eviction, a lack of memory and an earlier failure remain failures."""
    metadata = object_at(pod, "metadata")
    status = object_at(pod, "status")
    deadline = iso(text_at(metadata, "deletionTimestamp"))[0]
    if not deadline or text_at(status, "reason") or "DisruptionTarget" in conditions(status, "True"):
        return False
    containers = [*rows_of(status, "containerStatuses"), *rows_of(status, "initContainerStatuses")]
    ends = [object_at(row, "state", "terminated") for row in containers]
    if any(text_at(end, "reason") == "OOMKilled" for end in ends):
        return False
    requested = int(deadline) - count(metadata, "deletionGracePeriodSeconds") * 10**9
    failures = [
        (int(at), count(end, "exitCode"))
        for end in ends
        if count(end, "exitCode") and (at := iso(text_at(end, "finishedAt"))[0])
    ]
    if not failures:
        return not state.end and not any(object_at(row, "lastState") for row in containers)  # It never ran.
    # Times are whole seconds, and a TTL of zero deletes a failed Pod within the second of its failure.
    return all(at > requested or (at == requested and code in _SIGNALS) for at, code in failures)

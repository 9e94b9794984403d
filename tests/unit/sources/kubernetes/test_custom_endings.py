"""Custom resources that state their ending or their times in unusual places."""

import json

import pytest

from finality.sources.registry import source_by_name

START = "2026-05-04T02:01:00Z"
END = "2026-05-04T02:09:00Z"


def event_of(api, kind, status):
    box = {"apiVersion": api, "kind": kind, "metadata": {"name": "a", "uid": "u"}, "status": status}
    return source_by_name("kubernetes").map(json.dumps(box).encode(), ()).events[0]


def test_a_volcano_job_has_the_times_of_its_transitions():
    history = [{"status": "Running", "lastTransitionTime": START}, {"status": "Completed", "lastTransitionTime": END}]
    status = {"state": {"phase": "Completed", "lastTransitionTime": END}, "conditions": history}
    event = event_of("batch.volcano.sh/v1alpha1", "Job", status)
    assert event.phase == "SUCCEEDED"
    assert int(event.end) - int(event.start) == 480 * 10**9


@pytest.mark.parametrize(("times", "phase"), [({"completionTime": END}, "FAILED"), ({}, "RUNNING")])
def test_a_run_that_has_ended_without_completing_has_failed(times, phase):
    condition = {"type": "Completed", "status": "False", "reason": "NonZeroExitCode"}
    status = {"startTime": START, "conditions": [condition], **times}
    assert event_of("run.googleapis.com/v1", "Execution", status).phase == phase

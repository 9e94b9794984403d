"""Argo Workflows and their nodes: retries are attempts of their node, and what a node lacks is not invented."""

from __future__ import annotations

import base64
import gzip
import json
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import Reading, SourceSettings
from finality.sources.kubernetes.source import Kubernetes
from support.records.mapped_files import DATA
from support.records.sourced import Given, give

SOURCE = Kubernetes(SourceSettings())
OBJECTS = DATA / "kubernetes" / "objects.ndjson"
LINES = {json.loads(one.value).get("metadata", {}).get("uid", ""): one for one in SOURCE.read(OBJECTS)}
FAIL_FAST, DAG_RETRIES, DAG_FAIL, FAILED_RETRIES = "w-failfast", "w-retries", "w-running", "w-bare"


def workflow(line: str) -> dict[str, Any]:
    box: dict[str, Any] = json.loads(LINES[line].value)
    return box


def mapped(box: dict[str, Any]) -> Given:
    return give(SOURCE, Reading(json.dumps(box).encode()))


def nodes(given: Given) -> dict[str, Event]:
    """Events of nodes by their display name."""
    return {event.name: event for event in given.events if "/workflow-node" in event.job}


def of_line(line: str) -> dict[str, Event]:
    return nodes(give(SOURCE, LINES[line]))


def test_dag_disable_fail_fast_failed_though_d_and_e_succeeded() -> None:
    found = of_line(FAIL_FAST)
    assert give(SOURCE, LINES[FAIL_FAST]).events[0].phase == "FAILED"
    assert {name: found[name].phase for name in "ABCDE"} == dict.fromkeys("ABDE", "SUCCEEDED") | {"C": "FAILED"}
    assert (found["C"].attempt, found["B"].attempt) == (2, 1)
    assert [found[f"C({n})"].phase for n in (0, 1)] == ["FAILED", "FAILED"]


def test_dag_with_retries_is_active_though_its_label_says_failed() -> None:
    box = workflow(DAG_RETRIES)
    assert box["metadata"]["labels"]["workflows.argoproj.io/phase"] == "Failed"
    assert "phase" not in box["status"]
    event = give(SOURCE, LINES[DAG_RETRIES]).events[0]
    assert (event.phase, event.word) == ("RUNNING", "")


def test_a_retry_node_that_succeeded_at_its_third_attempt() -> None:
    step = of_line(DAG_RETRIES)["step1"]
    assert (step.phase, step.attempt) == ("SUCCEEDED", 3)


def test_attempts_are_jobs_of_another_kind_and_children_of_their_node() -> None:
    found = of_line(DAG_RETRIES)
    tries = [found[f"step1({n})"] for n in range(3)]
    assert [event.phase for event in tries] == ["FAILED", "FAILED", "SUCCEEDED"]
    assert {event.job.split("/")[3] for event in tries} == {"workflow-node-attempt"}
    assert {event.parent for event in tries} == {found["step1"].job}
    assert {event.root for event in found.values()} == {"default/kubernetes/default/workflow/w-retries"}


def test_failed_retries_started_years_after_they_finished_and_no_duration_is_negative() -> None:
    given = give(SOURCE, LINES[FAILED_RETRIES])
    found = nodes(given)
    pods = [found[name] for name in ("fail(0)", "fail(1)", "delayed-fail(0)", "delayed-fail(1)")]
    assert {(event.phase, event.start) for event in pods} == {("FAILED", "")}
    assert all(event.end for event in pods)
    assert given.unknown == ("times:end before start",) * 4


def test_a_running_retry_node_whose_last_attempt_failed_is_retrying() -> None:
    found = of_line(FAILED_RETRIES)
    assert (found["delayed-fail"].phase, found["delayed-fail"].attempt) == ("RETRYING", 2)
    assert (found["fail"].phase, found["fail"].attempt) == ("FAILED", 2)


def test_a_node_fails_while_its_workflow_runs_on() -> None:
    found = of_line(DAG_FAIL)
    assert (found["C"].phase, found["B"].phase) == ("FAILED", "SUCCEEDED")
    assert give(SOURCE, LINES[DAG_FAIL]).events[0].phase == "RUNNING"


def test_nodes_take_the_version_of_their_workflow() -> None:
    assert {event.revision for event in of_line(FAIL_FAST).values()} == {"401"}


@pytest.mark.parametrize("stop", ["Stop", "Terminate"])
def test_a_workflow_that_was_stopped_is_cancelled(stop: str) -> None:
    box = workflow(FAIL_FAST)
    box["spec"]["shutdown"] = stop
    event = mapped(box).events[0]
    assert (event.phase, event.reason, event.word) == ("CANCELLED", "USER", "Failed")
    box["status"] |= {"phase": "Running", "finishedAt": None}
    assert mapped(box).events[0].phase == "CANCELLING"


@pytest.mark.parametrize(
    ("phase", "kind", "expected", "reason"),
    [
        ("Skipped", "Pod", "SKIPPED", ""),
        ("Omitted", "Pod", "SKIPPED", "OMITTED"),
        ("Error", "Pod", "FAILED", "ERROR"),
        ("Running", "Suspend", "PAUSED", ""),
        ("Pending", "Pod", "PENDING", ""),
        ("Molten", "Pod", "UNKNOWN", ""),
    ],
)
def test_phases_of_nodes(phase: str, kind: str, expected: str, reason: str) -> None:
    box = workflow(FAIL_FAST)
    box["status"]["nodes"] = {"n-1": {"type": kind, "phase": phase, "displayName": "n"}}
    event = nodes(mapped(box))["n"]
    assert (event.phase, event.reason, event.word) == (expected, reason, phase)


def test_a_hook_is_not_an_attempt_of_a_retry_node() -> None:
    box = workflow(DAG_RETRIES)
    box["status"]["nodes"]["r11"]["nodeFlag"] = {"hooked": True}
    assert nodes(mapped(box))["step1"].attempt == 2


def test_packed_nodes_say_the_same_as_plain_ones() -> None:
    box = workflow(FAIL_FAST)
    plain = mapped(box)
    packed = base64.b64encode(gzip.compress(json.dumps(box["status"].pop("nodes")).encode())).decode()
    box["status"]["compressedNodes"] = packed
    assert mapped(box) == plain


def test_packed_nodes_that_do_not_unpack_or_unpack_too_far_are_rejected() -> None:
    box = workflow(FAIL_FAST)
    del box["status"]["nodes"]
    bomb = base64.b64encode(gzip.compress(b'{"a":"' + b"a" * (64 << 20) + b'"}')).decode()
    for packed, code in (("no base64!", "BAD_NODES"), ("AAAA", "BAD_NODES"), (bomb, "TOO_LARGE")):
        box["status"]["compressedNodes"] = packed
        assert mapped(box).code == code


def test_nodes_kept_in_a_database_are_reported() -> None:
    box = workflow(FAIL_FAST)
    del box["status"]["nodes"]
    box["status"]["offloadNodeStatusVersion"] = "fnv:784644190"
    assert mapped(box).unknown == ("nodes:offloaded",)


def test_nodes_that_a_stop_ended_are_cancelled_and_those_that_failed_before_it_are_not() -> None:
    box = workflow(FAIL_FAST)
    box["spec"]["shutdown"] = "Terminate"
    node = {"type": "Pod", "phase": "Failed", "finishedAt": "2020-05-06T16:15:59Z"}
    box["status"]["nodes"] = {
        "n-1": node | {"displayName": "C", "message": "Stopped with strategy 'Terminate'"},
        "n-2": node | {"displayName": "D", "message": "workflow shutdown with strategy:  Terminate"},
        "n-3": node | {"displayName": "E", "message": "Error (exit code 1)"},
    }
    found = nodes(mapped(box))
    assert {name: (found[name].phase, found[name].reason) for name in "CDE"} == {
        "C": ("CANCELLED", "USER"),
        "D": ("CANCELLED", "USER"),
        "E": ("FAILED", "ERROR"),
    }


def test_more_nodes_than_any_workflow_has_are_reported_and_do_not_cost_its_ending() -> None:
    box = workflow(FAIL_FAST)
    box["status"]["nodes"] = {str(number): {} for number in range(20_000)}
    given = mapped(box)
    assert ([event.phase for event in given.events], given.unknown) == (["FAILED"], ("nodes:too many",))


def test_the_list_of_argo_s_own_server_names_no_kind() -> None:
    box = workflow(FAIL_FAST)
    bare = {name: part for name, part in box.items() if name not in ("kind", "apiVersion")}
    page = {"metadata": {"resourceVersion": "5"}, "items": [bare]}
    assert SOURCE.looks_like(json.dumps(page).encode(), ())
    assert mapped(page) == mapped(box)

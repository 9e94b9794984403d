"""Argo Workflows and their nodes: retries are attempts of their node, and what a node lacks is not invented."""

from __future__ import annotations

import base64
import gzip
import json
from typing import Any

import pytest

from finality.core.event import Event
from finality.index.packed_entries import zstd
from finality.sources.base import Reading, SourceSettings
from finality.sources.kubernetes.source import Kubernetes
from support.records.mapped_files import DATA
from support.records.sourced import MappingResult, map_record

SOURCE = Kubernetes(SourceSettings())
OBJECTS = DATA / "kubernetes" / "objects.ndjson"
LINES = {json.loads(one.value).get("metadata", {}).get("uid", ""): one for one in SOURCE.read(OBJECTS)}
FAIL_FAST = "w-failfast"
DAG_RETRIES = "w-retries"
DAG_FAIL = "w-running"
FAILED_RETRIES = "w-bare"


def workflow(line: str) -> dict[str, Any]:
    box: dict[str, Any] = json.loads(LINES[line].value)
    return box


def mapped(box: dict[str, Any]) -> MappingResult:
    return map_record(SOURCE, Reading(json.dumps(box).encode()))


def nodes(given: MappingResult) -> dict[str, Event]:
    """Events of nodes by their display name."""
    return {event.name: event for event in given.events if "/workflow-node" in event.job}


def of_line(line: str) -> dict[str, Event]:
    return nodes(map_record(SOURCE, LINES[line]))


def test_dag_disable_fail_fast_failed_though_d_and_e_succeeded() -> None:
    found = of_line(FAIL_FAST)
    assert map_record(SOURCE, LINES[FAIL_FAST]).events[0].phase == "FAILED"
    assert {name: found[name].phase for name in "ABCDE"} == dict.fromkeys("ABDE", "SUCCEEDED") | {"C": "FAILED"}
    assert found["C"].attempt == 2
    assert found["B"].attempt == 1
    assert [found[f"C({n})"].phase for n in (0, 1)] == ["FAILED", "FAILED"]


def test_dag_with_retries_is_active_though_its_label_says_failed() -> None:
    box = workflow(DAG_RETRIES)
    assert box["metadata"]["labels"]["workflows.argoproj.io/phase"] == "Failed"
    assert "phase" not in box["status"]
    event = map_record(SOURCE, LINES[DAG_RETRIES]).events[0]
    assert event.phase == "RUNNING"
    assert event.word == ""


def test_a_retry_node_that_succeeded_at_its_third_attempt() -> None:
    step = of_line(DAG_RETRIES)["step1"]
    assert step.phase == "SUCCEEDED"
    assert step.attempt == 3


def test_attempts_are_jobs_of_another_kind_and_children_of_their_node() -> None:
    found = of_line(DAG_RETRIES)
    tries = [found[f"step1({n})"] for n in range(3)]
    assert [event.phase for event in tries] == ["FAILED", "FAILED", "SUCCEEDED"]
    assert {event.job.split("/")[3] for event in tries} == {"workflow-node-attempt"}
    assert {event.parent for event in tries} == {found["step1"].job}
    assert {event.root for event in found.values()} == {"default/kubernetes/default/workflow/w-retries"}


def test_failed_retries_started_years_after_they_finished_and_no_duration_is_negative() -> None:
    given = map_record(SOURCE, LINES[FAILED_RETRIES])
    found = nodes(given)
    pods = [found[name] for name in ("fail(0)", "fail(1)", "delayed-fail(0)", "delayed-fail(1)")]
    assert {(event.phase, event.start) for event in pods} == {("FAILED", "")}
    assert all(event.end for event in pods)
    assert given.unknown == ("times:end before start",) * 4


def test_a_running_retry_node_whose_last_attempt_failed_is_retrying() -> None:
    found = of_line(FAILED_RETRIES)
    assert found["delayed-fail"].phase == "RETRYING"
    assert found["delayed-fail"].attempt == 2
    assert found["fail"].phase == "FAILED"
    assert found["fail"].attempt == 2


def test_a_node_fails_while_its_workflow_runs_on() -> None:
    found = of_line(DAG_FAIL)
    assert found["C"].phase == "FAILED"
    assert found["B"].phase == "SUCCEEDED"
    assert map_record(SOURCE, LINES[DAG_FAIL]).events[0].phase == "RUNNING"


def test_nodes_take_the_version_of_their_workflow() -> None:
    assert {event.revision for event in of_line(FAIL_FAST).values()} == {"401"}


@pytest.mark.parametrize(
    ("stop", "actor", "reason"), [("Stop", "", "USER"), ("Terminate", "ops", "USER"), ("Terminate", "", "TERMINATED")]
)
def test_a_workflow_that_was_stopped_is_cancelled(stop: str, actor: str, reason: str) -> None:
    box = workflow(FAIL_FAST)
    box["metadata"]["labels"] = {"workflows.argoproj.io/actor": actor} if actor else {}
    box["spec"]["shutdown"] = stop
    event = mapped(box).events[0]
    assert event.phase == "CANCELLED"
    assert event.reason == reason
    assert event.word == "Failed"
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
    box["status"] |= {"phase": "Running", "nodes": {"n-1": {"type": kind, "phase": phase, "displayName": "n"}}}
    event = nodes(mapped(box))["n"]
    assert event.phase == expected
    assert event.reason == reason
    assert event.word == phase


def test_a_hook_is_not_an_attempt_of_a_retry_node() -> None:
    box = workflow(DAG_RETRIES)
    box["status"]["nodes"]["r11"]["nodeFlag"] = {"hooked": True}
    assert nodes(mapped(box))["step1"].attempt == 2


@pytest.mark.parametrize("compress", [gzip.compress, zstd.compress], ids=["gzip", "zstd"])
def test_compressed_nodes_map_like_plain_nodes(compress) -> None:
    box = workflow(FAIL_FAST)
    plain = mapped(box)
    packed = base64.b64encode(compress(json.dumps(box["status"].pop("nodes")).encode())).decode()
    box["status"]["compressedNodes"] = packed
    assert mapped(box) == plain


def test_workflow_keeps_its_state_if_compressed_nodes_are_corrupt_or_huge() -> None:
    box = workflow(FAIL_FAST)
    del box["status"]["nodes"]
    (alone,) = mapped(box).events
    assert alone.phase == "FAILED"
    large = b'{"a":"' + b"a" * (64 << 20) + b'"}'
    brotli = b"\x8b\x00\x80{}\x03"
    damaged = (brotli, zstd.compress(b"{}")[:-3], zstd.compress(b"{}")[:4] + b"\xff" * 9, gzip.compress(b"[]"))
    contents = (*damaged, gzip.compress(large, 1), zstd.compress(large))
    for packed in ("no base64!", "ü", *(base64.b64encode(content).decode() for content in contents)):
        box["status"]["compressedNodes"] = packed
        found = mapped(box)
        assert list(found.events) == [alone]
        assert found.unknown == ("nodes:unreadable",)


def test_nodes_kept_in_a_database_are_reported() -> None:
    box = workflow(FAIL_FAST)
    del box["status"]["nodes"]
    box["status"]["offloadNodeStatusVersion"] = "fnv:784644190"
    assert mapped(box).unknown == ("nodes:offloaded",)


def test_shutdown_cancels_nodes_but_keeps_earlier_failures() -> None:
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


def test_too_many_nodes_are_reported_and_workflow_state_is_kept() -> None:
    box = workflow(FAIL_FAST)
    box["status"]["nodes"] = {str(number): {} for number in range(20_000)}
    given = mapped(box)
    assert [event.phase for event in given.events] == ["FAILED"]
    assert given.unknown == ("nodes:too many",)


def test_argo_server_list_without_kind_is_recognized() -> None:
    box = workflow(FAIL_FAST)
    bare = {name: part for name, part in box.items() if name not in ("kind", "apiVersion")}
    page = {"metadata": {"resourceVersion": "5"}, "items": [bare]}
    assert SOURCE.looks_like(json.dumps(page).encode(), ())
    assert mapped(page) == mapped(box)

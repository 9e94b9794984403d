"""The steps of Prefect and Dagster keep their identity from one run to the next."""

from __future__ import annotations

import json

import pytest

from finality.client.prefect_relay import record_of
from finality.sources.declared.presets import preset_text
from finality.sources.registry import source_by_name
from support.records.declared_sources import source_in
from support.records.folded import folded


def related(role, ident, name=""):
    return {"prefect.resource.role": role, "prefect.resource.id": f"prefect.{role}.{ident}"} | (
        {"prefect.resource.name": name} if name else {}
    )


@pytest.mark.parametrize("is_relayed", [False, True])
@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("tags", [[], ["a", "b", "c", "d"]])
def test_a_prefect_task_has_the_series_of_its_function_and_its_flow_run_as_parent(tags, is_nested, is_relayed):
    resource = {"resource.id": "prefect.task-run.t", "resource.name": "load-390", "state-type": "FAILED"}
    event = {
        "id": "e",
        "event": "prefect.task-run.Failed",
        "occurred": "2026-05-04T02:00:00+00:00",
        "resource": {f"prefect.{name}": value for name, value in (resource | {"state-name": "Failed"}).items()},
        "related": [
            *(related("tag", tag) for tag in tags),
            related("flow-run", "r", "brave-otter"),
            *[related("task-run", "outer", "outer-1f2")] * is_nested,
            related("flow", "f", "etl"),
        ],
        "payload": {"task_run": {"task_key": "load-1a2b3c4d", "tags": tags}, "validated_state": {"data": "private"}},
    }
    sent = json.dumps(record_of(event) if is_relayed else event).encode()
    (found,) = source_in(preset_text("prefect")).map(sent, ()).events
    assert found.name == "load-390"
    assert found.series == "etl.load"
    assert found.parent == "default/prefect/default/flow-run/r"
    assert (b"private" in sent) != is_relayed


@pytest.mark.parametrize("is_relayed", [False, True])
def test_the_tags_of_a_task_do_not_hide_its_flow_in_prefect_3_4(is_relayed):
    resource = {"resource.id": "prefect.task-run.t", "state-type": "FAILED", "state-name": "Failed"}
    event = {
        "id": "e",
        "event": "prefect.task-run.Failed",
        "occurred": "2026-05-04T02:00:00+00:00",
        "resource": {f"prefect.{name}": value for name, value in resource.items()},
        "related": [related("flow-run", "r", "brave-otter"), related("flow", "f", "etl")],
        "payload": {"task_run": {"task_key": "load-1a2b3c4d", "tags": ["a", "b"]}},
    }
    sent = json.dumps(record_of(event) if is_relayed else event).encode()
    (found,) = source_in(preset_text("prefect")).map(sent, ()).events
    assert found.series == "etl.load"
    assert found.parent == "default/prefect/default/flow-run/r"


def test_dagster_assets_that_share_a_run_id_are_separate_jobs():
    presumed = {"errorMessage": {"message": "asset planned for run, run failed before materialization"}}
    steps = [("raw", "START"), ("clean", "START"), ("raw", "COMPLETE"), ("clean", "FAIL"), ("raw", "FAIL")]
    events = []
    for second, (asset, kind) in enumerate(steps):
        record = {
            "eventType": kind,
            "eventTime": f"2026-05-04T02:00:0{second}Z",
            "producer": "https://github.com/OpenLineage/OpenLineage/tree/0.2.1/integration/dagster",
            "run": {"runId": "r", "facets": presumed if kind == "FAIL" else {}},
            "job": {"namespace": "shop", "name": asset},
            "outputs": [{"namespace": "shop", "name": asset}],
        }
        events += source_by_name("openlineage").map(json.dumps(record).encode(), ()).events
    assert {key.rpartition("%2F")[2]: job.phase for key, job in folded(events).items()} == {
        "raw": "SUCCEEDED",
        "clean": "FAILED",
    }
    assert {(event.series, event.parent) for event in events} == {
        (f"shop.{asset}", "default/openlineage/default/run/r") for asset in ("raw", "clean")
    }

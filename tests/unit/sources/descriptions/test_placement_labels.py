"""Sources say where, from what and for whom a run ran, from fold version 3 on."""

from __future__ import annotations

import json

import pytest

from finality.sources.base import SourceSettings
from finality.sources.registry import source_by_name

AT = "2026-03-02T00:00:{:02d}Z"
META = {"uid": "u", "name": "a"}
POD = {"nodeName": "n3", "containers": [{"image": "app:2"}], "nodeSelector": {"topology.kubernetes.io/zone": "b"}}
BOUND = {"conditions": [{"type": "PodScheduled", "status": "True", "lastTransitionTime": AT.format(10)}]}
KUEUE = {**META, "labels": {"kueue.x-k8s.io/queue-name": "gpu"}}
STEP = {"nodes": {"s": {"type": "Pod", "phase": "Failed", "hostNodeName": "n3"}}}
RUN = {"id": 1, "status": "queued", "head_sha": "abc"}
ACTIONS = [{"causes": [{"userId": "kim"}]}, {"lastBuiltRevision": {"SHA1": "abc"}}]
AIRFLOW = {"taskInstance": {"pool": "etl"}, "task": {"queue": "gpu", "run_as_user": "kim"}}
LINEAGE = {"eventType": "START", "eventTime": AT.format(0)}
SLURM = {"jobid": 1, "state": "FAILED", "@submit": AT.format(0), "@end": AT.format(20)}
CASES = [
    (
        "kubernetes",
        {"apiVersion": "v1", "kind": "Pod", "metadata": META, "spec": POD, "status": BOUND},
        {"node": "n3", "zone": "b", "image": "app:2", "bound_at": "1772409610"},
    ),
    (
        "kubernetes",
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": KUEUE, "spec": {"template": {"spec": POD}}},
        {"node": "n3", "zone": "b", "image": "app:2", "queue": "gpu"},
    ),
    ("kubernetes", {"kind": "Workflow", "metadata": META, "status": STEP}, {"node": "n3"}),
    ("github", {"workflow_run": {**RUN, "actor": {"login": "kim"}}}, {"commit": "abc", "user": "kim"}),
    (
        "github",
        {"workflow_job": {**RUN, "run_id": 2, "runner_name": "n3", "labels": ["linux", "gpu"]}},
        {"commit": "abc", "node": "n3", "queue": "gpu,linux"},
    ),
    (
        "gitlab",
        {
            **{"object_kind": "build", "build_id": 1, "build_status": "failed", "sha": "abc"},
            **{"runner": {"description": "n3"}, "user": {"username": "kim"}},
        },
        {"commit": "abc", "node": "n3", "user": "kim"},
    ),
    (
        "jenkins",
        {
            "number": 1,
            "url": "https://ci.example.com/job/a/1/",
            "result": "SUCCESS",
            "builtOn": "n3",
            "actions": ACTIONS,
        },
        {"commit": "abc", "node": "n3", "user": "kim"},
    ),
    (
        "openlineage",
        {
            **LINEAGE,
            "run": {"runId": "r", "facets": {"airflow": AIRFLOW}},
            "job": {"name": "a", "facets": {"sourceCodeLocation": {"version": "abc"}}},
        },
        {"commit": "abc", "pool": "etl", "queue": "gpu", "user": "kim"},
    ),
    (
        "slurm",
        {**SLURM, "@eligible": AT.format(10), "nodes": "n3", "username": "kim"},
        {"node": "n3", "user": "kim", "eligible_at": "1772409610"},
    ),
    ("slurm", {**SLURM, "@eligible": AT.format(0), "nodes": ""}, {}),
    ("google-borg", b"5,,7,0,1306108,1,kim,0,2,,,,", {"node": "1306108", "user": "kim"}),
]
PLACEMENT = {key for _, _, added in CASES for key in added}


@pytest.mark.parametrize(("name", "record", "added"), CASES)
def test_a_record_gives_exactly_these_placement_labels_and_metrics(name, record, added):
    value = record if isinstance(record, bytes) else json.dumps(record).encode()
    source = source_by_name(name, SourceSettings())
    event = source.map(value, ()).events[-1]
    assert {key: text for key, text in (event.labels | event.metrics).items() if key in PLACEMENT} == added


def test_a_users_label_of_the_same_name_stays():
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {**META, "labels": {"node": "mine"}}, "spec": POD}
    assert source_by_name("kubernetes").map(json.dumps(pod).encode(), ()).events[0].labels["node"] == "mine"

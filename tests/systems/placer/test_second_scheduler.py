"""A real kube-scheduler with the placer as its extender, on 50 nodes in three zones.

The scheduler's arguments and configuration, the certificates and both service accounts are those of the Helm chart.
"""

from __future__ import annotations

import json
import signal
import subprocess
import time
import tomllib
from base64 import b64decode
from collections import Counter
from contextlib import closing

import httpx
import msgspec
import pytest
import yaml

from finality.core.notes import note_key
from finality.core.results.node_reports import NODES, NodeReport
from finality.kafka.notes_topic import SharedNotes
from support.servers.environments import clean_variables, conda_programs
from support.systems.daemons import Daemons
from support.tree import ROOT
from support.waiting import until
from systems.placer.placed_site import add_node, add_pod, pod_spec

VALUES = {
    "setup": {"enabled": False},
    "placer": {"enabled": True, "scheduler": {"image": "example.invalid/kube-scheduler:1"}},
}
FAST = {"finality.dev/class": "fast", "finality.dev/delay-ms": "30", "finality.dev/metric.precision": "0.95"}
LABELS = {  # The other nodes are slow.
    1: FAST,
    3: FAST | {"nvlink-aware": "true"},
    4: FAST,
    6: FAST | {"finality.dev/class": "quantised", "finality.dev/metric.precision": "0.9"},
    7: {"pool": "pair"},
    9: {"pool": "pair"},
    10: {"pool": "spot", "karpenter.sh/capacity-type": "spot"},
}
POLICY = {
    "policy_id": "latency-critical-v2",
    "scope": ["namespace:ml-inference"],
    "constraints": {"max_end_to_end_delay_ms": 42, "allowed_precision_drop_percent": 0.8},
    "actions": [
        {"type": "topology_aware_placement", "param": "nvlink-aware"},
        {"type": "preemptible_fallback", "timeout_sec": 3},
    ],
}
SPOT = """apiVersion: finality.dev/v1alpha1
kind: Policy
metadata: {name: spot, namespace: spot}
spec: {scope: ["namespace:spot"], actions: [{type: preemptible_fallback, timeout_sec: 3}]}
"""


class Scene:
    def __init__(self, cluster, placed, daemons):
        self.cluster = cluster
        self.placed = placed
        self._daemons = daemons
        folder = placed.folder
        own = cluster.namespace("finality")
        (folder / "values.json").write_text(json.dumps(VALUES))
        helm = [conda_programs("kubernetes-helm", "4.2") / "helm", f"--kubeconfig={cluster.kubeconfig}", "-n", own]
        command = [*helm, "install", "f", ROOT / "deploy" / "helm", "-f", folder / "values.json"]
        done = subprocess.run(command, env=clean_variables() | {"HOME": str(folder)}, capture_output=True, check=False)
        assert done.returncode == 0, done.stderr
        for name, content in cluster.request("GET", f"/api/v1/namespaces/{own}/secrets/f-placer")["data"].items():
            (folder / name).write_bytes(b64decode(content))
        secret = cluster.request("GET", f"/api/v1/namespaces/{own}/secrets/f-config")["data"]["finality.toml"]
        table = tomllib.loads(b64decode(secret).decode())["placement"]
        files = "".join(f'{key} = "{table[key]}"\n' for key in ("cert_file", "key_file", "ca_file"))
        logins = {
            n: cluster.write_kubeconfig(n, {"token": cluster.token_of(own, f"f-{n}")}) for n in ("placer", "scheduler")
        }
        tables = f'retry_after = "5s"\nzones.c.cpu = 6\nclusters.k8s.kubeconfig = "{logins["placer"]}"\n'
        tables += (
            f'[kubernetes]\nenabled = true\ncontroller = false\nresources = []\nkubeconfig = "{cluster.kubeconfig}"\n'
        )
        placed.configure(
            files.replace("/etc/placer", str(folder)) + tables + 'namespaces = ["train"]\n', scheme="https"
        )
        text = cluster.request("GET", f"/api/v1/namespaces/{own}/configmaps/f-scheduler")["data"]["scheduler.yaml"]
        text = text.replace("f-placer.finality.svc:8092", f"127.0.0.1:{placed.port}").replace(
            "/etc/placer", str(folder)
        )
        config = yaml.safe_load(text) | {"clientConnection": {"kubeconfig": str(logins["scheduler"])}}
        (folder / "scheduler.yaml").write_text(json.dumps(config))
        deployment = cluster.request("GET", f"/apis/apps/v1/namespaces/{own}/deployments/f-scheduler")
        words = [
            word.replace("/etc/scheduler", str(folder))
            for word in deployment["spec"]["template"]["spec"]["containers"][0]["args"]
        ]
        daemons.start(
            "scheduler", [conda_programs("kubernetes-server", "1.34") / "kube-scheduler", *words, "--secure-port=0"]
        )

    def pods(self, namespace):
        return {
            pod["metadata"]["name"]: pod
            for pod in self.cluster.request("GET", f"/api/v1/namespaces/{namespace}/pods")["items"]
        }

    def node_of(self, namespace, name):
        def said():
            return f"{self.pods(namespace)[name]['status']}, {self._daemons.logs()}"

        return until(lambda: self.pods(namespace)[name]["spec"].get("nodeName"), said)

    def place(self, namespace, name, **more):
        add_pod(self.cluster, namespace, name, **more)
        return self.node_of(namespace, name)

    def refusal_of(self, namespace, name):
        return until(lambda: self.pods(namespace)[name]["status"].get("conditions"), name)[0].get("message", "")

    def run_job(self, code, **spec):
        """Run one Job of the series train/model to its outcome, and return its node and key."""
        template = {"spec": pod_spec(nodeSelector={"pool": "pair"}, **spec)}
        job = {"metadata": {"generateName": "model-"}, "spec": {"backoffLimit": 0, "template": template}}
        made = self.cluster.request("POST", "/apis/batch/v1/namespaces/train/jobs", job)["metadata"]
        (pod,) = self.cluster.open_pods("train", made["name"])
        node = self.node_of("train", pod["metadata"]["name"])
        key = f"train/kubernetes/default/job/{made['uid']}"
        self.cluster.end_pod(pod, code)
        until(
            lambda: self.placed.request("GET", f"jobs/{key}/contract-state").json().get("outcome"),
            f"the outcome of {key}",
        )
        return node, key


@pytest.fixture
def scene(cluster, placed):
    for number in range(50):
        labels = {"finality.dev/delay-ms": "80", **LABELS.get(number, {})}
        add_node(cluster, f"node-{number:02}", "abc"[number % 3], "64" if number in (6, 7) else "8", **labels)
    for name in ("train", "stable", "ml-inference", "spot", "zoned", "alone"):
        cluster.namespace(name)
    with closing(Daemons(placed.folder, clean_variables())) as daemons:
        yield Scene(cluster, placed, daemons)
        daemons.stop("scheduler", signal.SIGKILL)


def annotations_steer(scene):
    notes = SharedNotes({"primary": scene.placed.kafka()}, scene.placed.names)
    now = time.time_ns()
    for name, hours, drift in (("node-12", 9, 0.05), ("node-13", 2, 0.05), ("node-15", 9, 0.4)):
        seconds = hours * 3_600
        report = NodeReport(node=name, at=now // 10**6, stable_seconds=60, mean_stable_seconds=seconds, cpu_drift=drift)
        notes.notes.put_note(note_key(NODES.kind, name), msgspec.to_builtins(report), now)
    notes.write()
    time.sleep(2)
    for number, prefix in enumerate(("finality.dev", "scheduler.k8s.io", "finality.dev")):
        wanted = {"require-stable-resources": "true", "min-remaining-lifetime-hours": "6"}
        wanted |= {"exclude-node-if-cpu-drift-above": "0.15"}
        assert (
            scene.place("stable", f"p{number}", annotations={f"{prefix}/{k}": v for k, v in wanted.items()})
            == "node-12"
        )
    add_pod(scene.cluster, "stable", "typo", annotations={"finality.dev/require-stable-resources": "ture"})
    assert "Finality: the annotation require-stable-resources is 'ture'" in scene.refusal_of("stable", "typo")


def policies_steer(scene):
    placed = scene.placed
    until(lambda: len(placed.request("GET", "quotas").json()["zones"]) == 3, "the placer's report")
    refused = placed.request("POST", "/v1/policy/elastic", POLICY | {"constraints": {"max_end_to_end_delay_ms": 5}})
    assert refused.status_code == 400
    assert "allows a delay of at most 5 ms; class default declares a delay of 80 ms;" in refused.json()["detail"]
    assert placed.request("POST", "/v1/policy/elastic", POLICY).json()["warnings"] == []
    (placed.folder / "spot.yaml").write_text(SPOT)
    assert "+ policy spot/spot" in placed.command("apply", "-f", "spot.yaml").err
    placed.command("diff", "-f", "spot.yaml")
    assert "latency-critical-v2" in placed.command("audit").out
    time.sleep(1)
    nodes = [scene.place("ml-inference", f"p{number}", cpu="4") for number in range(4)]
    assert nodes[:2] == ["node-03"] * 2, "the preferred label comes first"
    assert set(nodes[2:]) == {"node-01", "node-04"}, "the large node is fast enough, but loses precision"
    add_pod(scene.cluster, "spot", "patient", nodeSelector={"pool": "spot"})
    assert "it is preemptible, and the job has waited less than 3 s" in scene.refusal_of("spot", "patient")


def a_failing_node_is_avoided_and_tried_again(scene):
    assert scene.run_job(0)[0] == "node-07", "without evidence, the large node wins"
    for _ in range(2):
        scene.run_job(1, nodeName="node-07")
    failed_at = time.monotonic()
    time.sleep(1)
    node, key = scene.run_job(0)
    assert node == "node-09"
    text = scene.placed.command("jobs", "explain", key).out
    assert "filtered out node-07: the last 2 runs of this series missed their contract there" in text
    assert "└ bound on node-09 in cluster k8s, " in text
    assert {scene.run_job(0)[0] for _ in range(5)} == {"node-09"}
    time.sleep(max(1, failed_at + 6 - time.monotonic()))
    assert scene.run_job(0)[0] == "node-07"


def a_burst_stays_within_the_zones_quota(scene):
    for number in range(12):
        add_pod(scene.cluster, "zoned", f"p{number}", nodeSelector={"topology.kubernetes.io/zone": "c"})

    def states():
        rows = [pod["status"].get("conditions", [{}])[0] for pod in scene.pods("zoned").values()]
        return Counter("full" if "quota of zone c" in row.get("message", "") else row.get("status") for row in rows)

    until(lambda: states() == {"True": 6, "full": 6}, lambda: f"six Pods to fit: {states()}")


def nothing_is_evicted_for_a_pod_that_the_placer_would_refuse(scene):
    """The urgent Pod needs all of node-10, where the Pod spot/patient runs, and its annotation is invalid."""
    priority = {"metadata": {"name": "urgent"}, "value": 1_000}
    scene.cluster.request("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", priority)
    invalid = {"finality.dev/require-stable-resources": "ture"}
    add_pod(scene.cluster, "stable", "urgent", "8", invalid, priorityClassName="urgent", nodeSelector={"pool": "spot"})
    assert "Insufficient cpu" in scene.refusal_of("stable", "urgent")
    assert "nominatedNodeName" not in scene.pods("stable")["urgent"]["status"]
    assert "deletionTimestamp" not in scene.pods("spot")["patient"]["metadata"]


def test_evidence_policies_and_quotas_steer_pods_and_the_scheduler_survives_the_placer(scene):
    placed = scene.placed
    placed.start_site("kubernetes")
    placer = placed.start_placer()
    placed.apply_contract("train")
    with pytest.raises(httpx.TransportError):  # The port accepts only clients with a certificate.
        httpx.post(
            f"https://127.0.0.1:{placed.port}/claims/list", json={"tenants": None}, verify=False, trust_env=False
        )
    assert placed.claims() == {}
    a_burst_stays_within_the_zones_quota(scene)
    annotations_steer(scene)
    policies_steer(scene)
    a_failing_node_is_avoided_and_tried_again(scene)
    assert scene.node_of("spot", "patient") == "node-10"
    counts = {row["result"]: value for row, value in placer.metric("finality_placer_decisions_total")}
    assert counts["bound"] == 22
    assert counts["unbound"] == 0
    assert placed.claims() == {}
    nothing_is_evicted_for_a_pod_that_the_placer_would_refuse(scene)

    placer.process.kill()
    assert all(scene.place("alone", f"p{number}") for number in range(3))
    placed.config.write_text(placed.config.read_text().replace("retry_after", "advise = true\nretry_after"))
    placed.start_placer()
    wanted = {"finality.dev/require-stable-resources": "true"}
    assert scene.place("alone", "advised", annotations=wanted, nodeSelector={"pool": "spot"}) == "node-10"
    until(
        lambda: (
            "└ advice: no node; bound to node-10" in placed.command("decisions", "show", "--job", "alone/advised").out
        ),
        "advice",
    )

"""`finality serve` at a real Kubernetes API server. `tests/systems` has the long tests.

The CRDs of Argo, Tekton and Ray are minimal ones of our own. The test stands in for their controllers.
"""

from __future__ import annotations

import json

import pytest
import yaml

from support.systems.kubernetes_cluster import running_cluster
from support.tree import ROOT
from support.waiting import until
from systems.kubernetes.test_applied_resources import SPEC, contracts, has_status, resource
from systems.kubernetes.test_watched_jobs import cron_job
from systems.kubernetes.watched_site import SITE, config_for, create_job, events_of, shows

pytestmark = pytest.mark.release
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
KINDS = {
    "Workflow": "argoproj.io/v1alpha1/workflows",
    "PipelineRun": "tekton.dev/v1/pipelineruns",
    "TaskRun": "tekton.dev/v1/taskruns",
    "RayJob": "ray.io/v1/rayjobs",
}


@pytest.fixture
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cluster")) as made:
        for path in ROOT.glob("schemas/*.crd.yaml"):
            made.request("POST", CRDS, yaml.safe_load(path.read_text()))
        yield made


def path_of(kind, name=""):
    api, _, plural = KINDS[kind].rpartition("/")
    return f"/apis/{api}/namespaces/team/{plural}/{name}".rstrip("/")


def define(cluster, kind):
    group, version, plural = KINDS[kind].split("/")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": version, "served": True, "storage": True, "schema": schema}]
    spec = {"group": group, "scope": "Namespaced", "names": {"plural": plural, "kind": kind}, "versions": versions}
    cluster.request("POST", CRDS, {"metadata": {"name": f"{plural}.{group}"}, "spec": spec})
    until(lambda: cluster.http.get(path_of(kind)).is_success, f"the CRD of {kind}")


def create(cluster, kind, name, status):
    head = {"apiVersion": KINDS[kind].rpartition("/")[0], "kind": kind, "metadata": {"name": name}}
    cluster.request("POST", path_of(kind), head | {"spec": {}, "status": status})


def tekton(status, reason, message=""):
    return {"conditions": [{"type": "Succeeded", "status": status, "reason": reason, "message": message}]}


def test_jobs_contracts_and_custom_resources_are_followed_across_a_restart(cluster, serve, stack1, tmp_path):
    space = cluster.namespace("team")
    define(cluster, "Workflow")
    config = config_for(tmp_path, stack1, cluster.kubeconfig, [space], f"resources = {list(KINDS.values())}\n")
    site = serve(config)
    site.runs(*SITE, "kubernetes")
    step = {"id": "flow-1", "name": "flow.load", "displayName": "load", "type": "Pod", "phase": "Running"}
    create(cluster, "Workflow", "flow", {"phase": "Running", "nodes": {"flow-1": step}})
    shows(site, space, "phase", {"flow": "RUNNING", "load": "RUNNING"})

    for kind in ("PipelineRun", "TaskRun", "RayJob"):  # The collector has already found these CRDs missing.
        define(cluster, kind)
    create(cluster, "PipelineRun", "pipeline", tekton("Unknown", "Running"))
    create(cluster, "TaskRun", "task", tekton("True", "Succeeded"))
    for name in ("ray", "ray-deleted"):
        create(cluster, "RayJob", name, {"jobStatus": "RUNNING", "jobDeploymentStatus": "Running"})
    applied = f"/apis/finality.dev/v1alpha1/namespaces/{space}/statefuljobs"
    cluster.request("POST", applied, json.loads(resource(space, "nightly", SPEC)))
    cluster.request("POST", f"/apis/batch/v1/namespaces/{space}/cronjobs", cron_job("yearly", schedule="0 5 1 1 *"))
    has_status(cluster, space, "nightly", "Applied")
    for name in ("nightly-1", "unobserved"):
        create_job(cluster, space, name)
    cluster.end_pod(cluster.open_pods(space, "nightly-1")[0], 137, "OOMKilled")
    assert "OOMKilled" in shows(site, space, "outcome", {"nightly-1": "VIOLATED"})["nightly-1"]["message"]
    has_status(cluster, space, "nightly", "Applied", lastOutcome="VIOLATED", lastRun="nightly-1")
    until(lambda: events_of(cluster, space, "ContractMissed"), "the Event")
    assert [name.split("-")[:2] for name in contracts(config)] == [["team/cronjob", "yearly"], ["team/nightly"]]

    shows(site, space, "phase", dict.fromkeys(("pipeline", "ray", "ray-deleted"), "RUNNING") | {"task": "SUCCEEDED"})
    cluster.request("PATCH", path_of("PipelineRun", "pipeline"), {"status": tekton("False", "Failed", "lint failed")})
    assert "lint failed" in shows(site, space, "phase", {"pipeline": "FAILED"})["pipeline"]["message"]
    assert site.metric("finality_kubernetes_broken_watches")[0][1] == 0

    site.process.stop()
    cluster.end_pod(cluster.open_pods(space, "unobserved")[0], 0)
    failed = {"phase": "Failed", "message": "no input"}
    cluster.request("PATCH", path_of("Workflow", "flow"), {"status": failed | {"nodes": {"flow-1": failed}}})
    cluster.request(
        "PATCH", path_of("RayJob", "ray"), {"status": {"jobStatus": "SUCCEEDED", "jobDeploymentStatus": "Complete"}}
    )
    cluster.request("DELETE", path_of("RayJob", "ray-deleted"))
    site = serve(config)
    ended = dict.fromkeys(("unobserved", "ray"), "SUCCEEDED") | dict.fromkeys(("flow", "load"), "FAILED")
    shows(site, space, "phase", ended | {"ray-deleted": "CANCELLED"})
    cluster.request("POST", applied, json.loads(resource(space, "weekly", SPEC | {"selector": {"job": "weekly-*"}})))
    has_status(cluster, space, "weekly", "Applied")
    writes = site.metric("finality_kubernetes_status_writes_total")
    assert writes[0][1] == 1, "the status of nightly has not changed, so only that of weekly is written"

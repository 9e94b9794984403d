"""Reruns of Jobs on a real API server, which `kubectl get --watch` reports to `finality serve`."""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from finality.features.actions.action_request import Order
from finality.features.actions.targets import ExecutionContext, carry_out
from finality.settings import ActionOptions
from serve.conftest import serve
from support.api.order_case import action_of
from support.cases.running import launch
from support.command import finality
from support.servers.environments import conda_programs
from support.systems.acting_site import ActingSite
from support.systems.kubernetes_cluster import Cluster, job_manifest, running_cluster
from support.waiting import until

__all__ = ["serve"]

WITHOUT_EXECUTOR = ("--only", "reconciler,ingest,projector,copier,api")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with running_cluster(tmp_path_factory.mktemp("cluster")) as made:
        yield made


class Space:
    """A namespace, and an account that has only the permissions that the manual lists."""

    def __init__(self, cluster: Cluster, name: str, folder: Path) -> None:
        self.cluster = cluster
        self.name = cluster.namespace(name)
        self.jobs = f"/apis/batch/v1/namespaces/{name}/jobs"
        cluster.kubectl("-n", name, "create", "role", "rerun", "--verb=get,create", "--resource=jobs")
        cluster.kubectl("-n", name, "create", "rolebinding", "r", "--role=rerun", f"--serviceaccount={name}:default")
        (folder / "token").write_text(cluster.token_of(name, "default"))
        self.access = {"url": cluster.url, "caFile": str(cluster.ca_file), "token": {"file": str(folder / "token")}}
        self.copy = {"kubernetes": {**self.access, "copy": True}, "scope": {"labels.namespace": [name], "name": ["*"]}}
        self.tables = f'[actions]\ntargets = ["{cluster.url}"]\n'
        kubectl = f"'{conda_programs('kubernetes-client', '1.34')}/kubectl' --kubeconfig='{cluster.kubeconfig}'"
        self.watch = f"{kubectl} --cache-dir=cache -n {name} get jobs -w --output-watch-events -o json"

    def fail(self, name: str, team: str = "data") -> str:
        """Create a Job and let it fail. Returns its key."""
        manifest = job_manifest(name, {"team": team})
        manifest["spec"]["template"]["spec"]["containers"][0]["args"] = ["${HOME}", "${id}"]
        uid = self.cluster.request("POST", self.jobs, manifest)["metadata"]["uid"]
        self.end(1, name)
        return f"default/kubernetes/default/job/{uid}"

    def end(self, code: int, job: str = "") -> None:
        (pod,) = self.cluster.open_pods(self.name, job)
        assert pod["spec"]["containers"][0]["args"] == ["${HOME}", "${id}"]
        self.cluster.end_pod(pod, code)

    def reruns(self) -> list[dict[str, Any]]:
        return self.cluster.request("GET", f"{self.jobs}?labelSelector=finality.dev/order")["items"]


def test_a_copy_is_the_next_attempt_within_one_budget(serve, stack1, cluster: Cluster, tmp_path: Path) -> None:
    space = Space(cluster, "chains", tmp_path)
    misspelt = job_manifest("any", backofLimit=0)
    actions = {
        "copy": space.copy,
        "misspelt": {"kubernetes": {**space.access, "namespace": space.name, "job": misspelt}},
    }
    with closing(ActingSite(stack1, tmp_path, space.tables, actions)) as site:
        site.start(serve)
        site.contract("data", {"source": "kubernetes", "kind": "job"}, "copy")
        site.feed("kubernetes", space.watch)

        repaired = space.fail("repaired")
        space.end(0)
        assert len(site.wait_for_outcome(repaired, "SATISFIED", 2)["reruns"]) == 1
        assert [job["metadata"]["labels"]["team"] for job in space.reruns()] == ["data"]

        hopeless = space.fail("hopeless")
        space.end(1)
        space.end(1)
        site.wait_for_outcome(hopeless, "VIOLATED", 3)
        assert [row["state"] for row in site.requests(hopeless)] == ["done", "done"]

        values = ("--set", "name=hopeless", "--set", f"labels.namespace={space.name}")
        assert "dry run" in site.command("actions", "try", "copy", "--job", hopeless, *values, "--json")
        tried = finality("--config", site.config, "actions", "try", "misspelt", "--job", hopeless, folder=tmp_path)
        assert tried.code == 1, tried
        assert "backofLimit" in tried.err, tried
        assert len(space.reruns()) == 3


def test_an_operator_reruns_a_job_and_another_approves(serve, stack1, cluster: Cluster, tmp_path: Path) -> None:
    space = Space(cluster, "approved", tmp_path)
    actions = {"careful": {**space.copy, "approval": {"expires": "5m"}}}
    with closing(ActingSite(stack1, tmp_path, space.tables, actions)) as site:
        site.start(serve)
        site.feed("kubernetes", space.watch)
        job = space.fail("by-hand")
        site.wait_for_outcome(job, "VIOLATED", 1)
        site.command("jobs", "rerun", job)
        (request,) = until(lambda: site.requests(job), "the request")
        assert request["state"] == "awaiting approval"
        assert space.reruns() == []
        site.command("actions", "approve", request["id"], "--owner", "on-call")
        space.end(0)
        site.wait_for_outcome(job, "SATISFIED", 2)
        (request,) = site.requests(job)
        assert request["state"] == "done"
        assert request["approval"]["by"] == "on-call"
        assert len(space.reruns()) == 1


def test_crashes_and_a_failover_add_no_rerun(serve, stack1, cluster: Cluster, tmp_path: Path) -> None:
    space = Space(cluster, "crashes", tmp_path)
    with closing(ActingSite(stack1, tmp_path, space.tables, {"copy": space.copy}, ("primary", "dr"))) as site:
        site.start(serve, *WITHOUT_EXECUTOR)
        dr = serve(site.config, site="dr")
        site.contract("data", {"source": "kubernetes", "kind": "job"}, "copy")
        site.feed("kubernetes", space.watch)

        def crash_at(step: str) -> None:
            trap = ("--at", f"order.{step}:1:kill")
            launch(tmp_path / f"{step}.log", "executor", site.config, *trap).assert_exits(-signal.SIGKILL)

        job = space.fail("hopeless")
        for step, count in (("begun", 0), ("answered", 1), ("told", 1)):
            crash_at(step)
            assert len(space.reruns()) == count, step
        space.end(1)
        crash_at("answered")
        assert len(space.reruns()) == 2
        until(lambda: dr.get(f"jobs/{job}/history"), "the job at the second site")

        site.served.process.kill()
        site.close()
        site.command("site", "takeover", "--forced", "--accept-fork")
        site.served = dr
        site.feed("kubernetes", space.watch)
        site.has_requests(job, "done", "done")
        space.end(1)
        site.wait_for_outcome(job, "VIOLATED", 3)
        assert len(space.reruns()) == 2


def test_a_deployment_is_restarted_once_and_not_by_a_dry_run(cluster: Cluster, tmp_path: Path) -> None:
    space = Space(cluster, "restarts", tmp_path)
    for words in (
        "deployment api --image=example.invalid/api:1",
        "role restart --verb=patch --resource=deployments",
        f"rolebinding restart --role=restart --serviceaccount={space.name}:default",
    ):
        cluster.kubectl("-n", space.name, "create", *words.split())
    action = action_of(f"kubernetes: {json.dumps({**space.access, 'restart': {'deployment': 'api'}})}")
    order = Order(
        "rerun", 1, ("c", "v"), "1", "ab" * 16, f"{space.name}/b/c/d/e", "1", labels={"namespace": space.name}
    )
    options = ActionOptions(targets=(cluster.url,))
    deployment = f"/apis/apps/v1/namespaces/{space.name}/deployments/api"
    for is_rehearsal, generation in ((True, 1), (False, 2), (False, 2)):
        until(
            lambda dry=is_rehearsal: carry_out(action, ExecutionContext(options, action.spec, order, dry)).ok,
            "the restart",
        )
        assert cluster.request("GET", deployment)["metadata"]["generation"] == generation

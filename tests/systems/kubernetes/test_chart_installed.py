"""The chart under a real Helm at a real API server. The tests run its processes themselves, with its accounts."""

from __future__ import annotations

import json
import subprocess
from base64 import b64decode

import pytest

from serve.own_topics import command
from support.released_source import LAST_RELEASE, unpack_source
from support.servers.environments import clean_variables, conda_programs
from support.servers.kafka_case import fresh_name
from support.systems.kubernetes_cluster import running_cluster
from support.tree import ROOT
from support.waiting import until
from systems.kubernetes.test_applied_resources import SPEC, has_status, resource
from systems.kubernetes.watched_site import SITE, create_job, events_of, shows

CHART = ROOT / "deploy" / "helm"
CLUSTER_WIDE = "clusterroles,clusterrolebindings,crds,validatingwebhookconfigurations"


@pytest.fixture(scope="module")
def empty(tmp_path_factory):
    """A cluster without our CRDs. It looks for a webhook's endpoints, so it never dials a Service's address."""
    with running_cluster(tmp_path_factory.mktemp("cluster"), "--enable-aggregator-routing") as made:
        yield made


def start_helm(cluster, *words):
    program = conda_programs("kubernetes-helm", "4.2") / "helm"
    variables = clean_variables() | {"KUBECONFIG": str(cluster.kubeconfig), "HOME": str(cluster.folder)}
    return subprocess.Popen(
        [program, *words], env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


def helm(cluster, *words):
    process = start_helm(cluster, *words)
    said = process.communicate(timeout=300)[0]
    assert process.returncode == 0, said
    return said


def secret(cluster, namespace, name):
    data = cluster.request("GET", f"/api/v1/namespaces/{namespace}/secrets/{name}")["data"]
    return {key: b64decode(value).decode() for key, value in data.items()}


def config_as(cluster, folder, account, text):
    """The chart's configuration for a process on this machine that has one of the chart's accounts."""
    kubeconfig = cluster.write_kubeconfig(account, {"token": cluster.token_of("system", account)})
    text = text.replace("[kubernetes]\n", f'[kubernetes]\nkubeconfig = "{kubeconfig}"\n')
    text = text.replace("/etc/webhook", str(folder)).replace("0.0.0.0:9443", "127.0.0.1:0")
    path = folder / f"{account}.toml"
    path.write_text(f'namespace = "{fresh_name()}"\n' + text.replace('["r0","r1","r2"]', '["r1"]'))
    return path


def test_an_upgrade_from_the_released_chart_grants_nothing_new(empty, tmp_path):
    released = unpack_source(LAST_RELEASE, tmp_path)
    config = '[sites.primary]\nkafka = {"bootstrap.servers" = "kafka:9092"}\nvoters = ["r0", "r1", "r2"]\n'
    (tmp_path / "values.json").write_text(json.dumps({"config": config}))
    given = ("-n", empty.namespace("old"), "-f", tmp_path / "values.json")

    def rights():
        return empty.kubectl("get", f"{CLUSTER_WIDE},roles,rolebindings,deployments", "-n", "old", "-o", "name")

    helm(empty, "install", "finality", released / "deploy" / "helm", *given)
    before = rights()
    helm(empty, "upgrade", "finality", CHART, "-n", "old", "--reuse-values")
    assert "--cascade=orphan" in start_helm(empty, "upgrade", "finality", CHART, *given).communicate(timeout=300)[0]
    empty.kubectl("delete", "statefulset", "finality-voter", "-n", "old", "--cascade=orphan")
    helm(empty, "upgrade", "finality", CHART, *given)
    helm(empty, "upgrade", "finality", CHART, "-n", "old", "--reuse-values")
    assert rights() == before
    helm(empty, "uninstall", "finality", "-n", "old")


def test_the_charts_permissions_suffice_and_uninstalling_releases_every_job(empty, serve, stack1, tmp_path):
    addresses = f"kafka.servers={stack1.primary.bootstrap},redis.url={stack1.redis_url},kubernetes.finalizer=true"
    given = ("finality", CHART, "-n", empty.namespace("system"), "--set", addresses)
    before = empty.kubectl("get", CLUSTER_WIDE, "-o", "name")
    assert "api token add" in helm(empty, "install", *given)
    certificate = secret(empty, "system", "finality-webhook")
    helm(empty, "upgrade", *given)
    assert secret(empty, "system", "finality-webhook") == certificate
    for name, text in certificate.items():
        (tmp_path / name).write_text(text)
    site = serve(
        config_as(empty, tmp_path, "finality-kubernetes", secret(empty, "system", "finality-config")["finality.toml"])
    )
    site.runs(*SITE, "kubernetes")

    empty.kubectl("apply", "-f", "-", given=resource(empty.namespace("team"), "nightly", SPEC))
    has_status(empty, "team", "nightly", "Applied")
    for name in ("nightly-1", "nightly-2"):
        create_job(empty, "team", name)
    empty.end_pod(empty.open_pods("team", "nightly-1")[0], 1)
    shows(site, "team", "outcome", {"nightly-1": "VIOLATED"})
    until(lambda: events_of(empty, "team", "ContractMissed"), "the Event")
    open_job = "/apis/batch/v1/namespaces/team/jobs/nightly-2"
    until(lambda: empty.request("GET", open_job)["metadata"].get("finalizers"), "the finalizer")
    site.process.stop()
    assert site.events("kubernetes_away") + site.events("waiting", service="kubernetes") == []

    with start_helm(empty, "uninstall", "finality", "-n", "system") as uninstall:
        try:
            (pod,) = empty.open_pods("system", "finality-release")
            words = pod["spec"]["containers"][0]["args"]
            text = secret(empty, "system", "finality-release")["finality.toml"]
            command(config_as(empty, tmp_path, pod["spec"]["serviceAccountName"], text), *words)
            empty.end_pod(pod, 0)
            assert uninstall.wait(200) == 0, uninstall.stdout.read()
        finally:
            uninstall.kill()
    assert "finalizers" not in empty.request("GET", open_job)["metadata"]
    left = set(empty.kubectl("get", CLUSTER_WIDE, "-o", "name").split()) - set(before.split())
    assert all(name.startswith("customresourcedefinition") for name in left), left

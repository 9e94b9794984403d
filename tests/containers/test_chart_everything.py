"""The chart with every workload: its addresses, its service accounts, and what Argo CD needs from it."""

from __future__ import annotations

import base64
import copy
import json
import shutil
from typing import Any

import pytest
import yaml

from containers.chart_network import Call, Network
from containers.helm_renderer import CHART, documents, rejection
from containers.test_chart import example, of_kind
from containers.test_chart_cluster import ADDRESSES, EXECUTOR, FLEETS, ON, Rows, all_of, configuration, egress

CA = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
ROLE = {"example.com/role": "kafka"}
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "CronJob")
AGENT = ON | {"tokenSecret": "token"}
PLACER = ON | {"tlsSecret": "own-placer", "scheduler": {"image": "example.invalid/kube-scheduler:1"}}
EVERYTHING = ADDRESSES | dict.fromkeys(["api", "validator", "archive", "collector", "checkBuild"], ON)
EVERYTHING |= {
    "agent": AGENT,
    "placer": PLACER,
    "executor": EXECUTOR,
    "kubernetes": ON | {"tlsSecret": "own-webhook", "caBundle": CA, "finalizer": True},
    "scaler": ON | {"scaledObjects": FLEETS[1:]},
    "ingest": {"alsoFrom": "dr"},
    "projector": {"slots": 2},
    "drill": {"schedule": "15 3 * * *", "claim": "reports"},
    "ingress": ON | {"host": "finality.example.com", "tlsSecret": "tls", "annotations": {"example.com/size": "8m"}},
    "serviceAccount": {"annotations": ROLE},
    "extraConfig": "[index]\nretention_days = 40\n",
    "index": {"url": "postgresql://finality@a:6432,b/finality", "passwordSecret": "database", "persistent": True},
}
VALUES = {
    "default": {},
    "addresses": ADDRESSES,
    "everything": EVERYTHING,
    "again": EVERYTHING,
    "served": EVERYTHING | example("small"),
    "own accounts": EVERYTHING
    | {
        "serviceAccount": {"name": "shared"},
        "kubernetes": ON
        | {
            "serviceAccount": {"name": "watcher"},
            "tlsSecret": "own-webhook",
            "webhookAnnotations": {"inject": "own/ca"},
        },
        "archive": ON | {"serviceAccount": {"annotations": {"example.com/role": "bucket"}}},
        "agent": AGENT | {"serviceAccount": {"name": "node"}, "url": "https://a.example.com,http://b.example.com:81"},
        "placer": PLACER
        | {"settings": {"advise": True}, "scheduler": PLACER["scheduler"] | {"serviceAccount": {"name": "second"}}},
    },
    "openshift": EVERYTHING | {"runAsPlatformUser": True, "networkPolicy": {"ports": [9092, "8500-8599"]}},
    "reused": ADDRESSES | {"indexer": None, "serviceAccount": None, "kubernetes": None, "checkBuild": None},
}


@pytest.fixture(scope="module")
def releases(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Rows]:
    """The renderer leaves hooks out, so they are rendered as ordinary resources, with the annotation `hook`."""
    chart = shutil.copytree(CHART, tmp_path_factory.mktemp("releases") / "finality")
    for path in (chart / "templates").iterdir():
        path.write_text(path.read_text().replace("helm.sh/hook", "hook"))
    return documents(chart, **VALUES)


def annotations_of(row: dict[str, Any]) -> dict[str, str]:
    return row["metadata"].get("annotations", {})


def accounts_of(rows: Rows) -> dict[str, str | None]:
    return {name: pod["spec"].get("serviceAccountName") for name, pod in Network(rows).pods.items()}


def test_no_switch_for_a_workload_is_left_off() -> None:
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    switched = {
        name for name, own in values.items() if isinstance(own, dict) and {"enabled", "resources"} <= own.keys()
    }
    assert {name for name in switched if not EVERYTHING.get(name, {}).get("enabled")} == {"serve"}


def pod_specs(rows: Rows) -> dict[str, dict[str, Any]]:
    """The specification of every Pod, including those of Jobs and hooks."""
    return {name: pod["spec"] for name, pod in Network(rows).pods.items()} | {"test": all_of(rows, "Pod")[0]["spec"]}


@pytest.mark.parametrize("release", ["everything", "served"])
def test_every_pod_has_a_temporary_folder(releases, release) -> None:
    pods = pod_specs(releases[release])
    assert {"agent", "scheduler", "setup", "drill", "check-build", "release", "test"} <= pods.keys()
    sets = of_kind(releases[release], "StatefulSet")
    for name, pod in pods.items():
        assert {"name": "scratch", "mountPath": "/var/tmp"} in pod["containers"][0]["volumeMounts"], name
        claims = [claim["metadata"] for claim in sets.get(name, {}).get("volumeClaimTemplates", ())]
        assert [volume["name"] for volume in (*pod["volumes"], *claims)].count("scratch") == 1, name


@pytest.mark.parametrize("release", ["everything", "served", "addresses"])
def test_an_empty_dir_has_a_storage_request_and_lets_the_autoscaler_remove_its_node(releases, release) -> None:
    rows = releases[release]
    temporary = {name: pod for name, pod in pod_specs(rows).items() if "emptyDir" in json.dumps(pod["volumes"])}
    assert temporary
    for name, pod in temporary.items():
        assert pod["containers"][0]["resources"]["requests"]["ephemeral-storage"], name
    for name, spec in (of_kind(rows, "Deployment") | of_kind(rows, "StatefulSet")).items():
        volumes = annotations_of(spec["template"]).get("cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes")
        assert volumes == ("scratch" if name in temporary else None), name


def test_the_platform_can_choose_the_ids_of_every_pod_except_the_agent(releases) -> None:
    ids = dict.fromkeys(("runAsUser", "runAsGroup", "fsGroup"), 10001)
    fixed = pod_specs(releases["everything"])
    chosen = pod_specs(releases["openshift"])
    assert chosen.pop("agent") == fixed["agent"]
    for name, pod in chosen.items():
        assert pod["securityContext"] == {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}, name
        assert fixed[name]["securityContext"] == pod["securityContext"] | ids, name
        assert not ids.keys() & pod["containers"][0]["securityContext"].keys(), name


def test_the_network_policy_accepts_a_range_of_ports(releases) -> None:
    (policy,) = [row for row in all_of(releases["openshift"], "NetworkPolicy") if row["metadata"]["name"] == "try"]
    assert policy["spec"]["egress"][-1]["ports"][:2] == [{"port": 9092}, {"port": 8500, "endPort": 8599}]


@pytest.mark.parametrize("ports", ["8599-8500", "1-65536", "0-5", "8500:8599"])
def test_an_invalid_range_of_ports_is_rejected(ports) -> None:
    assert "is not a valid range" in rejection(bad={"networkPolicy": {"ports": [ports]}})


WEBHOOK = Call("", "try-webhook", 443)
ALWAYS = {WEBHOOK, Call("", "try-api", "api"), Call("", "try-scaler", 8091), Call("agent", "try-api", 80)}
ALWAYS |= {Call("scheduler", "try-placer", 8092)}


@pytest.mark.parametrize(
    ("release", "calls"),
    [
        ("default", set()),
        ("addresses", {WEBHOOK}),
        ("everything", ALWAYS | {Call("api", "try-placer", 8092)}),
        ("served", ALWAYS | {Call("serve", "", 8092)}),
    ],
)
def test_every_address_leads_through_a_service_and_the_policies_to_a_listener(releases, release, calls) -> None:
    network = Network(releases[release])
    assert [(call, reason) for call in network.calls() if (reason := network.obstacle(call))] == []
    assert network.calls() == calls


def test_a_wrong_port_and_a_policy_for_the_services_port_are_found(releases) -> None:
    rows = copy.deepcopy(releases["everything"])
    assert Network(rows).obstacle(Call("agent", "try-api", 8080)) == "no Service try-api has the port 8080"
    assert "connect to the port 8080" in Network(rows).obstacle(Call("voter", "try-api", 80))
    of_kind(rows, "NetworkPolicy")["agent"]["egress"] = [{"ports": [{"port": 80}]}]
    assert "connect to the port 8080" in Network(rows).obstacle(Call("agent", "try-api", 80))


def test_the_agent_has_a_readiness_probe_and_may_reach_each_of_its_urls(releases) -> None:
    rows = releases["own accounts"]
    (container,) = Network(rows).pods["agent"]["spec"]["containers"]
    assert container["readinessProbe"]["httpGet"] == {"path": "/readyz", "port": "http"}
    assert {row["port"] for row in of_kind(rows, "NetworkPolicy")["agent"]["egress"][0]["ports"]} == {8080, 443, 81}


def test_with_its_certificates_the_chart_renders_the_same_twice(releases) -> None:
    rows = releases["everything"]
    assert rows == releases["again"]
    assert [row for row in all_of(rows, "Secret") if row.get("type") == "kubernetes.io/tls"] == []
    (hook,) = all_of(rows, "ValidatingWebhookConfiguration")[0]["webhooks"]
    assert base64.b64decode(hook["clientConfig"]["caBundle"]).decode() == CA
    assert '"own-webhook"' in json.dumps(Network(rows).pods["kubernetes"]["spec"]["volumes"])
    (injected,) = all_of(releases["own accounts"], "ValidatingWebhookConfiguration")
    assert annotations_of(injected) == {"inject": "own/ca"}
    assert "caBundle" not in injected["webhooks"][0]["clientConfig"], "each sync would undo the injection"


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"kubernetes": ON | {"tlsSecret": "own"}}, "needs the certificate's CA"),
        ({"kubernetes": ON | {"caBundle": CA}}, "needs kubernetes.tlsSecret"),
        ({"serviceAccount": {"name": "own", "annotations": ROLE}}, "set either name or annotations"),
        ({"extraConfig": '[index]\nurl = "postgresql://a/b"'}, "set index.url instead"),
    ],
)
def test_values_that_cannot_work_are_refused(values, words) -> None:
    assert words in rejection(own=values)


@pytest.mark.parametrize("release", ["everything", "served"])
def test_argo_cd_checks_the_build_after_the_setup_and_before_any_workload(releases, release) -> None:
    rows = [row for row in releases[release] if annotations_of(row).get("hook") not in ("test", "post-delete")]
    hooks = {row["kind"]: annotations_of(row) for row in rows if "hook" in annotations_of(row)}
    assert {(own["hook"], own["argocd.argoproj.io/hook"]) for own in hooks.values()} == {("pre-upgrade", "Sync")}
    assert int(hooks["ServiceAccount"].get("hook-weight", 0)) < int(hooks["Job"]["hook-weight"])
    for row in rows:
        is_late = row["kind"] in (*WORKLOADS, "PodDisruptionBudget", "Ingress", "ScaledObject")
        wanted = "1" if row["metadata"]["name"] == "try-check-build" and row["kind"] == "Job" else "02"[is_late]
        assert annotations_of(row).get("argocd.argoproj.io/sync-wave", "0") == wanted, row["metadata"]
    assert annotations_of(all_of(rows, "Ingress")[0])["example.com/size"] == "8m"
    assert "argocd" not in json.dumps(releases["addresses"])


@pytest.mark.parametrize("release", ["everything", "served"])
def test_each_pod_that_needs_kafka_gets_an_annotated_account(releases, release) -> None:
    rows = releases[release]
    created = {row["metadata"]["name"]: annotations_of(row) for row in all_of(rows, "ServiceAccount")}
    used = accounts_of(rows) | {"test": all_of(rows, "Pod")[0]["spec"]["serviceAccountName"]}
    assert len(created) == len(all_of(rows, "ServiceAccount"))
    assert created.keys() == set(used.values()) - {None}
    without = {name for name, account in used.items() if not ROLE.items() <= created.get(account, {}).items()}
    assert without == {"agent", "scheduler", "release"}
    tokens = {name for name, pod in Network(rows).pods.items() if pod["spec"]["automountServiceAccountToken"]}
    hosts = {"serve"} if release == "served" else {"kubernetes", "placer", "executor"}
    assert tokens == hosts | {"scheduler", "release"}


def test_existing_accounts_are_used_and_bound_but_not_created(releases) -> None:
    rows = releases["own accounts"]
    own = {name: account for name, account in accounts_of(rows).items() if account != "shared"}
    assert own == {"kubernetes": "watcher", "archive": "try-archive", "agent": "node", "scheduler": "second"}
    (created,) = all_of(rows, "ServiceAccount")
    assert created["metadata"]["name"] == "try-archive"
    assert annotations_of(created) == {"example.com/role": "bucket"}
    bound = {row["metadata"]["name"][4:-4]: row["subjects"][0]["name"] for row in rows if "subjects" in row}
    wanted = {"kubernetes": "watcher", "leader": "watcher", "executor": "shared", "placer": "shared"}
    assert bound == wanted | {"kube-scheduler": "second", "volume-scheduler": "second"}


def test_without_the_values_only_the_kubernetes_component_has_an_account(releases) -> None:
    for release in ("addresses", "reused"):
        assert set(accounts_of(releases[release]).values()) == {None, "try-kubernetes"}


def test_the_scheduler_preempts_only_while_the_placer_cannot_refuse(releases) -> None:
    def plugins(release: str) -> Any:
        (text,) = filter(None, (row["data"].get("scheduler.yaml") for row in all_of(releases[release], "ConfigMap")))
        return yaml.safe_load(text)["profiles"][0].get("plugins")

    assert plugins("everything") == {"postFilter": {"disabled": [{"name": "DefaultPreemption"}]}}
    assert plugins("own accounts") is None


def test_with_postgresql_the_users_of_the_index_get_its_password_and_port_and_no_volume(releases, tmp_path) -> None:
    rows = releases["everything"]
    password = {"name": "PGPASSWORD", "valueFrom": {"secretKeyRef": {"name": "database", "key": "password"}}}
    containers = {name: pod["spec"]["containers"][0] for name, pod in Network(rows).pods.items()}
    users = {name for name, container in containers.items() if password in container.get("env", ())}
    assert users == {"api", "validator", "scaler", "placer", "kubernetes", "indexer"}
    assert [name for name, container in containers.items() if "--index" in container["args"]] == []
    assert list(of_kind(rows, "StatefulSet")) == ["voter"]
    options = configuration(rows, "config", tmp_path).index
    assert options.url == EVERYTHING["index"]["url"]
    assert options.retention_days == 40
    assert egress(rows, "try") >= {6432, 5432}
    assert "indexer" not in Network(releases["served"]).pods
    assert "indexer" not in Network(releases["addresses"]).pods

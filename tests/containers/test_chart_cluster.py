"""What the chart does in a cluster: its defaults, its rights, its hooks and its optional resources."""

from __future__ import annotations

import base64
import json
import os
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml
from cryptography import x509
from typer.testing import CliRunner

from containers.helm_renderer import CHART, documents, rejection
from containers.pod_security import refusals
from containers.test_chart import example, of_kind
from finality.cli.main import command_line
from finality.settings import Context, load_context
from support.tree import ROOT

Rows = list[dict[str, Any]]
ON = {"enabled": True}
ADDRESSES = {"kafka": {"servers": "a:19092,b:29092"}, "redis": {"url": "redis://:word@redis:16379/0"}}
RECEIVER = '[alerts.receivers.own]\nkind = "alertmanager"\nurl = "http://127.0.0.1:9099" # not http://old:81\n'
USUAL_PORTS = {9092, 9093, 6379, 443, 465, 587}
EXECUTOR = ON | {"jobNamespaces": ["batch"], "actions": {"a.yaml": "one"}}
FLEETS = [
    {"fleet": "own", "service": "ingest", "maxReplicas": 8},
    {"fleet": "etl", "deployment": "workers", "namespace": "batch", "minReplicas": 0, "maxReplicas": 50},
]
VALUES = {
    "new": ADDRESSES,
    "one pod": example("small")
    | ADDRESSES
    | {
        "extraConfig": RECEIVER,
        "executor": EXECUTOR,
        "kubernetes": {"namespaces": ["batch", "etl"], "finalizer": True, "settings": {"tenants": {"etl": "acme"}}},
    },
    # `helm upgrade --reuse-values` from the previous chart gives values without the newer sections.
    "reused": dict.fromkeys(["kafka", "redis", "serve", "index", "kubernetes", "ingress", "prometheusRule"]),
    "options": {
        "api": ON | {"replicas": "external"},
        "executor": EXECUTOR | {"actions": {"a.yaml": "two"}},
        "scaler": ON | {"scaledObjects": FLEETS},
        "ingress": ON | {"host": "finality.example.com", "tlsSecret": "tls"},
        "serviceMonitor": ON,
        "prometheusRule": ON,
    },
}
COPIES = {
    "alerts.yaml": "deploy/monitoring/alerts.yaml",
    "source.crd.yaml": "schemas/source.crd.yaml",
    "statefuljob.crd.yaml": "schemas/statefuljob.crd.yaml",
}


@pytest.fixture(scope="module")
def releases(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Rows]:
    """The renderer leaves hooks out, so they are rendered as ordinary resources, with the annotation `hook`."""
    folder = tmp_path_factory.mktemp("releases")
    chart = shutil.copytree(CHART, folder / "finality")
    for path in (chart / "templates").iterdir():
        path.write_text(path.read_text().replace("helm.sh/hook", "hook"))
    return documents(chart, **VALUES)


def all_of(rows: Rows, kind: str) -> Rows:
    return [row for row in rows if row["kind"] == kind]


def pods_of(rows: Rows) -> dict[str, dict[str, Any]]:
    """The Pod template of each long-running workload."""
    return {
        name: spec["template"] for name, spec in (of_kind(rows, "Deployment") | of_kind(rows, "StatefulSet")).items()
    }


def configuration(rows: Rows, name: str, folder: Path) -> Context:
    (secret,) = [row for row in all_of(rows, "Secret") if row["metadata"]["name"] == f"try-{name}"]
    (folder / "finality.toml").write_text(secret["stringData"]["finality.toml"])
    return load_context(str(folder / "finality.toml"))


def rights(rows: Rows, account: str) -> set[tuple[str, str, str]]:
    """(namespace or *, resource, verb) of everything that is bound to an account."""
    assert f"try-{account}" in [row["metadata"]["name"] for row in all_of(rows, "ServiceAccount")]
    roles = {(row["kind"], row["metadata"].get("namespace", "*"), row["metadata"]["name"]): row for row in rows}
    return {
        (namespace, resource, verb)
        for (kind, namespace, _), row in roles.items()
        if kind.endswith("RoleBinding") and row["subjects"][0]["name"] == f"try-{account}"
        for rule in roles[row["roleRef"]["kind"], namespace, row["roleRef"]["name"]]["rules"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }


def egress(rows: Rows, policy: str) -> set[int]:
    return {row["port"] for row in of_kind(rows, "NetworkPolicy")[policy]["egress"][-1]["ports"]}


@pytest.mark.parametrize("name", COPIES)
def test_the_charts_copies_are_current(name: str) -> None:
    """A chart cannot read files outside its folder."""
    original = (ROOT / COPIES[name]).read_bytes()
    if os.environ.get("UPDATE"):
        (CHART / "files" / name).write_bytes(original)
    assert (CHART / "files" / name).read_bytes() == original, f"run cp {COPIES[name]} deploy/helm/files/"


def test_the_defaults_for_reused_values_are_those_of_the_chart() -> None:
    text = (CHART / "templates" / "_values.tpl").read_text().partition('"finality.laterDefaults" -}}')[2]
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    for section, defaults in yaml.safe_load(text.partition("{{-")[0]).items():
        assert defaults == {name: values[section][name] for name in defaults}


def test_two_addresses_give_a_site_that_watches_the_cluster(releases: dict[str, Rows], tmp_path: Path) -> None:
    rows = releases["new"]
    context = configuration(rows, "config", tmp_path)
    pods = pods_of(rows)
    assert pods.keys() == {"voter", "ingest", "projector", "api", "validator", "kubernetes"}
    assert tuple(context.site("primary").voters) == ("r0", "r1", "r2")
    assert (context.kubernetes.enabled, context.kubernetes.finalizer) == (True, False)
    assert [name for name, pod in pods.items() if pod["spec"]["automountServiceAccountToken"]] == ["kubernetes"]
    for pod in pods.values():
        (container,) = pod["spec"]["containers"]
        assert refusals(pod["spec"]) == []
        assert container["startupProbe"]["httpGet"] == container["livenessProbe"]["httpGet"]
        assert CliRunner().invoke(command_line(), [*container["args"], "--help"]).exit_code == 0
    assert "--listen" not in pods["validator"]["spec"]["containers"][0]["args"], "it would need a token"
    crds = all_of(rows, "CustomResourceDefinition")
    assert [row["metadata"]["annotations"] for row in crds] == [{"helm.sh/resource-policy": "keep"}] * 2
    assert egress(rows, "try") >= {19092, 29092, 16379}
    assert egress(rows, "kubernetes") == {443, 6443}
    wide = {right[1:] for right in rights(rows, pods["kubernetes"]["spec"]["serviceAccountName"][4:]) if "*" in right}
    assert wide >= {("jobs", "watch"), ("pods", "list"), ("workflows", "watch"), ("statefuljobs", "watch")}
    writes = {right for right in wide if right[1] not in ("get", "list", "watch")}
    assert writes == {("events", "create"), ("statefuljobs/status", "patch"), ("sources/status", "patch")}
    assert not {"secrets", "configmaps"} & {resource for resource, _ in wide}


@pytest.mark.parametrize(("release", "host"), [("new", "kubernetes"), ("one pod", "serve")])
def test_the_api_server_can_reach_and_trust_the_webhook(
    releases: dict[str, Rows], tmp_path: Path, release: str, host: str
) -> None:
    rows = releases[release]
    (hook,) = all_of(rows, "ValidatingWebhookConfiguration")[0]["webhooks"]
    assert hook["failurePolicy"] == "Ignore"
    assert hook["timeoutSeconds"] == 3
    (secret,) = [row for row in all_of(rows, "Secret") if "data" in row]
    served, trusted = (
        x509.load_pem_x509_certificate(base64.b64decode(text))
        for text in (secret["data"]["tls.crt"], hook["clientConfig"]["caBundle"])
    )
    served.verify_directly_issued_by(trusted)
    names = served.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == [
        "{name}.{namespace}.svc".format(**hook["clientConfig"]["service"])
    ]
    options = configuration(rows, "config", tmp_path).kubernetes
    pod = pods_of(rows)[host]
    service = of_kind(rows, "Service")["webhook"]
    assert service["selector"] == pod["metadata"]["labels"]
    assert options.webhook_listen == f"0.0.0.0:{service['ports'][0]['targetPort']}"
    assert of_kind(rows, "NetworkPolicy")[host]["ingress"] == [{"ports": [{"port": 9443}]}]
    mounts = {row["mountPath"]: row["name"] for row in pod["spec"]["containers"][0]["volumeMounts"]}
    volumes = {row["name"]: row for row in pod["spec"]["volumes"]}
    assert volumes[mounts[str(Path(options.webhook_cert).parent)]]["secret"]["secretName"] == secret["metadata"]["name"]


def test_listed_namespaces_need_no_cluster_role(releases: dict[str, Rows], tmp_path: Path) -> None:
    rows = releases["one pod"]
    context = configuration(rows, "config", tmp_path)
    assert (list(pods_of(rows)), tuple(context.site("primary").voters)) == (["serve"], ("r0",))
    assert context.kubernetes.namespaces == ("batch", "etl")
    assert context.kubernetes.tenant_of("etl") == "acme"
    assert all_of(rows, "ClusterRole") == []
    granted = rights(rows, "serve")
    assert granted >= {("batch", "jobs", "create"), ("etl", "jobs", "patch"), ("etl", "sources", "watch")}
    assert ("etl", "jobs", "create") not in granted
    assert egress(rows, "try") & {9099, 81} == {9099}


def test_uninstalling_releases_the_jobs_after_the_collector_is_gone(releases: dict[str, Rows], tmp_path: Path) -> None:
    hooks = [row for row in releases["one pod"] if row["metadata"].get("annotations", {}).get("hook") == "post-delete"]
    pod = of_kind(hooks, "Job")["release"]["template"]["spec"]
    assert refusals(pod) == []
    assert pod["serviceAccountName"] == "try-release"
    assert pod["containers"][0]["args"] == ["kubernetes", "release"]
    assert [volume["secret"]["secretName"] for volume in pod["volumes"] if "emptyDir" not in volume] == ["try-release"]
    assert configuration(hooks, "release", tmp_path).kubernetes.namespaces == ("batch", "etl")
    assert rights(hooks, "release") == {(name, "jobs", verb) for name in ("batch", "etl") for verb in ("list", "patch")}


def test_values_of_the_previous_chart_start_and_grant_nothing_new(releases: dict[str, Rows], tmp_path: Path) -> None:
    rows = releases["reused"]
    (test,) = all_of(rows, "Pod")
    assert test["metadata"]["annotations"]["hook"] == "test"
    assert refusals(test["spec"]) == []
    assert test["spec"]["restartPolicy"] == "Never"
    kinds = {"Deployment", "Job", "NetworkPolicy", "Pod", "PodDisruptionBudget", "Secret", "Service", "StatefulSet"}
    assert {row["kind"] for row in rows} == kinds
    assert pods_of(rows).keys() == {"voter", "ingest", "projector"}
    assert egress(rows, "try") == USUAL_PORTS
    assert not configuration(rows, "config", tmp_path).kubernetes.enabled


def test_the_executor_may_create_jobs_and_restarts_for_a_changed_action(releases: dict[str, Rows]) -> None:
    rows = releases["options"]
    pod = pods_of(rows)["executor"]
    assert (pod["spec"]["serviceAccountName"], pod["spec"]["automountServiceAccountToken"]) == ("try-executor", True)
    assert rights(rows, "executor") == {("batch", "jobs", "get"), ("batch", "jobs", "create")}
    assert egress(rows, "executor") == {443, 6443}
    other = pods_of(releases["one pod"])["serve"]
    assert pod["metadata"]["annotations"]["checksum/actions"] != other["metadata"]["annotations"]["checksum/actions"]


def test_autoscalers_ingress_and_monitoring(releases: dict[str, Rows]) -> None:
    rows = releases["options"]
    workloads = of_kind(rows, "Deployment") | of_kind(rows, "StatefulSet")
    assert {name for name, spec in workloads.items() if "replicas" not in spec} == {"ingest", "api"}
    own, etl = (of_kind(rows, "ScaledObject")[name] for name in ("own", "etl"))
    assert own["scaleTargetRef"]["name"] == "try-ingest"
    assert etl["scaleTargetRef"]["name"] == "workers"
    assert own["minReplicaCount"] == 1
    assert etl["minReplicaCount"] == 0
    assert etl["triggers"][0]["metadata"] == {"scalerAddress": "try-scaler.own.svc:8091", "fleet": "etl"}
    assert '"try-api"' in json.dumps(of_kind(rows, "Ingress")["try"]["rules"])
    assert of_kind(rows, "PrometheusRule")["try"] == yaml.safe_load((CHART / "files" / "alerts.yaml").read_text())
    assert of_kind(rows, "ServiceMonitor")["try"]["endpoints"] == [{"port": "http", "honorLabels": True}]
    assert of_kind(rows, "Service")["try"]["ports"][0]["targetPort"] == "http"


def test_without_restart_on_change_other_settings_leave_the_pods_as_they_are() -> None:
    def pods(restarts: bool, extra: str) -> dict[str, Any]:
        own = ADDRESSES | {"restartOnChange": restarts, "extraConfig": extra}
        return pods_of(documents(own=own)["own"])

    assert pods(False, "") == pods(False, RECEIVER) != {}
    assert pods(True, "") != pods(True, RECEIVER)


def test_the_network_policy_lets_each_receiver_and_sentinel_be_reached() -> None:
    receivers = {
        "slack": ('key = "xoxb-1"\nrecipients = ["#all"]', {443}),
        "pagerduty": ('key = "k"', {443}),
        "apprise": ('url = "tgram://123456:7654321/12345"', {443}),
        "teams": ('url = "https://example.com/a"', {443}),
        "email": ('url = "smtp://a%40b@mail.example.com"', {587}),
        "webhook": ('url = "http://hooks:8081/a"', {8081}),
        "alertmanager": ('url = "http://alertmanager:9094"', {9094}),
    }
    values = {
        kind: ADDRESSES | {"extraConfig": f'[alerts.receivers.one]\nkind = "{kind}"\n{settings}\n'}
        for kind, (settings, _) in receivers.items()
    }
    values["sentinel"] = ADDRESSES | {"redis": {"url": "sentinel://:word@one,two:26380,three/main/0"}}
    values = {name: own | {"networkPolicy": {"ports": []}} for name, own in values.items()}
    usual = {19092, 29092, 16379}
    added = {name: egress(rows, "try") - usual for name, rows in documents(**values).items()}
    assert added == {kind: ports for kind, (_, ports) in receivers.items()} | {"sentinel": {26379, 26380}}


def test_a_witness_in_the_extra_configuration_turns_the_automatic_failover_on(tmp_path: Path) -> None:
    extra = (
        '[sites.dr]\nkafka = {"bootstrap.servers" = "far:39092"}\nredis = {url = "redis://far:26000/0"}\n'
        '[failover]\nwitness = {url = "redis://witness:36000/0"}\n'
    )
    rows = documents(own=ADDRESSES | {"extraConfig": extra})["own"]
    assert configuration(rows, "config", tmp_path).failover.is_on
    assert egress(rows, "try") >= {39092, 26000, 36000}
    for name in ("voter", "copier", "ingest"):
        (container,) = pods_of(rows)[name]["spec"]["containers"]
        assert {"name": "FINALITY_FOLLOW_ROLE", "value": "true"} in container["env"]


def test_alerts_can_leave_wherever_the_configuration_is() -> None:
    found = documents(secret={"existingSecret": "own"}, config={"config": RECEIVER})
    assert egress(found["secret"], "try") == USUAL_PORTS
    assert egress(found["config"], "try") == USUAL_PORTS | {9099}


def test_an_ingress_needs_a_choice_about_tls(releases: dict[str, Rows]) -> None:
    ingress = ON | {"host": "finality.example.com"}
    assert "set ingress.tlsSecret, or ingress.withoutTls=true" in rejection(own={"api": ON, "ingress": ingress})
    rows = documents(own={"api": ON, "ingress": ingress | {"withoutTls": True}})["own"]
    assert "tls" not in of_kind(rows, "Ingress")["try"]
    assert of_kind(releases["options"], "Ingress")["try"]["tls"] == [{"hosts": [ingress["host"]], "secretName": "tls"}]


def test_addresses_never_silently_replace_a_configuration() -> None:
    assert "move further settings to extraConfig" in rejection(own=ADDRESSES | {"config": RECEIVER})

"""The Helm chart, rendered by Helm's own code and held against Kubernetes' schemas and what `finality setup` plans."""

from __future__ import annotations

import copy
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from containers.helm_renderer import CHART, documents, rejection
from containers.pod_security import refusals
from finality.cli.main import command_line
from finality.core.errors import DependencyError
from finality.core.names import Names
from finality.kafka.setup.create_topics import KafkaSite, apply
from finality.kafka.setup.topic_plan import new_genesis
from support.command import CommandResult, finality
from support.servers.kafka_case import TIMEOUT_S, KafkaCase, fresh_name
from support.waiting import until

FILES = {"toml": "finality.toml", "pem": "signing.pem"}  # of a voter, by the ending of their keys
STANDBY = {"site": "dr", "standby": True, "existingSecret": "own", "strimzi": {"enabled": True}}


@pytest.fixture(scope="module")
def sites() -> dict[str, list[dict[str, Any]]]:
    """All kinds of sites, rendered at once."""
    examples = {name: example(name) for name in ("small", "large")}
    on = {"enabled": True}
    extras = {"validator": on, "scaler": on, "executor": on | {"actions": {"a.yaml": "x"}, "secrets": "airflow"}}
    examples["small and more"] = examples["small"] | extras | {"strimzi": on}
    examples["indexes"] = extras | {"api": on, "index": {"storageClass": "fast"}}
    return documents(default={}, standby=STANDBY, **examples)


def of_kind(rows: list[dict[str, Any]], kind: str) -> dict[str, dict[str, Any]]:
    """The `spec` of documents by name."""
    return {row["metadata"]["name"].removeprefix("try-"): row["spec"] for row in rows if row["kind"] == kind}


def example(name: str) -> dict[str, Any]:
    """A file of values that the chart ships."""
    return yaml.safe_load((CHART / f"values-{name}.yaml").read_text())


@pytest.mark.parametrize(
    ("kind", "voters", "services"),
    [
        ("default", {"voter": 3}, {"ingest", "projector"}),
        ("large", {f"voter-{slot}": 3 for slot in range(4)}, {"ingest", "projector-0", "projector-1"}),
        ("standby", {"voter": 3}, {"copier", "projector", "ingest"}),
    ],
)
def test_a_site_is_rendered(
    kind: str, voters: dict[str, int], services: set[str], sites: dict[str, list[dict[str, Any]]]
) -> None:
    rows = sites[kind]
    sets = of_kind(rows, "StatefulSet")
    deployments = of_kind(rows, "Deployment")
    indexed = {"validator": 1} if kind == "standby" else {}
    assert {name: spec["replicas"] for name, spec in sets.items()} == voters | indexed
    assert deployments.keys() == services
    budgets = {name: spec["selector"] for name, spec in of_kind(rows, "PodDisruptionBudget").items()}
    assert budgets == {name: spec["selector"] for name, spec in (sets | deployments).items()}
    assert len(of_kind(rows, "Job")) == (0 if kind == "standby" else 1)
    pods = {name: spec["template"]["spec"] for name, spec in (sets | deployments | of_kind(rows, "Job")).items()}
    for name, pod in pods.items():
        assert refusals(pod) == [], name
        assert pod["containers"][0]["securityContext"]["readOnlyRootFilesystem"], name
        assert pod["terminationGracePeriodSeconds"] == 30, name
        told = CliRunner().invoke(command_line(), [*pod["containers"][0]["args"], "--help"])
        assert told.exit_code == 0, told.output  # such a command exists, with these options
    for slot, name in enumerate(sorted(voters)):
        spread = {row["topologyKey"]: row["whenUnsatisfiable"] for row in pods[name]["topologySpreadConstraints"]}
        strict = "ScheduleAnyway" if name == "voter" else "DoNotSchedule"
        assert spread == {"kubernetes.io/hostname": strict, "topology.kubernetes.io/zone": "ScheduleAnyway"}
        share = [] if name == "voter" else ["--slot", f"{slot}/{len(voters)}"]
        assert pods[name]["containers"][0]["args"][4:] == ["--replica", "r$(INDEX)", *share]
    alone = {name for name, spec in deployments.items() if spec.get("strategy") == {"type": "Recreate"}}
    assert alone == services - {"ingest"}


@pytest.mark.parametrize("kind", ["small", "small and more"])
def test_the_small_setup_is_one_pod_behind_every_service(kind, sites):
    rows = sites[kind]
    assert (list(of_kind(rows, "StatefulSet")), of_kind(rows, "Deployment")) == (["serve"], {})
    template = of_kind(rows, "StatefulSet")["serve"]["template"]
    (container,) = template["spec"]["containers"]
    assert refusals(template["spec"]) == []
    assert container["args"][:3] == ["serve", "--site", "primary"]
    told = CliRunner().invoke(command_line(), [*container["args"], "--help"])
    assert told.exit_code == 0, told.output
    services = {name: spec for name, spec in of_kind(rows, "Service").items() if name != "try"}
    assert services.keys() == ({"api"} if kind == "small" else {"api", "validator", "scaler"})
    for spec in services.values():
        port = spec["ports"][0]["targetPort"]
        assert spec["selector"] == template["metadata"]["labels"]
        assert f"0.0.0.0:{port}" in container["args"]
        assert {"port": port} in of_kind(rows, "NetworkPolicy")["try"]["ingress"][0]["ports"]
    if kind != "small":
        assert container["envFrom"] == [{"secretRef": {"name": "airflow"}}]
        assert {"name": "actions", "configMap": {"name": "try-actions"}} in template["spec"]["volumes"]
        assert "finality-serve" in of_kind(rows, "KafkaUser")
        assert '"finality-serve"' in json.dumps(template["spec"]["volumes"])


@pytest.mark.parametrize(("kind", "names"), [("small", ["serve"]), ("indexes", ["api", "validator", "scaler"])])
def test_a_persistent_index_is_on_a_volume_that_outlives_the_pod(kind, names, sites):
    for name in names:
        workload = of_kind(sites[kind], "StatefulSet")[name]
        pod = workload["template"]["spec"]
        (claim,) = workload["volumeClaimTemplates"]
        args = pod["containers"][0]["args"]
        mounts = pod["containers"][0]["volumeMounts"]
        folder = str(Path(args[args.index("--index") + 1]).parent)
        assert {"name": claim["metadata"]["name"], "mountPath": folder} in mounts
        assert claim["metadata"]["name"] not in [volume["name"] for volume in pod["volumes"]]
        assert claim["spec"].get("storageClassName") == {"indexes": "fast"}.get(kind)


@pytest.mark.parametrize(
    ("kind", "name", "size", "storage_class"),
    [("default", "voter", "2Gi", None), ("large", "voter-3", "5Gi", None), ("indexes", "voter", "2Gi", "fast")],
)
def test_a_voters_state_files_are_on_a_volume(kind, name, size, storage_class, sites):
    workload = of_kind(sites[kind], "StatefulSet")[name]
    (claim,) = workload["volumeClaimTemplates"]
    pod = workload["template"]["spec"]
    assert {"name": "FINALITY_STATE_DIR", "value": "/var/tmp/state"} in pod["containers"][0]["env"]
    assert {"name": claim["metadata"]["name"], "mountPath": "/var/tmp"} in pod["containers"][0]["volumeMounts"]
    assert claim["metadata"]["name"] not in [volume["name"] for volume in pod["volumes"]]
    assert claim["spec"]["resources"]["requests"]["storage"] == size
    assert claim["spec"].get("storageClassName") == storage_class


def test_without_volumes_a_pod_requests_their_size_unless_its_resources_name_one() -> None:
    values = {
        "voters": {"persistent": False, "size": "7Gi"},
        "index": {"persistent": False, "size": "3Gi"},
        "api": {"enabled": True},
        "ingest": {"resources": {"requests": {"ephemeral-storage": "5Mi"}}},
        "projector": {"resources": {"limits": {"ephemeral-storage": "9Mi"}}},
    }
    rows = documents(own=values)["own"]
    assert "volumeClaimTemplates" not in json.dumps(rows)
    requested = {
        name: spec["template"]["spec"]["containers"][0]["resources"]["requests"].get("ephemeral-storage")
        for name, spec in (of_kind(rows, "Deployment") | of_kind(rows, "StatefulSet")).items()
    }
    assert requested == {"voter": "7Gi", "api": "3Gi", "ingest": "5Mi", "projector": None}


@pytest.mark.parametrize(("replicas", "interval"), [(1, "1"), (2, None)])
def test_strimzi_flushes_topics_that_have_one_replica(replicas, interval) -> None:
    rows = documents(own={"strimzi": {"enabled": True, "replicas": replicas}})["own"]
    assert {spec["config"].get("flush.messages") for spec in of_kind(rows, "KafkaTopic").values()} == {interval}


ONE_SITE = '[sites.primary]\nvoters = ["r0"]\n[sites.primary.kafka]\n"bootstrap.servers" = "a:1"\n# [sites.dr]\n'
ADDRESSES = {
    "site": "east",
    "kafka": {"servers": "a:1"},
    "redis": {"url": "redis://a"},
    "kubernetes": {"enabled": False},
}
FOR_FAILOVER = {"ingest", "projector", "copier", "validator"}


@pytest.mark.parametrize(
    ("values", "deployments"),
    [
        ({"config": ONE_SITE}, {"ingest", "projector"}),
        ({"config": ONE_SITE + '[sites."dr-2".kafka]\n'}, FOR_FAILOVER),
        ({"config": 'sites.a.voters = ["r0"]\nsites.b.voters = ["r0"]\n'}, FOR_FAILOVER),
        (ADDRESSES, {"ingest", "projector", "validator", "api"}),
        (ADDRESSES | {"extraConfig": "[sites.west]\n"}, FOR_FAILOVER | {"api"}),
        ({"existingSecret": "own"}, {"ingest", "projector"}),
        ({"existingSecret": "own", "failover": {"enabled": True}}, FOR_FAILOVER),
        (STANDBY | {"failover": None}, FOR_FAILOVER),
        (STANDBY | {"failover": {"enabled": False}}, {"copier", "projector"}),
    ],
)
def test_a_release_with_a_second_site_has_the_services_of_both_roles(values, deployments) -> None:
    rows = documents(own=values)["own"]
    workloads = of_kind(rows, "Deployment") | of_kind(rows, "StatefulSet")
    assert workloads.keys() == deployments | {"voter"}
    for spec in workloads.values():
        variables = spec["template"]["spec"]["containers"][0].get("env", ())
        assert ({"name": "FINALITY_FOLLOW_ROLE", "value": "true"} in variables) == (deployments >= FOR_FAILOVER)


@pytest.mark.parametrize("is_postponed", [False, True])
def test_the_switch_of_the_fold_version_is_postponed_in_every_service(is_postponed) -> None:
    rows = documents(own=ADDRESSES | {"postponeFoldSwitch": is_postponed})["own"]
    for spec in (of_kind(rows, "Deployment") | of_kind(rows, "StatefulSet")).values():
        variables = spec["template"]["spec"]["containers"][0].get("env", ())
        assert ({"name": "FINALITY_POSTPONE_FOLD_SWITCH", "value": "true"} in variables) == is_postponed


def test_a_site_that_took_over_reads_the_old_sources_too() -> None:
    rows = documents(own={"site": "dr", "ingest": {"alsoFrom": "primary"}})["own"]
    services = of_kind(rows, "Deployment")
    args = {name: spec["template"]["spec"]["containers"][0]["args"] for name, spec in services.items()}
    assert args["ingest"] == ["run", "ingest", "--site", "dr"]
    assert args["ingest-from"] == ["run", "ingest", "--site", "dr", "--from", "primary"]


def test_api_has_a_service_and_a_volume_for_its_index() -> None:
    rows = documents(own={"api": {"enabled": True, "replicas": 2}})["own"]
    deployment = of_kind(rows, "StatefulSet")["api"]
    pod = deployment["template"]["spec"]
    assert refusals(pod) == []
    assert deployment["replicas"] == 2
    assert pod["containers"][0]["readinessProbe"]["httpGet"] == {"path": "/readyz", "port": "http"}
    assert {"name": "scratch", "mountPath": "/var/tmp"} in pod["containers"][0]["volumeMounts"]
    assert [claim["metadata"]["name"] for claim in deployment["volumeClaimTemplates"]] == ["scratch"]
    told = CliRunner().invoke(command_line(), [*pod["containers"][0]["args"], "--help"])
    assert told.exit_code == 0, told.output
    service = of_kind(rows, "Service")["api"]
    assert service["selector"].items() <= deployment["template"]["metadata"]["labels"].items()
    assert {"port": 8080} in of_kind(rows, "NetworkPolicy")["try"]["ingress"][0]["ports"]


def test_validator_has_a_service_and_an_open_port() -> None:
    rows = documents(own={"validator": {"enabled": True}, "index": {"persistent": False}})["own"]
    deployment = of_kind(rows, "Deployment")["validator"]
    pod = deployment["template"]["spec"]
    assert refusals(pod) == []
    assert deployment["strategy"] == {"type": "Recreate"}, "two would tell people twice"
    assert pod["containers"][0]["readinessProbe"]["tcpSocket"] == {"port": 8090}
    told = CliRunner().invoke(command_line(), [*pod["containers"][0]["args"], "--help"])
    assert told.exit_code == 0, told.output
    service = of_kind(rows, "Service")["validator"]
    assert service["selector"].items() <= deployment["template"]["metadata"]["labels"].items()
    assert {"port": 8090} in of_kind(rows, "NetworkPolicy")["try"]["ingress"][0]["ports"]


def test_scaler_has_a_service_for_keda() -> None:
    rows = documents(own={"scaler": {"enabled": True}, "index": {"persistent": False}})["own"]
    deployment = of_kind(rows, "Deployment")["scaler"]
    pod = deployment["template"]["spec"]
    assert refusals(pod) == []
    assert deployment["strategy"] == {"type": "Recreate"}, "two might not agree"
    told = CliRunner().invoke(command_line(), [*pod["containers"][0]["args"], "--help"])
    assert told.exit_code == 0, told.output
    (port,) = of_kind(rows, "Service")["scaler"]["ports"]
    assert port["port"] == pod["containers"][0]["readinessProbe"]["tcpSocket"]["port"] == 8091
    assert {"port": 8091} in of_kind(rows, "NetworkPolicy")["try"]["ingress"][0]["ports"]


def test_the_executor_has_its_actions_and_their_secrets() -> None:
    own = {"enabled": True, "actions": {"rerun.yaml": "kind: Action\n"}, "secrets": "airflow"}
    rows = documents(own={"executor": own})["own"]
    pod = of_kind(rows, "Deployment")["executor"]["template"]["spec"]
    assert refusals(pod) == []
    container = pod["containers"][0]
    assert container["envFrom"] == [{"secretRef": {"name": "airflow"}}]
    assert {"name": "actions", "mountPath": "/etc/actions", "readOnly": True} in container["volumeMounts"]
    assert {"name": "actions", "configMap": {"name": "try-actions"}} in pod["volumes"]
    assert next(row for row in rows if row["kind"] == "ConfigMap")["data"] == own["actions"]


def test_the_collector_gets_its_tokens_alone_or_under_serve() -> None:
    own = {"collector": {"enabled": True, "secrets": "tokens"}}
    found = documents(alone=own, served=own | example("small"))
    for spec in (of_kind(found["alone"], "Deployment")["collector"], of_kind(found["served"], "StatefulSet")["serve"]):
        (container,) = spec["template"]["spec"]["containers"]
        assert container["envFrom"] == [{"secretRef": {"name": "tokens"}}]
        assert CliRunner().invoke(command_line(), [*container["args"], "--help"]).exit_code == 0


def test_the_archiver_gets_its_volume_and_credentials_alone_or_under_serve() -> None:
    own = {"archive": {"enabled": True, "claim": "audit", "secrets": "bucket"}}
    found = documents(alone=own, served=own | example("small"))
    for spec in (of_kind(found["alone"], "Deployment")["archive"], of_kind(found["served"], "StatefulSet")["serve"]):
        pod = spec["template"]["spec"]
        assert refusals(pod) == []
        (container,) = pod["containers"]
        assert container["envFrom"] == [{"secretRef": {"name": "bucket"}}]
        assert {"name": "archive", "mountPath": "/archive"} in container["volumeMounts"]
        assert {"name": "archive", "persistentVolumeClaim": {"claimName": "audit"}} in pod["volumes"]
        assert CliRunner().invoke(command_line(), [*container["args"], "--help"]).exit_code == 0


def test_a_drill_by_schedule_keeps_its_reports() -> None:
    drill = {"schedule": "15 3 * * *", "claim": "reports"}
    assert "drill.claim must name" in rejection(own={"drill": {**drill, "claim": ""}})
    job = of_kind(documents(own={"drill": drill})["own"], "CronJob")["drill"]
    pod = job["jobTemplate"]["spec"]["template"]["spec"]
    assert refusals(pod) == []
    assert {"name": "reports", "mountPath": "/reports"} in pod["containers"][0]["volumeMounts"]
    told = CliRunner().invoke(command_line(), [*pod["containers"][0]["args"], "--help"])
    assert told.exit_code == 0, told.output


def test_each_voter_sees_its_own_files_only(sites: dict[str, list[dict[str, Any]]]) -> None:
    rows = sites["large"]
    pod = of_kind(rows, "StatefulSet")["voter-1"]["template"]["spec"]
    mount = pod["containers"][0]["volumeMounts"][0]
    assert mount["mountPath"] == "/etc/finality"
    assert mount["subPathExpr"] == "r$(INDEX)"
    files = [item for row in pod["volumes"][0]["projected"]["sources"] for item in row["secret"]["items"]]
    wanted = {f"r{i}.{kind}": f"r{i}/{name}" for i in range(3) for kind, name in FILES.items()}
    assert {item["key"]: item["path"] for item in files} == wanted
    others = of_kind(rows, "Deployment") | of_kind(rows, "Job")
    assert len(others) == 4
    assert "finality-voters" in json.dumps(pod)
    assert "finality-voters" not in json.dumps(others)
    shared = rejection(shared={"voters": {"ownFiles": True}})
    assert "a Secret that no other service sees" in shared


def planned(folder: Path, *words: str, namespace: str = "finality", kafka: str = "127.0.0.1:1") -> str:
    """What `finality setup plan --json` prints; the configuration is `own.toml`."""
    lines = [f'namespace = "{namespace}"', "[sites.primary.kafka]", f'"bootstrap.servers" = "{kafka}"']
    (folder / "own.toml").write_text("\n".join(lines) + "\n")
    done = finality("--config", "own.toml", "setup", "plan", "--json", *words, folder=folder)
    assert done.code == 0, done.err
    return done.out


@pytest.mark.parametrize("namespace", ["finality", "acme.jobs"])
def test_strimzi_gets_all_topics_and_each_service_its_rights(
    tmp_path: Path, namespace: str, sites: dict[str, list[dict[str, Any]]]
) -> None:
    plan = planned(tmp_path, "--partitions", "32", namespace=namespace)
    rows = sites["large"]
    if namespace != "finality":
        own = example("large") | {"strimzi": {"enabled": True, "plan": plan}}
        rows = documents(own=own)["own"]
    topics = [
        {"name": name, "partitions": spec["partitions"], "replicas": spec["replicas"], "options": spec["config"]}
        for name, spec in of_kind(rows, "KafkaTopic").items()
    ]
    wanted = json.loads(plan)
    assert sorted(topics, key=str) == sorted(wanted["topics"], key=str)
    rights = {
        (f"User:{user}", rule["resource"]["type"], rule["resource"]["name"], rule["resource"]["patternType"], operation)
        for user, spec in of_kind(rows, "KafkaUser").items()
        for rule in spec["authorization"]["acls"]
        for operation in rule["operations"]
    }
    assert rights == {
        (
            row["principal"],
            {"transactional_id": "transactionalId"}.get(row["resource"], row["resource"]),
            row["name"],
            "prefix" if row["is_prefix"] else "literal",
            "".join(word.capitalize() for word in row["operation"].split("_")),
        )
        for row in wanted["rights"]
    }
    users = of_kind(rows, "KafkaUser").keys()
    for kind in ("StatefulSet", "Deployment", "Job"):  # each pod logs in with a certificate that there will be
        for name, spec in of_kind(rows, kind).items():
            volume = next(row for row in spec["template"]["spec"]["volumes"] if row["name"] == "kafka")
            user = volume["projected"]["sources"][1]["secret"]["name"]
            assert user in users, name
            assert user == f"{namespace}-{'reconciler' if kind == 'StatefulSet' else name.split('-')[0]}"


def ask(folder: Path, *words: str) -> CommandResult:
    """A command with `own.toml`; asked again while a starved broker does not answer (exit 3)."""
    return until(
        lambda: (found := finality("--config", "own.toml", *words, folder=folder)).code != 3 and found, " ".join(words)
    )


def test_setup_waits_for_strimzi_topics_and_adopts_them(tmp_path: Path, kafka: KafkaCase) -> None:
    namespace = fresh_name()
    plan = planned(tmp_path, "--partitions", "3", namespace=namespace, kafka=kafka.settings.servers)
    strimzi = {"enabled": True, "replicas": 1, "plan": plan}
    rows = documents(own={"setup": {"partitions": 3}, "strimzi": strimzi})["own"]
    topics = of_kind(rows, "KafkaTopic")
    site = KafkaSite(kafka.settings, Names.of(namespace), creates=False)
    genesis = new_genesis({"primary": ["r1"]}, "primary", partitions=3, start_ns=time.time_ns())

    def named() -> bool:
        """A starved broker may have no answer in a second."""
        with pytest.raises(DependencyError) as refused:
            apply({"primary": site}, lambda: genesis, timeout_s=1)
        return f"topics {site.names.control} at" in str(refused.value) and "`finality setup plan`" in str(refused.value)

    until(named, "the missing topic by name")
    assert not topics.keys() & kafka.admin.list_topics(timeout=TIMEOUT_S).topics.keys()
    try:
        for name, row in topics.items():
            kafka.create(name, row["partitions"], row["config"])
        (job,) = of_kind(rows, "Job").values()
        (container,) = job["template"]["spec"]["containers"]
        done = ask(tmp_path, *container["args"], "--json")
        assert done.document["created"] == {"primary": []}, done.err
        found = ask(tmp_path, "setup", "check", "--json")
        assert [row for row in found.document["differences"] if row[1].startswith(namespace)] == []
    finally:
        kafka.clean()


def test_a_wrong_value_is_refused() -> None:
    assert "replicas" in rejection(wrong={"voters": {"replicas": "three"}})


POD = {
    "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [
        {"name": "one", "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}
    ],
}


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (lambda pod, one: pod.update(hostPID=True), "hostPID"),
        (lambda pod, one: pod.update(volumes=[{"name": "root", "hostPath": {"path": "/"}}]), "volume root: hostPath"),
        (lambda pod, one: pod["securityContext"].update(runAsUser=0), "securityContext.runAsUser"),
        (lambda pod, one: pod["securityContext"].pop("runAsNonRoot"), "one: runAsNonRoot"),
        (lambda pod, one: pod["securityContext"].pop("seccompProfile"), "one: seccompProfile"),
        (lambda pod, one: one["securityContext"].update(privileged=True), "one: privileged"),
        (lambda pod, one: one["securityContext"].pop("allowPrivilegeEscalation"), "one: allowPrivilegeEscalation"),
        (lambda pod, one: one["securityContext"]["capabilities"].update(add=["NET_RAW"]), "one: capabilities"),
        (lambda pod, one: one.update(livenessProbe={"httpGet": {"host": "elsewhere"}}), "one: host of a probe"),
        (lambda pod, one: one.update(ports=[{"hostPort": 9464}]), "one: hostPort"),
    ],
)
def test_restricted_pod_security_check_finds_each_violation(change: Callable[[Any, Any], object], found: str) -> None:
    pod = copy.deepcopy(POD)
    assert refusals(pod) == []
    change(pod, pod["containers"][0])
    assert refusals(pod) == [found]

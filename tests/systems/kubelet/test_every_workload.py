"""The chart's optional workloads on a real kubelet, at two sites. The tests run in order and share both releases."""

from __future__ import annotations

import json
import time
from contextlib import ExitStack, closing

import pytest

from support.servers.postgres import Postgres
from support.systems.kubernetes_cluster import job_manifest
from support.waiting import until
from support.workloads.declared import shows_working
from support.workloads.deployed_site import DeployedSite, OutsideSystems, settings_for
from systems.kubelet.kubelet_node import BRIDGE, NODE, running_node, running_servers, shell
from systems.kubelet.node_images import SCHEDULER

PORTS = {"primary": 9092, "dr": 9192}
OUTSIDE = 8000
SITES = "".join(
    f'[sites.{site}]\nvoters = ["r0"]\nkafka = {{"bootstrap.servers" = "{BRIDGE}:{port}"}}\n'
    f'redis = {{url = "redis://{BRIDGE}:{port + 1}/0"}}\n'
    for site, port in PORTS.items()
)
SETTINGS = settings_for(f"http://{BRIDGE}:{OUTSIDE}")
SETTINGS += '[archive]\nlocation = "/archive"\ninterval = "5s"\n[fleets.workers]\n[actions]\nfolder = "/etc/actions"\n'
SMALL = {"resources": {"requests": {"cpu": "100m"}}}
ON = SMALL | {"enabled": True}
SHARED = {
    "image": {"repository": "registry.example/finality", "tag": "1"},
    "config": SITES,
    "setup": {"partitions": 2},
    "voters": SMALL | {"replicas": 1},
    "ingest": SMALL | {"replicas": 1},
    "copier": SMALL,
    "validator": SMALL,
    "api": ON,
}
PRIMARY = SHARED | dict.fromkeys(("validator", "scaler", "collector", "executor", "kubernetes"), ON)
PRIMARY |= {
    "extraConfig": SETTINGS,
    "archive": ON | {"claim": "archive"},
    "placer": ON | {"scheduler": {"image": SCHEDULER, "ignorable": False}},
    "agent": {"enabled": True, "tokenSecret": "finality-agent", "ebpf": True},
    "drill": SMALL | {"schedule": "0 0 29 2 *", "claim": "reports", "scenario": "/reports/own.yaml"},
}
# The built-in scenarios have goals for the time, which a busy machine can miss.
SCENARIO = {"title": "A switchover", "partitions": 1, "rate": 20, "goals": {"notified_ms": 900_000}}
SCENARIO["steps"] = [{"wait": "2s", "do": "takeover"}]


class Release:
    """The release `finality` in a namespace."""

    def __init__(self, cluster, namespace, values):
        self.cluster = cluster
        self.namespace = namespace
        self.helm("install", values)

    def helm(self, verb, values):
        (file := self.cluster.folder / "values.json").write_text(json.dumps(values))
        return shell(self.cluster, f"helm {verb} finality deploy/helm -n {self.namespace} -f {file}")

    def kubectl(self, line):
        return shell(self.cluster, f"kubectl -n {self.namespace} {line}")

    def finality(self, workload, words):
        return self.kubectl(f"exec {workload} -- python3 -m finality {words}")

    def containers(self):
        """The status of each long-running workload's containers."""
        pods = json.loads(self.kubectl("get pods -l 'app.kubernetes.io/instance=finality,!job-name' -o json"))["items"]
        return [row for pod in pods for row in pod["status"].get("containerStatuses", [{"name": "", "ready": False}])]

    def unready(self):
        return {row["name"] for row in self.containers() if not row["ready"]}

    def logs(self):
        logs = "logs -l app.kubernetes.io/instance=finality --prefix --tail 8 --max-log-requests 30 --ignore-errors"
        return self.kubectl("get pods") + self.kubectl(f"{logs} | cut -c 1-500")

    def wait(self, condition, what, timeout_s=400):
        return until(condition, lambda: f"{what}\n{self.logs()}", lambda: time.sleep(2), timeout_s)

    def site(self, token):
        return DeployedSite(f"http://{self.cluster.services.address('finality-api', self.namespace)}", token, self.logs)

    def run(self, name, script, **pod):
        job = job_manifest(name)
        job["spec"]["template"]["spec"] |= pod
        job["spec"]["template"]["spec"]["containers"][0] |= {"image": "busybox:1", "command": ["sh", "-c", script]}
        self.cluster.request("POST", f"/apis/batch/v1/namespaces/{self.namespace}/jobs", job)


@pytest.fixture(scope="module")
def node():
    with running_node() as cluster:
        yield cluster


@pytest.fixture(scope="module")
def release(node):
    """It is installed while its Kafka and Redis do not exist yet, and with a wrong token for the agent."""
    for name in ("archive", "reports"):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        node.request(
            "POST", "/api/v1/namespaces/default/persistentvolumeclaims", {"metadata": {"name": name}, "spec": spec}
        )
    node.kubectl("create", "secret", "generic", "finality-agent", "--from-literal=token=finality_wrong")
    return Release(node, "default", PRIMARY)


@pytest.fixture(scope="module")
def site(node, release):
    with ExitStack() as started:
        for port in PORTS.values():
            started.enter_context(running_servers(node, port))
        release.wait(lambda: release.unready() <= {"agent", "collector"}, "the Pods")
        add = "api token add --name admin --role admin --tenant '*'"
        yield release.site(release.finality("statefulset/finality-voter", add).strip())


@pytest.fixture(scope="module")
def outside(node):
    with closing(OutsideSystems(BRIDGE, OUTSIDE)) as systems:
        yield systems


@pytest.fixture(scope="module")
def standby(node, site):
    """The second site keeps its job index in PostgreSQL."""
    with closing(Postgres(BRIDGE)) as database:
        url = database.url
        password = database.password
        node.kubectl(
            "create", "secret", "generic", "index", "-n", node.namespace("dr"), f"--from-literal=word={password}"
        )
        index = {"url": url, "passwordSecret": "index", "passwordKey": "word", "persistent": True}
        values = SHARED | {"site": "dr", "standby": True, "index": index, "indexer": SMALL | {"replicas": 2}}
        installed = Release(node, "dr", values)
        installed.wait(lambda: installed.containers() and not installed.unready(), "the Pods")
        yield installed


def test_without_kafka_every_pod_runs_and_none_is_ready(release):
    """The scheduler needs only the API server."""
    assert "scratch-finality-api-0" in release.kubectl("get pvc -o name")
    release.wait(lambda: len(rows := release.containers()) == 14 and all(row.get("started") for row in rows), "starts")
    time.sleep(12)  # Each readiness probe runs twice.
    assert {row["name"] for row in release.containers() if row["ready"]} <= {"scheduler"}


def test_with_kafka_only_pods_that_lack_their_token_or_their_system_are_not_ready(release, site):
    release.wait(lambda: release.unready() == {"agent", "collector"}, "two Pods that are not ready")


@shows_working("collector")
def test_the_collector_reports_a_build(release, site, outside):
    site.collects_a_build(outside)
    release.wait(lambda: "collector" not in release.unready(), "the collector to be ready")


@shows_working("validator", "projector")
def test_a_failure_is_alerted_and_listed(release, site, outside):
    site.alerts_on_a_failure(outside)
    metrics = release.kubectl("get pods -l app.kubernetes.io/component=projector -o name").strip()
    site.wait(lambda: "run/alerted" in release.finality(metrics, "jobs list --json"), "the listing")


@shows_working("agent")
def test_the_agent_reports_the_usage_of_a_pod(release, site):
    token = release.finality("statefulset/finality-voter", "api token add --name nodes --role producer --tenant '*'")
    release.kubectl(f"""patch secret finality-agent -p '{{"stringData": {{"token": "{token.strip()}"}}}}'""")
    release.kubectl("delete pods -l app.kubernetes.io/component=agent")
    release.wait(lambda: len(release.containers()) == 14 and not release.unready(), "the agent to be ready")
    release.run("measured", "for n in $(seq 16); do echo lost >/dev/full; sleep 1; done; true")

    def metrics():
        history = site.request("GET", f"jobs/{site.job('measured', phase='SUCCEEDED')['key']}/history") or ()
        return next((found for row in reversed(history) if (found := row["entry"].get("metrics"))), None)

    usage = site.wait(metrics, "the Pod's usage")
    assert all(
        float(usage[f"usage_{name}"]) > 0 for name in ("cpu_seconds", "peak_memory_bytes", "write_errors_ENOSPC")
    )
    assert NODE in json.dumps(site.request("GET", "nodes"))


@shows_working("placer", "scheduler")
def test_the_placer_binds_a_pod(release, site):
    """This scheduler may not go around the placer."""
    release.run("placed", "true", schedulerName="finality")
    site.job("placed", phase="SUCCEEDED")
    decisions = site.wait(lambda: site.request("GET", "placements"), "the placer's decision")
    assert decisions[0]["result"] == "bound"
    assert decisions[0]["node"] == NODE
    site.wait(lambda: site.request("GET", "claims") is not None, "the API to reach the placer")


@shows_working("scaler")
def test_the_scaler_grows_a_fleet(node, site):
    site.grows_a_fleet(f"{node.services.address('finality-scaler')}:8091")


@shows_working("archive")
def test_the_archiver_writes_to_its_volume(release, site):
    site.archives_its_log(lambda words: release.finality("deployment/finality-archive", words))
    release.finality("deployment/finality-archive", "verify --archive /archive")


@shows_working("drill")
def test_a_drill_meets_its_goals_and_keeps_its_report(node, release, site):
    reports = node.folder / release.kubectl("get pvc reports -o jsonpath={.spec.volumeName}")
    (reports / "own.yaml").write_text(json.dumps(SCENARIO))
    release.kubectl("create job finality-drill-now --from cronjob/finality-drill")
    ended = "get job finality-drill-now -o jsonpath='{.status.conditions[*].type}'"
    assert "Success" in release.wait(lambda: release.kubectl(ended), "the drill", 900), release.logs()
    (report,) = reports.glob("*/report.json")
    assert json.loads(report.read_text())["verdict"] == "met"


@shows_working("copier", "indexer")
def test_the_standby_serves_the_replicated_jobs_from_postgresql(site, standby):
    assert standby.kubectl("get pvc -o name").split() == ["persistentvolumeclaim/scratch-finality-voter-0"]
    site.send("default/canonical/shop/run/copied", "FAILED")
    standby.site(site.token).job("run/copied", outcome="VIOLATED")
    assert "sqlite" not in standby.kubectl("exec deployment/finality-api -- ls -R /var/tmp")


@shows_working("ingest-from")
def test_after_a_switchover_the_second_site_reads_the_source_topics_of_the_first(release, site, standby):
    def send_to_the_first_site(name):
        event = json.dumps({"job": f"default/canonical/shop/run/{name}", "phase": "FAILED"})
        replay = "python3 -m finality replay --site primary --source canonical -"
        release.kubectl(f"exec -i statefulset/finality-api -- {replay} <<<'{event}'")
        standby.site(site.token).job(f"run/{name}", outcome="VIOLATED")

    standby.finality("deployment/finality-api", "site switchover")
    send_to_the_first_site("followed")
    by_hand = {"standby": False, "setup": {"enabled": False}, "ingest": {"alsoFrom": "primary"}}
    standby.helm("upgrade --reuse-values --wait --timeout 10m", by_hand | {"failover": {"enabled": False}})
    send_to_the_first_site("stranded")

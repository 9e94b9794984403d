"""Sites whose placer runs in a process of its own, so that a test can kill it, and Nodes and Pods for it to place."""

from __future__ import annotations

import json

import httpx

from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings
from finality.lab.stack.tcp_ports import choose_ports
from finality.settings import load_context
from serve.served import Served, write_config
from support.cases.running import finality as launch
from support.command import finality
from support.waiting import until

CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "prompt"},
    "spec": {"settle": "none"},
}


class PlacedSites:
    """One configuration. All its sites use the same port for their placers, so only one placer runs at a time."""

    def __init__(self, serve, stack, folder):
        self._serve = serve
        self._stack = stack
        self.folder = folder
        (self.port,) = choose_ports(1)
        self.http = httpx.Client(trust_env=False, timeout=60, limits=httpx.Limits(max_connections=None))
        self._placers = []

    def configure(self, tables, sites=("primary",), scheme="http"):
        """tables: continues the table [placement]."""
        own = (
            f'[placement]\nenabled = true\nlisten = "127.0.0.1:{self.port}"\nurl = "{scheme}://127.0.0.1:{self.port}"\n'
        )
        self.config = write_config(self.folder, self._stack, sites, own + tables)
        self.config.write_text(f"max_source_lag_s = 2\n{self.config.read_text()}")
        self.context = load_context(str(self.config))
        self.names = Names.of(self.context.namespace)

    def kafka(self, site="primary"):
        return KafkaSettings.of(self.context.site(site).kafka)

    def start_site(self, *more, site="primary"):
        """Start the other components. Later requests go to this site's API."""
        words = ("--only", ",".join(("ingest", "reconciler", "api", *more)), "--scaler-listen", "127.0.0.1:0")
        served = self._serve(self.config, *words, site=site)
        self.url = served.url
        return served

    def start_placer(self, site="primary", *words, ready=True):
        log = self.folder / f"placer-{len(self._placers)}.log"
        options = ("--site", site, "--http", "127.0.0.1:0", "--log-format", "json", *words)
        self._placers.append(placer := Served(launch(log, self.config, "run", "placer", *options)))
        if ready:
            until(lambda: placer.page("/readyz")[0] == 200, lambda: f"{placer.page('/readyz')}, {placer.process}")
        return placer

    def command(self, *words, code=0):
        done = finality("--config", self.config, *words, folder=self.folder)
        assert done.code == code, done.out + done.err
        return done

    def apply_contract(self, *tenants):
        """Jobs get their outcome as soon as they end."""
        documents = [CONTRACT | {"metadata": {"name": "prompt", "tenant": tenant}} for tenant in tenants]
        (self.folder / "contracts.yaml").write_text("\n---\n".join(map(json.dumps, documents)))
        self.command("contracts", "apply", self.folder / "contracts.yaml")

    def request(self, method, path, body=None):
        return self.http.request(method, self.url + (path if path.startswith("/") else f"/api/v1/{path}"), json=body)

    def claim(self, ident, cpu, **more):
        return self.request("POST", "claims", {"id": ident, "cpu": cpu, **more})

    def claims(self):
        """The node of each current claim, by ID."""
        answer = until(
            lambda: (got := self.request("GET", "claims")).is_success and got, "the placer to list its claims"
        )
        return {row["id"]: row["node"] for row in answer.json()}

    def close(self):
        self.http.close()
        for placer in self._placers:
            placer.process.kill()


def add_node(cluster, name, zone, cpu="8", **labels):
    """A ready node without a kubelet."""
    size = {"cpu": cpu, "memory": "32Gi", "pods": "110"}
    status = {"capacity": size, "allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]}
    labels = {"topology.kubernetes.io/zone": zone, "kubernetes.io/hostname": name, **labels}
    cluster.request("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": status})


def pod_spec(cpu="1", **spec):
    container = {"name": "work", "image": "example.invalid/work:1", "resources": {"requests": {"cpu": cpu}}}
    return {"restartPolicy": "Never", "schedulerName": "finality", "containers": [container], **spec}


def add_pod(cluster, namespace, name, cpu="1", annotations=None, **spec):
    body = {"metadata": {"name": name, "annotations": annotations or {}}, "spec": pod_spec(cpu, **spec)}
    return cluster.request("POST", f"/api/v1/namespaces/{namespace}/pods", body)

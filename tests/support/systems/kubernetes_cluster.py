"""A real Kubernetes control plane on loopback: etcd, the API server and the controller manager, from conda-forge.

It has no kubelet unless `kubelet_node` adds one. Its controllers create Pods, and a test ends them with `end_pod`.
"""

from __future__ import annotations

import json
import signal
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx

from clusters.secured import Authority
from finality.lab.stack.tcp_ports import choose_ports
from support.servers.environments import clean_variables, conda_programs
from support.systems.daemons import Daemons
from support.waiting import until

_ADMIN = "a-token-for-the-administrator"
_CONTROLLERS = "job,cronjob,ttl-after-finished,garbagecollector,serviceaccount,namespace"
JsonObject = dict[str, Any]


def job_manifest(name: str, labels: JsonObject | None = None, restart: str = "Never", **spec: Any) -> JsonObject:
    """A Job with one container. spec: further fields, by Kubernetes' names."""
    pod = {"restartPolicy": restart, "containers": [{"name": "work", "image": "example.invalid/work:1"}]}
    metadata = {"name": name, "labels": labels or {}}
    spec = {"backoffLimit": 0, "template": {"spec": pod}, **spec}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}


class Cluster:
    """url, ca_file: of the API server. kubeconfig: the administrator's. http: a client with that login."""

    def __init__(self, folder: Path, flags: tuple[str, ...], host: str = "127.0.0.1", port: int = 0) -> None:
        self.folder = folder
        self.authority = Authority(folder, "cluster-ca")
        self._etcd, self._peer, free = choose_ports(3)
        port = port or free
        self.url = f"https://{host}:{port}"
        self.ca_file = self.authority.file
        self.kubeconfig = self.write_kubeconfig("admin", {"token": _ADMIN})
        self._servers = conda_programs("kubernetes-server", "1.34")
        self._daemons = Daemons(folder, clean_variables())
        cert, key = self.authority.issue("api", host)
        (folder / "tokens.csv").write_text(f"{_ADMIN},admin,1,system:masters\n")
        self._api = [
            *(f"--etcd-servers=http://127.0.0.1:{self._etcd}", f"--bind-address={host}", f"--secure-port={port}"),
            *("--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none"),
            *("--service-cluster-ip-range=10.96.0.0/24", f"--tls-cert-file={cert}", f"--tls-private-key-file={key}"),
            *("--token-auth-file=tokens.csv", "--authorization-mode=RBAC", "--feature-gates=WatchList=false"),
            *(f"--service-account-issuer={self.url}", f"--service-account-key-file={cert}"),
            *(f"--service-account-signing-key-file={key}", *flags),
        ]
        login = {"Authorization": f"Bearer {_ADMIN}"}
        trusted = ssl.create_default_context(cafile=self.ca_file)
        trusted.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Like those of older clusters, this CA has few extensions.
        self.http = httpx.Client(base_url=self.url, verify=trusted, headers=login, trust_env=False, timeout=60)

    def start(self, controllers: str = _CONTROLLERS) -> None:
        """Start all three servers. This etcd must report its progress, or watches of quiet kinds fail."""
        client, peer = (f"http://127.0.0.1:{port}" for port in (self._etcd, self._peer))
        urls = ["--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer]
        progress = "--experimental-watch-progress-notify-interval=1s"
        self._daemons.start("etcd", [conda_programs("etcd", "3.4") / "etcd", "--data-dir=etcd", progress, *urls])
        self.start_api()
        options = [f"--kubeconfig={self.kubeconfig}", f"--controllers={controllers}", "--leader-elect=false"]
        options += [f"--root-ca-file={self.ca_file}"]
        options += ["--secure-port=0", "--kube-api-qps=200", "--kube-api-burst=400", "--flex-volume-plugin-dir=plugins"]
        self._daemons.start("manager", [self._servers / "kube-controller-manager", *options])
        self.namespace("default")

    def start_api(self) -> None:
        """Start the API server, and wait until it is ready."""

        def is_ready() -> bool:
            with suppress(httpx.TransportError):
                return self.http.get("/readyz").is_success
            return False

        self._daemons.start("api", [self._servers / "kube-apiserver", *self._api], is_ready)

    def kill_api(self) -> None:
        """Kill the API server, which loses its history of changes."""
        self._daemons.stop("api", signal.SIGKILL)

    def write_kubeconfig(self, name: str, user: JsonObject) -> Path:
        """A kubeconfig with this entry for its user."""
        cluster = {"server": self.url, "certificate-authority": str(self.ca_file)}
        parts = {"cluster": cluster, "user": user, "context": {"cluster": "test", "user": "test"}}
        lists = {f"{kind}s": [{"name": "test", kind: entry}] for kind, entry in parts.items()}
        path = self.folder / f"{name}.conf"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": "test", **lists}))
        return path

    def kubectl(self, *words: str | Path, given: str = "", code: int = 0) -> str:
        """What kubectl prints. given: its input."""
        program = conda_programs("kubernetes-client", "1.34") / "kubectl"
        command = [program, f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.folder / 'cache'}", *words]
        done = subprocess.run(command, input=given, env=clean_variables(), capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stderr
        return done.stdout + done.stderr

    def request(self, method: str, path: str, body: JsonObject | None = None) -> JsonObject:
        """One request that must succeed. PATCH sends a merge patch."""
        media = "application/merge-patch+json" if method == "PATCH" else "application/json"
        answer = self.http.request(method, path, json=body, headers={"Content-Type": media})
        assert answer.is_success, answer.text
        return answer.json()

    def namespace(self, name: str) -> str:
        """Create a namespace, and wait until it can have Pods."""
        self.http.post("/api/v1/namespaces", json={"metadata": {"name": name}})
        until(lambda: self.http.get(f"/api/v1/namespaces/{name}/serviceaccounts/default").is_success, name)
        return name

    def token_of(self, namespace: str, account: str) -> str:
        """A new token of a service account."""
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        return self.request("POST", path, {"spec": {}})["status"]["token"]

    def open_pods(self, namespace: str, job: str = "", count: int = 1) -> list[JsonObject]:
        """Wait for that many Pods that have not ended, of one Job or of all."""
        path = f"/api/v1/namespaces/{namespace}/pods?fieldSelector=status.phase!=Failed,status.phase!=Succeeded"
        path += f"&labelSelector=job-name={job}" if job else ""
        return until(lambda: len(found := self.request("GET", path)["items"]) >= count and found, f"Pods of {job}")

    def set_pod(self, pod: JsonObject, phase: str, state: JsonObject, restarts: int = 0) -> None:
        """Report the status of a Pod as a kubelet would."""
        container = pod["spec"]["containers"][0]
        row = {"name": container["name"], "image": container["image"], "imageID": "", "ready": False}
        status = {"phase": phase, "containerStatuses": [{**row, "state": state, "restartCount": restarts}]}
        path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}/status"
        self.request("PATCH", path, {"status": status})

    def end_pod(self, pod: JsonObject, code: int, reason: str = "", message: str = "", restarts: int = 0) -> None:
        """End a Pod's container with an exit code."""
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        ended = {"exitCode": code, "reason": reason or ("Error" if code else "Completed"), "message": message}
        state = {"terminated": {**ended, "startedAt": now, "finishedAt": now}}
        self.set_pod(pod, "Failed" if code else "Succeeded", state, restarts)

    def close(self) -> None:
        """Kill the servers. Nothing of a test cluster needs to be drained."""
        self.http.close()
        for name in ("manager", "api", "etcd"):
            with suppress(KeyError):
                self._daemons.stop(name, signal.SIGKILL)


@contextmanager
def running_cluster(folder: Path, *flags: str) -> Iterator[Cluster]:
    """A new cluster. flags: further options of the API server."""
    with closing(Cluster(folder, flags)) as cluster:
        cluster.start()
        yield cluster

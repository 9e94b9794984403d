"""A one-node cluster whose Pods really run, and servers that they can reach. It needs root and cgroup v1.

The test's own thread moves into a new network namespace, which has no way out, so everything that it starts is there
too. The node also has its own mounts, process IDs and cgroups, and all its Pods end with its first process. DNS and
kube-proxy are stand-ins, and nothing enforces network policies. The API server listens at the address of its Service.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import redis

from finality.lab.stack import Stack
from finality.lab.stack.install.jars import JarCache, cache_folders, local_repository
from finality.lab.stack.install.lock import load_lock
from support.engine.installing import PATH, install_packages
from support.servers.environments import conda_programs
from support.systems.daemons import Daemons
from support.systems.kubernetes_cluster import Cluster
from support.tree import ROOT
from support.waiting import until
from support.workloads.network import inside_network
from systems.kubelet.node_images import BUSYBOX, run, write_images
from systems.kubelet.service_network import ServiceNetwork

NODE = "node-1"
BRIDGE = "10.244.0.1"
API = "10.96.0.1"
KAFKA = f"{BRIDGE}:9092"
REDIS = f"{BRIDGE}:9093"
_PREFIX = "finality-node-"
_CGROUPS = Path("/sys/fs/cgroup")
_PACKAGES = {
    "/usr/bin/containerd": "containerd",
    "/usr/sbin/runc": "runc",
    "/usr/lib/cni/bridge": "containernetworking-plugins",
    "/usr/share/doc/busybox-static": "busybox-static",
    "/bin/ip": "iproute2",
    "/usr/bin/pg_ctlcluster": "postgresql",
}
_CONDA = {"kubernetes-server": "1.34", "kubernetes-client": "1.34", "kubernetes-helm": "4.2", "etcd": "3.4"}


@contextmanager
def running_node():
    """The cluster, with its `ServiceNetwork` as `services`.

    Everything is installed first, because nothing can be downloaded inside its network.
    """
    assert os.geteuid() == 0, "these tests start a kubelet: run them as root"
    assert (_CGROUPS / "memory/tasks").exists(), "these tests start a kubelet on cgroup v1, which this machine lacks"
    if missing := [package for path, package in _PACKAGES.items() if not Path(path).exists()]:
        install_packages(missing)
    programs = [conda_programs(*row) for row in _CONDA.items()]
    JarCache(cache_folders(os.environ), load_lock(), local_repository(os.environ), print).provide()
    for left in Path(tempfile.gettempdir()).glob(f"{_PREFIX}*"):  # by tests that were killed
        if not Path("/proc", left.name.removeprefix(_PREFIX).partition("-")[0]).exists():
            _is_removed(left)
    folder = Path(tempfile.mkdtemp(prefix=f"{_PREFIX}{os.getpid()}-"))
    with ExitStack() as started:
        started.callback(until, lambda: _is_removed(folder), f"the removal of {folder} and its cgroups")
        write_images(folder / "images", programs[0] / "kube-scheduler")
        started.enter_context(inside_network())
        _add_links()
        cluster = started.enter_context(closing(_control_plane(folder)))
        cluster.start("*")
        path = os.pathsep.join([*map(str, programs), PATH])
        cluster.variables = {"PATH": path, "HOME": str(folder), "KUBECONFIG": str(cluster.kubeconfig)}
        daemons = Daemons(folder, cluster.variables)
        options = (f"--kubeconfig={cluster.kubeconfig}", "--leader-elect=false", "--secure-port=0")
        daemons.start("scheduler", ["kube-scheduler", *options])
        started.callback(daemons.stop, "scheduler", signal.SIGKILL)
        daemons.start("node", _node_command(cluster))
        started.callback(daemons.stop, "node", signal.SIGKILL)
        cluster.services = started.enter_context(closing(ServiceNetwork(cluster, API)))
        _add_volumes(cluster)
        until(lambda: _is_ready(cluster), lambda: f"the node: {daemons.logs()}", timeout_s=180)
        yield cluster


def _add_links():
    """An address on the loopback device makes its whole subnet local, which here is that of all Services."""
    links = ("link set lo up", "link add pods type bridge", "link set pods address 02:00:00:00:00:01 up")
    for line in (*links, f"address add {BRIDGE}/24 dev pods", f"address add {API}/24 dev lo"):
        run("/bin/ip", *line.split())


def _add_volumes(cluster):
    """A default StorageClass without a provisioner, and enough local volumes for all claims."""
    default = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    kind = {"metadata": default, "provisioner": "kubernetes.io/no-provisioner"}
    cluster.request("POST", "/apis/storage.k8s.io/v1/storageclasses", kind)
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}
    spec = {"storageClassName": "local", "capacity": {"storage": "2Gi"}, "accessModes": ["ReadWriteOnce"]}
    spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [here]}}
    for number in range(16):
        (path := cluster.folder / f"volume-{number}").mkdir()
        volume = {"metadata": {"name": path.name}, "spec": spec | {"local": {"path": str(path)}}}
        cluster.request("POST", "/api/v1/persistentvolumes", volume)


def _control_plane(folder):
    """Without kube-proxy, the API server must call a webhook at its Pod's address. It ends watches after 10 to 20 s."""
    login = (f"--kubelet-client-certificate={folder}/client.crt", f"--kubelet-client-key={folder}/client.key")
    flags = ("--enable-aggregator-routing", "--min-request-timeout=10", "--kubelet-preferred-address-types=InternalIP")
    cluster = Cluster(folder, (*login, *flags), API, 443)
    cluster.authority.issue("client")
    return cluster


@contextmanager
def running_servers(cluster, port=9092):
    """A Kafka at this port of the node, and a Redis at the next one. The broker uses two more for its own traffic."""
    told = f"CLIENT://{BRIDGE}:{port},BROKER://127.0.0.1:{port + 2}"
    listeners = f"CLIENT://0.0.0.0:{port},BROKER://127.0.0.1:{port + 2},CONTROLLER://127.0.0.1:{port + 3}"
    overrides = {"listeners": listeners, "advertised.listeners": told}
    stack = Stack.start(cluster.folder, f"stack-{port}", with_dr=False, port=port, overrides=overrides, tied=True)
    try:
        with redis.Redis.from_url(stack.redis_url) as client:
            client.config_set("protected-mode", "no", "bind", f"127.0.0.1 {BRIDGE}")
        yield
    finally:
        stack.delete()


def _node_command(cluster):
    folder = cluster.folder
    routes = [{"dst": f"{API[:-1]}0/24", "gw": BRIDGE}]
    addresses = {"type": "host-local", "subnet": f"{BRIDGE[:-1]}0/24", "routes": routes}
    plugin = {"type": "bridge", "bridge": "pods", "ipam": addresses}
    (folder / "cni").mkdir()
    (folder / "cni/pods.conflist").write_text(json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [plugin]}))
    (folder / "containerd.toml").write_text(
        'version = 2\ndisabled_plugins = ["io.containerd.internal.v1.opt"]\n[plugins."io.containerd.grpc.v1.cri"]\n'
        f'sandbox_image = "{BUSYBOX}"\nrestrict_oom_score_adj = true\n'
        f'cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{folder}/cni"}}\n'
    )
    settings = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {"x509": {"clientCAFile": str(cluster.ca_file)}},
        "authorization": {"mode": "AlwaysAllow"},
        "protectKernelDefaults": True,  # It fails instead of changing a setting of the machine.
        "makeIPTablesUtilChains": False,
        "failSwapOn": False,
        "oomScoreAdj": 0,
        "resolvConf": "",
        "clusterDNS": [API],
        "clusterDomain": "cluster.local",
        "volumePluginDir": str(folder / "plugins"),
        "imageGCHighThresholdPercent": 100,  # A removed image could not be pulled again.
        "evictionHard": {"memory.available": "50Mi"},  # This drops the default limits for the disk.
    }
    (folder / "kubelet.json").write_text(json.dumps(settings))
    groups = [place / folder.name for place in _CGROUPS.iterdir() if not place.is_symlink()]
    for group in groups:
        group.mkdir()
    for name in ("cpuset.cpus", "cpuset.mems"):
        (_CGROUPS / "cpuset" / folder.name / name).write_text((_CGROUPS / "cpuset" / name).read_text())
    (_CGROUPS / "cpu" / folder.name / "cpu.shares").write_text("8192")  # All Pods would count as one process otherwise.
    join = "".join(f"echo $$ >{group}/cgroup.procs; " for group in groups)
    apart = ("unshare", "--cgroup", "--mount", "--uts", "--ipc", "--pid", "--mount-proc", "--kill-child")
    kubelet = ("kubelet", "--config=kubelet.json", f"--kubeconfig={cluster.kubeconfig}", f"--node-ip={BRIDGE}")
    tied = ("setpriv", "--pdeathsig", "KILL", "sh", "-ec", f'{join}exec "$@"', "sh")
    return [*tied, *apart, Path(__file__).with_name("node"), *kubelet]


def _is_ready(cluster):
    node = cluster.http.get(f"/api/v1/nodes/{NODE}")
    return node.is_success and not node.json()["spec"].get("taints")


def _is_removed(folder):
    """Remove a node's cgroups and files. A cgroup stays until its last process has ended."""
    for root in _CGROUPS.glob(f"*/{folder.name}"):
        for place, _, _ in os.walk(root, topdown=False):
            with suppress(OSError):
                Path(place).rmdir()
    if any(_CGROUPS.glob(f"*/{folder.name}")):
        return False
    shutil.rmtree(folder, ignore_errors=True)
    return not folder.exists()


def shell(cluster, line):
    """What a shell command prints, with the cluster's kubectl and helm. It must succeed."""
    done = subprocess.run(
        ["bash", "-ec", line], cwd=ROOT, env=cluster.variables, capture_output=True, text=True, timeout=400, check=False
    )
    assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}\n{cluster.kubectl('get', 'pods', '-A')}"
    return done.stdout

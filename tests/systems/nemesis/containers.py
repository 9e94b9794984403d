"""The layout of `compose.yaml`, whose containers are paused and disconnected."""

import ctypes
import os
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from support.engine.engine import running_engine
from support.engine.project import Project
from support.tree import ROOT
from systems.nemesis.faults import EVERYTHING, Fault, added_partitions
from systems.nemesis.layouts import RAW, Layout
from systems.nemesis.outside import Receivers
from systems.nemesis.workload import TENANTS, write_actions

_PROFILES = "--profile api --profile actions"
_GATEWAY = "172.17.0.1"  # the engine's own address, in its private network namespace
_CLONE_NEWNET = 0x4000_0000
# What a system alert may blame while a service is paused or disconnected.
_CAUSES = {
    "kafka-primary": ("kafka", "site"),
    "kafka-dr": ("kafka", "site"),
    "valkey-primary": ("redis",),
    "ingest": ("kafka",),
    "r1": (),
    "r2 r3": ("voters",),
    "projector": ("stopped",),
    "copier": ("stopped",),
    "api": ("stopped",),
    "validator": ("stopped", "kafka"),
    "executor": ("stopped",),
}
_DISCONNECTED = ("valkey-primary", "r1", "r2 r3", "validator")
_ISOLATED = ("ingest", "projector")  # These also leave the network `link`, on which they would still reach their Kafka.


@contextmanager
def _inside(namespace: Path):
    """Move this thread, and the threads and processes that it starts, into a network namespace."""
    libc = ctypes.CDLL(None, use_errno=True)

    def enter(file):
        if libc.setns(file.fileno(), _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))

    with Path("/proc/thread-self/ns/net").open("rb") as before, namespace.open("rb") as wanted:
        enter(wanted)
        try:
            yield
        finally:
            enter(before)


def _fault(engine, name, services, causes, begin, end):
    """`begin` and `end` are commands of Docker, in which `{}` stands for a service."""

    @contextmanager
    def inject():
        engine.sh(" && ".join(begin.replace("{}", service) for service in services.split()))
        try:
            yield
        finally:
            engine.sh(" && ".join(end.replace("{}", service) for service in services.split()))

    part = "voters" if services in ("r1", "r2 r3") else services
    return Fault(f"{name} {services}", part, (*causes, "stall"), inject)


def _paused(engine, services, causes):
    return _fault(engine, "pause", services, causes, "docker pause finality-{}-1", "docker unpause finality-{}-1")


def _disconnected(engine, services, causes, *networks):
    begin = " && ".join(f"docker network disconnect finality_{one} finality-{{}}-1" for one in networks)
    end = " && ".join(f"docker network connect --alias {{}} finality_{one} finality-{{}}-1" for one in networks)
    return _fault(engine, "disconnect", services, causes, begin, end)


@contextmanager
def containers(folder: Path):
    with ExitStack() as running:
        engine = running.enter_context(running_engine())
        engine.sh("deploy/local-images/build base kafka valkey")
        engine.sh('deploy/local-images/native "$NATIVE" && deploy/image/build', NATIVE=str(engine.folder / "native"))
        running.enter_context(_inside(engine.network))
        receivers = running.enter_context(closing(Receivers(_GATEWAY)))
        write_actions(folder, receivers.url)
        settings = folder / "finality.toml"
        settings.write_text((ROOT / "deploy/compose/finality.toml").read_text() + receivers.settings)
        project = Project(
            engine,
            str(Path(__file__).with_name("containers.yaml")),
            COMPOSE_SETTINGS=str(settings),
            NEMESIS_ACTIONS=str(folder / "actions"),
        )
        project.compose("up --detach")
        tenants = [f"--tenant={tenant}" for tenant in TENANTS]
        added = project.finality("api", "token", "add", "--name", "jobs", "--role", "producer", *tenants, "--json")
        assert added.code == 0, added
        project.compose(f"{_PROFILES} up --detach")

        def logs():
            (folder / "containers.log").write_text(project.compose(f"{_PROFILES} logs --no-color"))
            lines = (folder / "containers.log").read_text().splitlines()
            return {"a container": "\n".join(line for line in lines if not line.startswith("kafka-"))}

        bootstraps = {"primary": "127.0.0.1:19092", "dr": "127.0.0.1:29092"}
        offered = [
            *(_paused(engine, services, causes) for services, causes in _CAUSES.items()),
            _paused(engine, " ".join(_CAUSES), ("site", "kafka"))._replace(name="pause everything", part=EVERYTHING),
            *(_disconnected(engine, services, _CAUSES[services], "primary") for services in _DISCONNECTED),
            *(_disconnected(engine, service, _CAUSES[service], "primary", "link") for service in _ISOLATED),
            _disconnected(engine, "copier", ("kafka", "site"), "link"),
            added_partitions(bootstraps["primary"], RAW),
        ]
        yield Layout(
            "http://127.0.0.1:8080", added.document["token"], bootstraps, receivers, offered, project.finality, logs
        )

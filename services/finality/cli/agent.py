"""`finality agent`: run the node agent."""

from __future__ import annotations

import os
import re
import resource
import signal
import socket
import sys
from contextlib import closing
from pathlib import Path
from typing import Annotated

import typer

from finality.core.errors import UsageError
from finality.core.results.node_reports import NODE_NAME
from finality.features.agent.settings import AgentSettings, GuardMode
from finality.features.scripts.agent_link import SOCKET
from finality.features.scripts.arguments import seconds
from finality.formats.text_files import read_text_file

_DEFAULT = AgentSettings("")
_CGROUP = r"(/[A-Za-z0-9_][A-Za-z0-9_.@-]{0,99}){1,6}"
_Url = Annotated[str, typer.Option(envvar="FINALITY_URL", help="The API's URL, or several with commas between.")]
_Token = Annotated[Path | None, typer.Option(help="A file with a producer token. Default: FINALITY_TOKEN.")]
_Instance = Annotated[str, typer.Option(help="The cluster's name in job keys, if you have several clusters.")]
_Guard = Annotated[GuardMode, typer.Option(help="Limit and freeze jobs by their contracts, or only record advice.")]
_Reserve = Annotated[
    int, typer.Option(min=1, max=49, help="Memory is short below this percentage of available memory.")
]
_Exec = Annotated[bool, typer.Option("--exec/--no-exec", help="Watch the jobs of finality exec. Needs root.")]


def agent(
    url: _Url = "",
    token_file: _Token = None,
    node: Annotated[str, typer.Option(help="The node's name. Default: the host name.")] = "",
    instance: _Instance = "",
    guard: _Guard = "off",
    memory_reserve: _Reserve = 15,
    max_freeze: Annotated[str, typer.Option(help="Let frozen jobs continue one at a time after this long.")] = "10m",
    grace: Annotated[str, typer.Option(help="The time between a hung job's warning, SIGTERM and SIGKILL.")] = "10s",
    ebpf: Annotated[bool, typer.Option(help="Count failed writes with eBPF if the kernel allows it.")] = True,
    takes_exec: _Exec = True,
    socket_path: Annotated[str, typer.Option("--socket", help="Where finality exec finds the agent.")] = SOCKET,
    socket_group: Annotated[str, typer.Option(help="The group whose members may use the socket.")] = "",
    cgroup: Annotated[str, typer.Option(help="The only cgroup below which the agent changes anything.")] = "/finality",
    search: Annotated[str, typer.Option(help="The cgroup below which it looks for Pods and Slurm jobs.")] = "/",
    cgroup_fs: Annotated[Path, typer.Option(help="Where the cgroups are mounted.")] = _DEFAULT.cgroup_fs,
    tracefs: Annotated[Path, typer.Option(help="Where tracefs is mounted.")] = _DEFAULT.tracefs,
    pod_logs: Annotated[Path, typer.Option(help="The kubelet's log folder, which names the Pods.")] = _DEFAULT.pod_logs,
    state: Annotated[Path, typer.Option(help="The folder for the node's history and unsent reports.")] = _DEFAULT.state,
    http: Annotated[str, typer.Option(help="Serve /metrics, /livez and /readyz at this [HOST:]PORT.")] = "",
) -> None:
    """Measure the jobs on this node, protect the critical ones, and stop those that hang.

    The agent needs Linux and no configuration file. It talks only to the HTTP API.

    Example: finality agent --url https://finality.example.com --guard advise
    """
    node = node or socket.gethostname()
    if not re.match(NODE_NAME, node):
        raise UsageError(f"--node {node[:40]!r} is not a valid name; use at most 253 letters, digits, '.', '_' and '-'")
    for option, path in (("--cgroup", cgroup), *([("--search", search)] if search != "/" else [])):
        if not re.fullmatch(_CGROUP, path):
            raise UsageError(
                f"{option} {path[:40]!r} is not the path of a cgroup below the root; write it like /finality"
            )
    if len(instance) > 256:
        raise UsageError("--instance is longer than 256 characters; use the third part of the cluster's job keys")
    settings = AgentSettings(node, url.strip(), _token(token_file), instance, guard, memory_reserve / 100)._replace(
        max_freeze_s=seconds("--max-freeze", max_freeze), grace_s=seconds("--grace", grace), ebpf=ebpf
    )
    settings = settings._replace(socket=socket_path if takes_exec else "", socket_group=socket_group, cgroup=cgroup)
    _run(settings._replace(search=search, cgroup_fs=cgroup_fs, tracefs=tracefs, pod_logs=pod_logs, state=state), http)


def _token(file: Path | None) -> str:
    try:
        return (os.environ.get("FINALITY_TOKEN", "") if file is None else read_text_file(file)).strip()
    except OSError as error:
        raise UsageError(f"--token-file {file}: {error.strerror}; name a file that holds a producer token") from None


def _run(settings: AgentSettings, http: str) -> None:
    if sys.platform != "linux":
        raise UsageError("the agent needs Linux, because it reads cgroups")
    from finality.features.agent.service import Agent
    from finality.runtime.service_log import SERVICE_LOG
    from finality.runtime.telemetry.health import Pulse
    from finality.runtime.telemetry.http_endpoints import address_of, serve_pages
    from finality.runtime.telemetry.simple_metrics import plain_registry

    address = address_of(http) if http else None
    pulse = Pulse()
    stops = []
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda received, _: stops.append(received))
    with closing(Agent(settings)) as running:
        pulse.judge = lambda: running.trouble
        pages = address and serve_pages(address, pulse, plain_registry({"node": settings.node}, running.metrics))
        metrics = f", metrics at http://{pages}/metrics" if pages else ""
        SERVICE_LOG.event("started", f"the agent watches the node {settings.node} (guard {settings.guard}{metrics})")
        while not stops:
            running.step()
            pulse.beat()

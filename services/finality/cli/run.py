"""`finality run SERVICE`: one service in the foreground, until SIGTERM."""

from __future__ import annotations

from collections.abc import Callable
from enum import StrEnum
from math import inf
from pathlib import Path
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.components.launch import Launch
from finality.components.reloading.rebuild_components import SUPERVISOR
from finality.components.reloading.run_process import Logging, Origin, run_process
from finality.components.table import COMPONENTS
from finality.core.errors import UsageError
from finality.host.host import Host
from finality.host.runner import Policy, Runner
from finality.host.shared_resources import Shared
from finality.runtime.run_loop import Loop
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.traces import open_traces
from finality.settings import load_context

Service = StrEnum("Service", {name.upper(): name for name in COMPONENTS})  # type: ignore[misc]


class LogFormat(StrEnum):
    """The format of a service's log lines."""

    TEXT = "text"
    JSON = "json"


class LogLevel(StrEnum):
    """The minimum level that a service logs."""

    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


StartLocked = Annotated[
    bool,
    typer.Option(
        "--start-locked",
        envvar="FINALITY_START_LOCKED",
        help="Listen on an external address before the first API token exists, and reject all callers until then.",
    ),
]
PostponeFoldSwitch = Annotated[
    bool,
    typer.Option(
        "--postpone-fold-switch",
        envvar="FINALITY_POSTPONE_FOLD_SWITCH",
        help="Keep an upgraded site on its fold version while this process runs, so that you can roll back.",
    ),
]
Slot = Annotated[str, typer.Option(help="Partitions to handle: k/n selects those whose number mod n is k.")]


def run(
    ctx: typer.Context,
    service: Annotated[Service, typer.Argument(help="Service to run.")],
    site: Annotated[str, typer.Option(help="Site from the configuration.")] = "",
    replica: Annotated[str, typer.Option(help="Voter ID.")] = "r1",
    slot: Slot = "0/1",
    origin: Annotated[
        str,
        typer.Option(
            "--from",
            help="copier: site to replicate from. ingest: site to read events from, once --site is active.",
        ),
    ] = "",
    topic: Annotated[list[str] | None, typer.Option(help="ingest: source topics to read. Default: all.")] = None,
    http: Annotated[
        str,
        typer.Option(envvar="FINALITY_HTTP", help="Serve /metrics, /livez and /readyz at [HOST:]PORT. Default: off."),
    ] = "",
    listen: Annotated[
        str, typer.Option(help="api, validator, scaler: HOST:PORT to listen on. Default: 127.0.0.1:8080, :8090, :8091.")
    ] = "",
    tls_cert: Annotated[str, typer.Option(help="TLS certificate for --listen, as a PEM file.")] = "",
    tls_key: Annotated[str, typer.Option(help="Private key for --tls-cert.")] = "",
    index: Annotated[
        Path | None, typer.Option(help="api, validator, scaler, fleet: job index file. Default: a temporary file.")
    ] = None,
    state_dir: Annotated[
        Path | None,
        typer.Option(
            envvar="FINALITY_STATE_DIR", help="reconciler, standby: folder for finished runs. Default: in memory."
        ),
    ] = None,
    wait: Annotated[float, typer.Option(help="Seconds to wait for Kafka and Redis at startup.")] = 60,
    log_format: Annotated[
        LogFormat | None, typer.Option(help="Log format. Default: as configured, else text on a terminal.")
    ] = None,
    log_level: Annotated[LogLevel | None, typer.Option(help="Minimum log level. Default: as configured.")] = None,
    drills: Annotated[
        Path | None, typer.Option(help="api: folder of drill reports. Default: .finality/drills.")
    ] = None,
    start_locked: StartLocked = False,
    follow_role: Annotated[
        bool,
        typer.Option(
            "--follow-role",
            envvar="FINALITY_FOLLOW_ROLE",
            help="Start, pause and restart the service as the role of its site changes, as 'finality serve' does. "
            "Automatic failover implies it.",
        ),
    ] = False,
    postpone_fold_switch: PostponeFoldSwitch = False,
) -> None:
    """Run one service in the foreground. SIGTERM stops it gracefully, and SIGHUP reloads its settings.

    Example: finality run reconciler --site primary --replica r1 --slot 0/1
    """
    context = context_of(ctx)
    name = site or ("dr" if service.value in ("standby", "copier") else "primary")
    if not site and len(context.sites) == 1 and service.value not in ("standby", "copier"):
        name = next(iter(context.sites))
    # The Kubernetes collector needs no site, because it can report over HTTP.
    if context.sites or service.value != "kubernetes":
        context.site(name)
    if service.value == "copier" and len(context.sites) < 2:
        raise UsageError(f"the copier needs a second site, but {context.path} has only one")
    row = COMPONENTS[service.value]
    bound = {"service": service.value, "site": name, **({"replica": replica} if row.has_replica else {})}
    logging = Logging(context, log_format, log_level, bound)
    shared = Shared(context, name, index)
    traces = open_traces(bound, SERVICE_LOG)
    launch = Launch(
        shared, replica, slot, origin, topic or (), listen or row.address, tls_cert, tls_key, drills, traces
    )._replace(start_locked=start_locked, state_dir=state_dir, postpones_fold_switch=postpone_fold_switch)

    def build() -> Loop:
        if not main.is_built:  # Later builds use settings that a reload has checked.
            row.require_usable(shared.context)
        return row.build(launch)

    host = Host(logging.form)
    component = service.value
    reads_other_site = component == "ingest" and bool(origin)
    follows_role = follow_role or context.failover.is_on
    if follows_role and row.has_generation and len(context.sites) > 1 and not reads_other_site:
        row.require_usable(context)
        component = "reconciler" if component == "standby" else component
        main = Runner(
            bound | {"service": SUPERVISOR}, _supervising(host, launch, component), Policy(wait, is_main=True)
        )
    else:
        policy = Policy(
            inf if reads_other_site else wait,
            is_main=True,
            origin=origin or ("primary" if component == "copier" else ""),
            turn=launch.turn if row.has_replica else 0,
        )
        main = Runner(bound, build, policy)
    settings = Origin(lambda: load_context(context.path), lambda _: [component])
    run_process(host, main, launch, logging, settings, http, service.value)


def _supervising(host: Host, launch: Launch, component: str) -> Callable[[], Loop]:
    """Return a function that builds the supervisor of one component. Each reload calls it again."""
    from finality.components.serve.supervisor import Supervisor

    supervisor: Supervisor | None = None

    def build() -> Loop:
        nonlocal supervisor
        supervisor = Supervisor(launch._replace(supervised=True), [component], {}, host.start, supervisor)
        return supervisor

    return build

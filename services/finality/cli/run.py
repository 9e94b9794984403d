"""`finality run SERVICE`: one service in the foreground, until SIGTERM."""

from __future__ import annotations

from enum import StrEnum
from math import inf
from pathlib import Path
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.components.launch import Launch
from finality.components.table import COMPONENTS
from finality.host.run_service import run_service
from finality.host.shared import Shared
from finality.runtime.log_lines import open_lines, secrets_of
from finality.runtime.run_loop import Loop
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.traces import open_traces

__all__ = ["Service", "run"]


Service = StrEnum("Service", {name.upper(): name for name in COMPONENTS})  # type: ignore[misc]


class LogFormat(StrEnum):
    """How a service's lines look."""

    TEXT = "text"
    JSON = "json"


class LogLevel(StrEnum):
    """What it leaves out: everything below."""

    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


def run(
    ctx: typer.Context,
    service: Annotated[Service, typer.Argument(help="Which service.")],
    site: Annotated[str, typer.Option(help="Site of the context.")] = "",
    replica: Annotated[str, typer.Option(help="Voter id.")] = "r1",
    slot: Annotated[str, typer.Option(help="Which partitions: k/n takes those with number mod n = k.")] = "0/1",
    origin: Annotated[
        str,
        typer.Option("--from", help="copier: the site to copy from; ingest: one that was taken over from, to read on."),
    ] = "",
    topic: Annotated[list[str] | None, typer.Option(help="ingest: raw topics to read (default: all).")] = None,
    http: Annotated[
        str,
        typer.Option(envvar="FINALITY_HTTP", help="Serve /metrics, /livez, /readyz at [HOST:]PORT; default nowhere."),
    ] = "",
    listen: Annotated[
        str, typer.Option(help="api, validator, scaler: serve it at HOST:PORT; default 127.0.0.1:8080, :8090, :8091.")
    ] = "",
    tls_cert: Annotated[str, typer.Option(help="The same: certificate, a PEM file; default none.")] = "",
    tls_key: Annotated[str, typer.Option(help="The same: its private key.")] = "",
    index: Annotated[
        Path | None, typer.Option(help="The same, and fleet: file of its index of jobs; default a temporary one.")
    ] = None,
    wait: Annotated[float, typer.Option(help="Seconds to wait for brokers and Redis at the start.")] = 60,
    log_format: Annotated[
        LogFormat | None, typer.Option(help="Lines for people or programs; default: as configured, else by terminal.")
    ] = None,
    log_level: Annotated[LogLevel | None, typer.Option(help="Say this and worse; default: as configured.")] = None,
    drills: Annotated[Path | None, typer.Option(help="api: folder of drill reports; default .finality/drills.")] = None,
) -> None:
    """Run one service in the foreground; SIGTERM drains it.

    Example: finality run reconciler --site primary --replica r1 --slot 0/1
    """
    context = context_of(ctx)
    name = site or ("dr" if service.value in ("standby", "copier") else "primary")
    context.site(name)
    row = COMPONENTS[service.value]
    bound = {"service": service.value, "site": name, **({"replica": replica} if row.has_replica else {})}
    form = open_lines(
        SERVICE_LOG, log_format or context.log_format, log_level or context.log_level, secrets_of(context), **bound
    )
    shared, traces = Shared(context, name, index), open_traces(bound, SERVICE_LOG)
    launch = Launch(
        shared, replica, slot, origin, topic or (), listen or row.address, tls_cert, tls_key, drills, traces
    )

    def build() -> Loop:
        row.require_usable(context)
        return row.build(launch)

    run_service(build, bound, http, inf if service.value == "ingest" and origin else wait, form)

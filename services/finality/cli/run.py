"""`finality run SERVICE`: one service in the foreground, until SIGTERM."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from math import inf
from pathlib import Path
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.runtime.build import copier_of, ingest_of, learner_of, reconciler_of
from finality.runtime.build_projector import projector_of
from finality.runtime.log_lines import open_lines, secrets_of
from finality.runtime.run_loop import Loop
from finality.runtime.run_service import run_service
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.traces import Traces, open_traces
from finality.settings import Context
from finality.site.open_site import open_site

__all__ = ["Service", "run"]


class Service(StrEnum):
    """Services that exist."""

    INGEST = "ingest"
    LEARNER = "learner"
    RECONCILER = "reconciler"
    PROJECTOR = "projector"
    COPIER = "copier"
    STANDBY = "standby"
    API = "api"
    VALIDATOR = "validator"
    EXECUTOR = "executor"
    SCALER = "scaler"
    FLEET = "fleet"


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
    name = site or ("dr" if service in (Service.STANDBY, Service.COPIER) else "primary")
    context.site(name)

    def build() -> Loop:
        if service in (Service.API, Service.VALIDATOR, Service.SCALER, Service.FLEET):
            return _answering(service, context, name, listen, tls_cert, tls_key, index, drills)
        return _working(service, context, name, replica, slot, origin, topic or (), traces)

    bound = {"service": service.value, "site": name}
    if service in (Service.RECONCILER, Service.STANDBY, Service.LEARNER):
        bound["replica"] = replica
    form = open_lines(
        SERVICE_LOG, log_format or context.log_format, log_level or context.log_level, secrets_of(context), **bound
    )
    traces = open_traces(bound, SERVICE_LOG)
    run_service(build, bound, http, inf if service is Service.INGEST and origin else wait, form)


def _answering(
    service: Service,
    context: Context,
    site: str,
    listen: str,
    cert: str,
    key: str,
    index: Path | None,
    drills: Path | None,
) -> Loop:
    """A service that others ask. Its libraries are an extra, so they are imported here only."""
    if service is Service.API:
        from finality.cli.run_api import api_of

        return api_of(context, site, listen or "127.0.0.1:8080", cert, key, index, drills)
    if service is Service.SCALER:
        from finality.cli.run_scaling import scaler_of

        return scaler_of(context, site, listen or "127.0.0.1:8091", cert, key, index)
    if service is Service.FLEET:
        from finality.cli.run_scaling import fleet_of

        return fleet_of(context, site, index)
    from finality.cli.run_validator import validator_of

    return validator_of(context, site, listen or "127.0.0.1:8090", cert, key, index)


def _working(
    service: Service,
    context: Context,
    site: str,
    replica: str,
    slot: str,
    origin: str,
    topics: Sequence[str],
    traces: Traces | None,
) -> Loop:
    """A service that reads and writes topics."""
    handle = open_site(context, site)
    if service is Service.INGEST:
        old = open_site(context, origin) if origin not in ("", site) else None
        return ingest_of(handle, topics, traces=traces, origin=old)
    if service is Service.COPIER:
        return copier_of(open_site(context, origin or "primary"), handle, slot)
    if service is Service.EXECUTOR:
        from finality.executor.service import executor_of  # with its targets, which no other service needs

        return executor_of(handle)
    if service is Service.PROJECTOR:
        return projector_of(handle, slot)
    if service is Service.LEARNER:
        return learner_of(handle, replica, slot)
    return reconciler_of(handle, replica, slot, traces=traces)

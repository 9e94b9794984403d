"""`finality serve`: every component of a site in one process."""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from math import inf
from pathlib import Path
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.cli.run import LogFormat, LogLevel, StartLocked
from finality.cli.setup import LogTime
from finality.cli.stack import DIRECTORY, ended_by_signals
from finality.components.launch import Launch
from finality.components.reloading.run_process import Logging, Origin, run_process
from finality.components.serve.components_by_role import choose_replica, choose_site, select
from finality.components.serve.first_start import prepare_site, require_permissions
from finality.components.serve.supervisor import Supervisor
from finality.components.table import COMPONENTS
from finality.core.errors import UsageError
from finality.host.host import Host
from finality.host.runner import Policy, Runner
from finality.host.shared_resources import Shared
from finality.runtime.certificates import check_certificate
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.stderr_messages import note
from finality.runtime.telemetry.http_endpoints import address_of
from finality.runtime.telemetry.traces import open_traces
from finality.settings import CONFIG_VARIABLE, Context, folder_context, load_context, local_context
from finality.settings.local_server import Recorder, recording
from finality.settings.local_toml_file import FOLDER_FILE, IgnoredFile

__all__ = ["LocalSettings", "serve"]

_INDEXES = Path(".finality/index")
_HTTP_HELP = "Serve /metrics, /livez and /readyz at [HOST:]PORT; default off."
# A placeholder until the stack has its ports.
_STAND_IN = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:9092"}\n'
_IN_USE = f"using the settings in {FOLDER_FILE}"
_ABSENT = f"there is no {FOLDER_FILE} in this folder, so the default settings apply until one appears"


def serve(
    ctx: typer.Context,
    local: Annotated[
        bool, typer.Option("--local", help="Also start a local Kafka and Redis, with their data in ./.finality.")
    ] = False,
    listen: Annotated[str, typer.Option(help="HOST:PORT of the dashboard and the HTTP API.")] = "127.0.0.1:8080",
    site: Annotated[str, typer.Option(help="The site to run; default the only one, or primary.")] = "",
    replica: Annotated[str, typer.Option(help="The voter id of this process; needed if the site has several.")] = "",
    only: Annotated[
        list[str] | None, typer.Option(help="Run only these components, separated by commas, such as api,validator.")
    ] = None,
    partitions: Annotated[
        int | None,
        typer.Option(
            help="Partitions of a new installation, fixed later; default 8, or 2 with --local.", min=1, max=1_000
        ),
    ] = None,
    log_time: Annotated[
        LogTime, typer.Option(help="Clock of a new installation: ticks, or events to replay recorded data.")
    ] = LogTime.TICKS,
    index: Annotated[Path | None, typer.Option(help=f"File of the job index; default in {_INDEXES}.")] = None,
    grpc_listen: Annotated[str, typer.Option(help="HOST:PORT of the gRPC job stream; default off.")] = "",
    scaler_listen: Annotated[str, typer.Option(help="HOST:PORT of the scaler for KEDA.")] = "127.0.0.1:8091",
    tls_cert: Annotated[str, typer.Option(help="PEM certificate for these three addresses; default no TLS.")] = "",
    tls_key: Annotated[str, typer.Option(help="PEM private key of the certificate.")] = "",
    http: Annotated[str, typer.Option(envvar="FINALITY_HTTP", help=_HTTP_HELP)] = "",
    drills: Annotated[Path | None, typer.Option(help="Folder of drill reports; default .finality/drills.")] = None,
    log_format: Annotated[LogFormat | None, typer.Option(help="Default: text on a terminal, JSON elsewhere.")] = None,
    log_level: Annotated[LogLevel | None, typer.Option(help="Lowest level to log; default as configured.")] = None,
    start_locked: StartLocked = False,
) -> None:
    """Run a whole site in one process. It creates its topics and changes role after a failover. SIGTERM drains it.

    SIGHUP or a changed file reloads the settings. With --local, they come from ./finality.toml unless you name a file.

    Example: finality serve --local
    """
    settings = LocalSettings((ctx.obj or {}).get("config"), _print_choice)
    context = settings.load() if local else context_of(ctx)
    name, selected = choose_site(context, site), select(context, only or ())
    replica = choose_replica(context, name, replica, selected)
    addresses = {"api": listen, "validator": grpc_listen, "scaler": scaler_listen}
    _check(context, selected, addresses, tls_cert, tls_key)
    with ExitStack() as running:
        load = _start_local(running, settings) if local else partial(load_context, context.path)
        context = load() if local else context
        labels = {"service": "serve", "site": name}
        logging = Logging(context, log_format, log_level, labels)
        settings.report = _log_choice
        announce = partial(_announce, settings)
        shared = Shared(context, name, index or _INDEXES / f"{context.namespace}.{name}.sqlite")
        launch = Launch(shared, replica, cert=tls_cert, key=tls_key, drills=drills, supervised=True)
        launch = launch._replace(traces=open_traces(labels, SERVICE_LOG), announce=announce, start_locked=start_locked)
        origin, host = Origin(load, partial(select, only=only or ())), Host(logging.form)
        build = _builder(host, launch, origin, addresses, partitions or (2 if local else 8), log_time.value)
        run_process(host, Runner(labels, build, Policy(inf, is_main=True)), launch, logging, origin, http)


def _builder(
    host: Host, launch: Launch, origin: Origin, addresses: dict[str, str], partitions: int, log_time: str
) -> Callable[[], Supervisor]:
    """Return a function that builds the supervisor.

    Each reload calls it, because new settings can need other topics and components.
    """
    supervisor: Supervisor | None = None

    def build() -> Supervisor:
        nonlocal supervisor
        context = launch.shared.context
        selected = origin.select(context)
        opened = prepare_site(context, launch.shared.site, partitions, log_time)
        require_permissions(opened, [part for row in selected for part in COMPONENTS[row].permissions])
        supervisor = Supervisor(launch, selected, addresses, host.start, supervisor)
        return supervisor

    return build


def _check(context: Context, selected: list[str], addresses: dict[str, str], cert: str, key: str) -> None:
    """Reject bad options and settings before anything starts."""
    check_certificate(cert, key)
    for name, option in (("api", "--listen"), ("validator", "--grpc-listen"), ("scaler", "--scaler-listen")):
        if name != "validator" or addresses[name]:
            address_of(addresses[name], option)
    if addresses["validator"] and "validator" not in selected:
        raise UsageError("--grpc-listen needs the validator, which serves the stream; add it to --only")
    for name in selected:
        COMPONENTS[name].require_usable(context)


def _start_local(running: ExitStack, settings: LocalSettings) -> Callable[[], Context]:
    """Start the local stack, and return the function that reads the settings."""
    from finality.components.serve.local_stack import local_stack

    with ended_by_signals("stopped before the local Kafka and Redis were ready"):
        stack = running.enter_context(local_stack(DIRECTORY, note))
    settings.attach(stack.context_path.read_text("utf-8"), running.enter_context(recording()))
    return settings.load


def _print_choice(line: str, is_warning: bool) -> None:
    note(f"warning: {line}" if is_warning else line)


def _log_choice(line: str, is_warning: bool) -> None:
    SERVICE_LOG.event("settings_file", line, "warning" if is_warning else "info")


def _announce(settings: LocalSettings, url: str) -> None:
    settings.record_url(url)
    typer.echo(f"The dashboard is at {url}")


class LocalSettings:
    """Loads the settings of `finality serve --local` from the named file, or from `finality.toml` in this folder.

    The file is chosen at the start and for each reload. `report` is called with a message, and whether it is a warning,
    whenever the choice of the file changes.
    """

    def __init__(self, config: str | None, report: Callable[[str, bool], None]) -> None:
        self.report = report
        self._named = config or os.environ.get(CONFIG_VARIABLE, "")
        self._stack = _STAND_IN
        self._recorder: Recorder | None = None
        self._reported = ""

    def attach(self, stack: str, recorder: Recorder) -> None:
        """From now on, use the sites in the TOML text `stack`, and record the file for other commands."""
        self._stack = stack
        self._recorder = recorder
        is_file = bool(self._named) and Path(self._named).is_file()  # A pipe can be read only once.
        recorder.update(config=self._named if is_file else "", is_named=bool(self._named))

    def load(self) -> Context:
        """Read the settings. Raises `UsageError`, after which a running server keeps its last good settings."""
        if self._named:
            return local_context(self._named, self._stack)
        try:
            context = self._load_folder_file()
        except UsageError as error:
            self._record(problem=str(error))
            raise
        problem = "" if self._reported in (_IN_USE, _ABSENT) else self._reported
        self._record(config=str(FOLDER_FILE) if self._reported == _IN_USE else "", problem=problem)
        return context

    def record_url(self, url: str) -> None:
        """Record the API's URL for other commands."""
        self._record(url=url)

    def _record(self, **fields: str) -> None:
        if self._recorder is not None:
            self._recorder.update(**fields)

    def _load_folder_file(self) -> Context:
        try:
            context, exists = folder_context(self._stack)
        except IgnoredFile as error:
            if self._reported == _IN_USE:  # The default settings would silently drop the receivers.
                raise
            self._report_once(str(error), is_warning=True)
            return folder_context(self._stack, ignore_file=True)[0]
        self._report_once(_IN_USE if exists else _ABSENT, is_warning=False)
        return context

    def _report_once(self, line: str, is_warning: bool) -> None:
        if line != self._reported:
            self._reported = line
            self.report(line, is_warning)

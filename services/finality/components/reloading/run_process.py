"""Runs the process of `finality run` or `finality serve`, with settings reloads, plugins and status reports."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from finality.clock import SystemClock
from finality.components.launch import Launch
from finality.components.reloading.audit_trail import Trail
from finality.components.reloading.process_status_reports import Reports
from finality.components.reloading.reloader import Hooks, Reloader
from finality.components.reloading.validate import clusters_of
from finality.components.serve.components_by_role import VOTER, select
from finality.components.table import COMPONENTS
from finality.core.errors import FinalityError
from finality.core.names import Names
from finality.host.host import Host
from finality.host.runner import Runner
from finality.host.stalls import StallWatch
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import log_in
from finality.kafka.setup.permissions import rights_of
from finality.plugins.registry import PLUGINS
from finality.runtime.automatic_fold_switch import AutomaticFoldSwitch
from finality.runtime.log_lines import open_lines
from finality.runtime.login_watch import LOGIN_WATCH
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.task_thread import repeat
from finality.runtime.telemetry.health import made_progress
from finality.settings import Context
from finality.settings.process_checks import seconds
from finality.settings.scrubbing import configure_scrubber, secrets_of
from finality.site.open_site import open_site

_LOGINS_S = 1.0
_STALLS_S = 1.0
_FOLD_SWITCH_S = 0.5


class Logging:
    """The log of the process. `level` is the command-line option, which wins over the settings."""

    def __init__(self, context: Context, form: str | None, level: str | None, labels: Mapping[str, str]) -> None:
        self.form = form or context.log_format
        self._level = level
        self._labels = dict(labels)
        self._secrets: set[str] = set()
        self.open(context, context.log_level)

    def open(self, context: Context, level: str) -> None:
        """Log at this level, and mask the secrets of these settings as well as all earlier ones."""
        configure_scrubber(context)
        self._secrets.update(secrets_of(context))
        secrets = tuple(sorted(self._secrets, key=len, reverse=True))
        self.form = open_lines(SERVICE_LOG, self.form, self._level or level, secrets, **self._labels)


class Origin(NamedTuple):
    """The source of a process's settings.

    `load` reads them again, and `select` returns the components to run with them. `publish_error` gets
    the reason why they are not in use, or "" once they are.
    """

    load: Callable[[], Context]
    select: Callable[[Context], Sequence[str]]
    publish_error: Callable[[str], None] = lambda error: None


def run_process(
    host: Host, main: Runner, launch: Launch, logging: Logging, origin: Origin, http: str, name: str
) -> None:
    """Run `main` until a signal arrives or a component fails. See `Host.run`.

    `name` identifies the process in the site's status and in the audit trail.
    """
    shared = launch.shared
    selected = origin.select(launch.shared.context)
    has_replica = any(COMPONENTS[name].has_replica for name in selected)
    role = name + (f"/{launch.replica}" if has_replica else "")
    trail = Trail(shared.notes if _writes_notes(shared.context, selected) else None, shared.site, role)
    PLUGINS.report = SERVICE_LOG.event
    PLUGINS.called = made_progress

    def flush() -> None:
        if main.is_built:
            trail.flush()

    hooks = Hooks(
        origin.load, origin.select, logging.open, trail.record, flush, launch.cert, launch.key, origin.publish_error
    )
    reloader = Reloader(host, shared, hooks)
    reports = Reports(reloader, launch, role)
    trail.started(reloader.good.flat)
    host.timeout_s = lambda: seconds(shared.context.watchdog.timeout) if shared.context.watchdog.enabled else 0
    stalls = StallWatch(host.timeout_s, lambda other: _probe(shared.context, (shared.site, other)))
    host.metrics = lambda: [*reports.metrics(), *stalls.metrics()]

    def report() -> None:
        reports.await_topics(lambda: main.is_built or host.is_draining)
        reports.run()

    shared.retain()
    threading.Thread(target=reloader.run, name="reloader", daemon=True).start()
    threading.Thread(target=report, name="reports", daemon=True).start()
    watching = repeat(lambda: LOGIN_WATCH.step(clusters_of(shared.context), shared.site), _LOGINS_S, "logins")
    watching_stalls = repeat(stalls.step, _STALLS_S, "stalls")
    watching_fold = _watch_fold_version(launch, selected, main)
    close_failover = _start_failover(host, launch, selected, main)
    try:
        host.run(main, http)
    finally:
        close_failover()
        watching.set()
        watching_stalls.set()
        watching_fold.set()
        reports.close()
        PLUGINS.close()
        shared.release()


def _watch_fold_version(launch: Launch, selected: Sequence[str], main: Runner) -> threading.Event:
    """In a voter's process, start the automatic switch of the fold version. The returned event ends it."""
    shared = launch.shared
    if set(selected).isdisjoint(VOTER):
        return threading.Event()
    is_whole_site = set(selected).issuperset(select(shared.context, ()))
    switch = AutomaticFoldSwitch(
        lambda: open_site(shared.context, shared.site), launch.replica, is_whole_site, SystemClock()
    )
    return repeat(lambda: switch.step() if main.is_built else None, _FOLD_SWITCH_S, "fold switch")


def _start_failover(host: Host, launch: Launch, selected: Sequence[str], main: Runner) -> Callable[[], None]:
    """In a voter's process with a second site, start the work of the failover. The returned function ends it."""
    if set(selected).isdisjoint(VOTER) or len(launch.shared.context.sites) < 2:
        return lambda: None
    from finality.features.failover.service import FailoverService

    is_first = launch.slot.startswith("0/")
    return FailoverService(
        launch.shared, launch.replica, launch.turn, is_first, lambda: main.is_built, lambda: host.is_stopping
    ).close


def _probe(context: Context, sites: Sequence[str]) -> str:
    """Connect a new client to the Kafka of each of these sites. Return why that failed, or ""."""
    try:
        for name in sites:
            if name in context.sites:
                log_in(KafkaSettings.of(context.sites[name].kafka))
    except FinalityError as error:
        return str(error)
    return ""


def _writes_notes(context: Context, selected: Sequence[str]) -> bool:
    """Whether a selected component may write the notes topic.

    The engine's services may not, because it holds API tokens.
    """
    names = Names.of(context.namespace)
    rights = [right for name in selected for part in COMPONENTS[name].permissions for right in rights_of(part, names)]
    return bool(context.sites) and any((right.name, right.operation) == (names.notes, "WRITE") for right in rights)

"""Runs a health monitor beside each validator and each API, so that either can report a failure of the other.

The monitor has a thread of its own, because its component may wait for Kafka for a long time. Every monitor publishes
the problems that it detects, and one monitor of each site is chosen to send the system alerts.

The checks that read a site's Kafka raise `DependencyError` while that is unreachable.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from math import inf
from secrets import token_hex
from typing import NamedTuple

from msgspec.structs import replace

from finality.core.alerts import DISK_FULL, FAILURE_NAMES, MONITOR_NAMES, Failure
from finality.core.errors import DependencyError, FinalityError, Retry, UsageError
from finality.core.interfaces import Clock
from finality.core.log.ticks import COLLECTOR, EVERY_SOURCE, VALIDATOR
from finality.core.metrics import MetricSample
from finality.core.notes import Notes
from finality.features.alerts.checkpoints import UNWANTED
from finality.features.alerts.http_post import receiver_route
from finality.features.alerts.last_resort import who_is_not_told
from finality.features.alerts.notification import moment
from finality.features.alerts.rate_limited_sender import Senders
from finality.features.alerts.receiver_delivery import ReceiverHealth
from finality.features.alerts.service import Alerting
from finality.features.alerts.unanswered import UNANSWERED
from finality.features.self_monitoring.monitor_liveness import (
    PRESENCES,
    Presence,
    PresenceClock,
    expects_projector,
    missing_parts,
    projected_partitions,
    sender_of,
    stopped,
    with_backlog,
)
from finality.features.self_monitoring.new_dead_letters import NewDeadLetters
from finality.features.self_monitoring.notifier import SYSTEM_ALERTS, Notifier
from finality.features.self_monitoring.probe import Place, Probe
from finality.features.self_monitoring.problem_grouping import MonitorProblem, group_findings
from finality.features.self_monitoring.site_roles import check_backing, takeover_notice
from finality.host.shared_resources import Shared
from finality.kafka.alerts_topic import read_alerts
from finality.kafka.client.read_to_end import end_offsets, offsets_at, read_to_end
from finality.options import AlertOptions
from finality.outbound.http_messages import Request, RequestFailed
from finality.outbound.request import send
from finality.runtime.collector_lag import expected_collectors
from finality.runtime.failure_alerts import FAILURES, describe_error
from finality.runtime.login_watch import LOGIN_WATCH
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.task_thread import repeat
from finality.settings import Context
from finality.settings.flattened import has_actions
from finality.settings.scrubbing import scrub, secrets_of
from finality.site.changes.process_reports import ProcessReport, current_reports, missing_components
from finality.site.collector_positions import POSITIONS, position_in
from finality.site.input_ticks import last_tick
from finality.site.open_site import OpenSite, open_site

_STEP_S = 1.0
_CHECK_S = 20.0
_HANDOVER_S = 5.0  # A new sender waits this long for the earlier one to notice, and to record what it has sent.
_STUCK_S = 60.0  # A validator whose loop has not run for this long is not working.
_TIMEOUT_S = 10.0
_RECENT_MS = 45_000


class _Outbox(NamedTuple):
    """The alert outbox's receiver health and cursors at the monotonic time `at_s`, copied on the validator's thread."""

    at_s: float = -inf
    receivers: Sequence[ReceiverHealth] = ()
    cursors: Mapping[int, Place] = {}


class _Backlog(NamedTuple):
    """What the validator had yet to work through at the monotonic time `at_s`."""

    at_s: float = -inf
    text: str = ""


class Monitor:
    """Checks the health of the site, and sends the system alerts and the heartbeat if it is the monitor chosen for
    that.

    `component` is "validator" or "api". The lock keeps `close` from running during a step, and is never held during
    I/O.
    """

    def __init__(self, shared: Shared, component: str, clock: Clock) -> None:
        self._shared = shared
        self._clock = clock
        self._ident = token_hex(6)
        self._active = shared.active_site()
        self._index = shared.index()
        self._notes = shared.notes((PRESENCES, SYSTEM_ALERTS, POSITIONS, UNWANTED, UNANSWERED))
        self._presence = Presence(
            shared.site, component, self._now(), 0, has_receivers=bool(shared.context.alerts.receivers)
        )
        self._outbox = _Outbox()
        self._backlog = _Backlog()
        self._probe = Probe()
        self._dead_letters = NewDeadLetters(self._now())
        self._presence_clock = PresenceClock()
        self._notifier: Notifier | None = None
        self._is_chosen = False  # Whether the last check chose this monitor as the sender.
        self._published: dict[tuple[str, str], MonitorProblem] = {}
        self._check_at_s = self._seconds() + _CHECK_S
        self._projector_seen_ms = 0
        self._beat_at = 0
        self._beat_fault = ""
        self._error = ""
        self._lock = threading.Lock()
        if shared.context.alerts.heartbeat_url and component == "validator":
            self._index.subscribe(self._probe)
        self._end = repeat(self.step, _STEP_S, f"monitor {component}")

    def observe(self, alerting: Alerting, is_notifying: bool) -> None:
        """Copy the state of the outbox. The validator calls this in each of its steps."""
        if not is_notifying:
            self._outbox = _Outbox()
        elif self._seconds() - self._outbox.at_s >= _STEP_S:
            cursors = {partition: (row.epoch, row.index) for partition, row in alerting.cursors().items()}
            self._outbox = _Outbox(self._seconds(), alerting.receivers(), cursors)

    def observe_backlog(self, describe: Callable[[], str]) -> None:
        """Note the validator's backlog. It calls this in each step in which its job index works."""
        if self._seconds() - self._backlog.at_s >= _STEP_S:
            self._backlog = _Backlog(self._seconds(), describe())

    def step(self) -> None:
        """Run one round of checks and deliveries.

        An error stops the heartbeat and the updates of this monitor's liveness record, so that other monitors notice
        it.
        """
        try:
            found = self._check() if self._seconds() >= self._check_at_s else None
            with self._lock:
                if self._end.is_set():
                    return
                self._notes.follow()
                is_sender = self._is_sender()  # This also notes which liveness records have just changed.
                if found is not None:
                    self._decide(found)
                elif self._is_chosen and not is_sender:
                    self._resign()
                if self._notifier is not None:
                    self._notifier.deliver()
                self._notes.follow()
            self._beat()
        except Exception as error:
            before, self._error = self._error, describe_error(error)
            if self._error != before and not self._end.is_set():
                SERVICE_LOG.event("monitor_failing", f"self-monitoring failed and will retry: {self._error}", "error")

    def metrics(self) -> list[MetricSample]:
        """The alerts that this monitor has raised, and the times of the last deliveries."""
        counts = Counter(name for name, _ in self._published)
        found = [MetricSample("finality_monitor_alerts", counts[name], (name,)) for name in MONITOR_NAMES]
        for row in [row for row in self._outbox.receivers if not row.tenant]:
            found.append(
                MetricSample("finality_receiver_last_success_timestamp_seconds", row.last_success / 1e3, (row.name,))
            )
        if self._is_notifying() and self._shared.context.alerts.heartbeat_url:
            found.append(MetricSample("finality_heartbeat_last_success_timestamp_seconds", self._beat_at / 1e3))
        return found

    def close(self) -> None:
        """Stop monitoring, and leave the open system alerts for another monitor to continue."""
        with self._lock:
            self._end.set()
            self._index.unsubscribe(self._probe)
            self._resign()
            if self._presence.at:
                self._announce(replace(self._presence, has_stopped=True))
            self._notes.close()

    def _check(self) -> list[MonitorProblem]:
        self._check_at_s = self._seconds() + _CHECK_S
        found = [*failure_findings(FAILURES.current()), *self._delivery_findings()]
        try:
            site = self._site()
            is_active = self._active.is_here()
            end_offsets(site.kafka, site.names.notes, (0,))
            if self._notes.trouble:
                raise DependencyError(self._notes.trouble)
            if is_active and self._notifier is not None:
                found += check_log_time(site, self._now())
            with suppress(UsageError):  # An upgraded site lacks the topic or its permission until it is set up again.
                reports = _recent_reports(site, self._now())
                found += self._check_projector(reports, site.genesis.partitions, is_active)
                found += check_processes(site, reports, is_active and has_actions(self._shared.context))
            if is_active and self._presence.component == "api":
                found += self._dead_letters.check(site, self._now())
            found += check_backing(self._active)
            if is_active and self._notifier is not None:  # This comes last, so that a collector's own alert is quoted.
                found += check_collectors(self._shared.context, self._notes.notes, self._now())
        except FinalityError as error:
            # A client only sees its requests time out if it cannot log in, or if the local broker's disk is full.
            full_disk = next((row.text for row in found if row.name == DISK_FULL), "")
            reason = full_disk or LOGIN_WATCH.refusal or error
            return [
                MonitorProblem(
                    "KAFKA_UNREACHABLE", "", f"Kafka cannot be used, so this site has stopped working: {reason}"
                )
            ]
        return found

    def _check_projector(
        self, reports: Sequence[ProcessReport], partitions: int, is_active: bool
    ) -> Iterator[MonitorProblem]:
        projected = projected_partitions(reports, partitions)
        if projected:
            self._projector_seen_ms = self._now()
        if is_active and len(projected) < partitions and expects_projector(self._projector_seen_ms, self._now()):
            yield stopped("projector")

    def _delivery_findings(self) -> Iterator[MonitorProblem]:
        for row in self._receivers():
            if row.is_disabled:
                text = f"the receiver {row.name} answered 410 Gone and is disabled; correct its settings"
                yield MonitorProblem("RECEIVER_DISABLED", row.name, text)
            elif row.fault:
                state = f"has been failing since {moment(row.failing_since)}" if row.failing_since else "is failing"
                text = f"the receiver {row.name} {state}: {row.fault}"
                yield MonitorProblem(
                    "RECEIVER_FAILING", row.name, text, since=row.failing_since if row.tenant else None
                )
        if self._probe.is_lost:
            text = "the heartbeat's probe was not processed within a minute; check ingest, the voters and the validator"
            yield MonitorProblem("PROBE_LOST", "", text)
        if self._beat_fault:
            yield MonitorProblem("HEARTBEAT_FAILING", "", f"the heartbeat is not being sent: {self._beat_fault}")

    def _decide(self, found: list[MonitorProblem]) -> None:
        context = self._shared.context
        site = self._shared.site
        now = self._now()
        found = [self._without_secrets(row) for row in group_findings(found).values()]
        has_kafka = all(row.name != "KAFKA_UNREACHABLE" for row in found)
        if has_kafka and not self._presence.is_alive(now):  # Another monitor may have taken over meanwhile.
            self._resign()
        if has_kafka or not self._presence.at:
            backlog = self._backlog.text if self._seconds() - self._backlog.at_s < _STUCK_S else ""
            presence = replace(self._presence, is_notifying=self._is_notifying(), backlog=backlog)
            receivers = context.alerts.receivers
            presence = replace(presence, has_receivers=bool(receivers), not_told=who_is_not_told(receivers))
            self._announce(replace(presence, at=now, findings=tuple(found)))
        is_sender = self._is_sender()
        if not is_sender or (self._notifier is not None and self._notifier.options != context.alerts):
            self._resign()
        if not is_sender:
            return
        if not self._is_chosen:
            self._is_chosen = True
            self._check_at_s = self._seconds() + _HANDOVER_S
            return
        if has_kafka:
            presences = self._presences()
            alive = [row for row in presences.values() if row.site == site and row.is_alive(now)]
            found = [one for row in alive for one in row.findings]
            if context.alerts.receivers:
                found += missing_parts(presences.values(), site, self._active.name(), context.sites, now)
            found = with_backlog(found, alive)
            if self._active.is_here():
                found += takeover_notice(self._active.epoch(), self._notes.notes, now)
        if self._notifier is None:
            senders = self._shared.singleton(Senders)
            self._notifier = Notifier(site, context.alerts, self._notes.notes, self._clock, senders)
        self._notifier.update(group_findings(found), has_kafka)
        self._publish(list(self._notifier.current.values()))

    def _is_sender(self) -> bool:
        """Whether this monitor is the one chosen to send the site's system alerts.

        Without Kafka, every monitor would see only itself as alive, so each keeps the choice from its last contact.
        """
        return sender_of(self._presences(), self._shared.site, self._presence.at) == self._ident

    def _presences(self) -> dict[str, Presence]:
        stored = PRESENCES.all(self._notes.notes, self._clock.wall_ns())
        return self._presence_clock.dated(stored, self._now(), self._clock.monotonic_ns() // 10**6)

    def _announce(self, presence: Presence) -> None:
        """Write this monitor's liveness record, and expire those of dead monitors of the same site and component."""
        notes = self._notes.notes
        now = self._clock.wall_ns()
        presences = self._presences()
        seen_ms = [row.projector_seen_ms for row in presences.values() if row.site == presence.site]
        self._projector_seen_ms = max([self._projector_seen_ms, *seen_ms])  # It must outlast a restart of the site.
        self._presence = replace(presence, projector_seen_ms=self._projector_seen_ms)
        for ident, row in presences.items():
            if (row.site, row.component) == (presence.site, presence.component) and not row.is_alive(presence.at):
                PRESENCES.put(notes, ident, row, now, ends=now)
        PRESENCES.put(notes, self._ident, self._presence, now)

    def _publish(self, findings: Sequence[MonitorProblem]) -> None:
        """Add the monitor's own alerts to the process report, from which `finality site status` reads them.

        That command reads the other alerts from the components that raised them.
        """
        published = {(row.name, row.subject): row for row in findings if row.name in MONITOR_NAMES}
        for name, subject in self._published.keys() - published.keys():
            FAILURES.resolve(name, subject)
        for row in published.values():
            FAILURES.report(row.name, row.subject, row.text)
        self._published = published

    def _resign(self) -> None:
        self._is_chosen = False
        notifier, self._notifier = self._notifier, None
        if notifier is not None:
            notifier.close()
        self._publish(())

    def _beat(self) -> None:
        options = self._shared.context.alerts
        if not options.heartbeat_url or not self._is_notifying() or self._notifier is None:
            self._probe.cancel()
            self._beat_fault = ""
            return
        if self._probe.has_come_out(self._outbox.cursors) and self._can_notify():
            self._beat_fault = _call_heartbeat(options) if options.receivers else "no receiver is configured"
            self._beat_at = self._beat_at if self._beat_fault else self._now()
        with suppress(DependencyError):  # The probe then counts as lost.
            self._probe.send_if_due(self._site(), self._now())

    def _can_notify(self) -> bool:
        """Whether the receivers work, and each problem that can hide a miss has been delivered to one of them.

        The end-to-end probe cannot detect every such problem. One paused source is an example.
        """
        if LOGIN_WATCH.lockout:
            return False
        notifier = self._notifier
        if notifier is None or any((row.fault or row.is_disabled) and not row.tenant for row in self._receivers()):
            return False
        hiding = [group for group, row in notifier.current.items() if row.hides_misses and row.name != "PROBE_LOST"]
        return all(map(notifier.has_reached_anyone, hiding))

    def _receivers(self) -> list[ReceiverHealth]:
        return [*self._outbox.receivers, *(notifier.receivers() if (notifier := self._notifier) else ())]

    def _without_secrets(self, finding: MonitorProblem) -> MonitorProblem:
        text = scrub(finding.text, secrets_of(self._shared.context))
        return replace(finding, text=text)

    def _site(self) -> OpenSite:
        try:
            return self._index.opened()
        except Retry:  # The index may have failed before it connected.
            return open_site(self._shared.context, self._shared.site)

    def _is_notifying(self) -> bool:
        return self._seconds() - self._outbox.at_s < _STUCK_S

    def _now(self) -> int:
        return self._clock.wall_ns() // 10**6

    def _seconds(self) -> float:
        return self._clock.monotonic_ns() / 1e9


def _call_heartbeat(options: AlertOptions) -> str:
    """Return why the call failed, or "". The URL is a secret, so the text never contains it.

    The call goes to `alerts.heartbeat_url`, so that an outside monitor can raise the alarm when the calls stop.
    """
    try:
        response = send(Request("GET", options.heartbeat_url), receiver_route(options), _TIMEOUT_S, max_bytes=0)
    except RequestFailed as error:
        return str(error).replace(options.heartbeat_url, "***")
    return "" if response.is_success else f"HTTP {response.status}"


def check_log_time(site: OpenSite, now: int) -> Iterator[MonitorProblem]:
    """Check that every partition of the active site gets clock ticks, and report the sources that are behind."""
    if site.genesis.parameters.log_time != "ticks":
        return
    ends = end_offsets(site.kafka, site.names.topic("input"))
    ticks = [last_tick(site, one, ends[one], now - _RECENT_MS) for one in range(site.genesis.partitions)]
    if not all(ticks):
        text = "log time has stopped, so late and missing runs go unnoticed; check Redis, the voters and ingest"
        yield MonitorProblem("LOG_TIME_HELD", "", text)
    is_intake_down = any(until == tick.at for tick in ticks if tick for _, until in tick.gaps)
    components = {VALIDATOR: "validator"} | ({EVERY_SOURCE: "api"} if is_intake_down else {})
    scopes = {scope for tick in ticks if tick for scope in tick.behind if not scope.startswith(COLLECTOR)}
    if is_intake_down:  # Jobs then wait for the validator too, even while it is working.
        scopes.discard(VALIDATOR)
    for scope in scopes:
        name = "every source" if scope == EVERY_SOURCE else scope
        text = f"the reports of {name} are behind, so its late and missing runs go unnoticed; check the log of ingest"
        yield stopped(components[scope]) if scope in components else MonitorProblem("SOURCE_BEHIND", scope, text)


def check_collectors(context: Context, notes: Notes, now: int) -> Iterator[MonitorProblem]:
    """Report the collectors that have stopped.

    Such a collector delays its jobs' deadlines, and cannot raise an alert.
    """
    for name, expected in expected_collectors(context).items():
        position = position_in(notes, name, now * 10**6)
        if position is not None and now - max(position.saved, position.ahead_saved) > expected.max_lag:
            text = f"collector {name} has stopped reading, so its late and missing runs go unnoticed; check its process"
            yield MonitorProblem("COLLECTOR_BEHIND", f"collector:{name}", text)


def _recent_reports(site: OpenSite, now_ms: int) -> list[ProcessReport]:
    start = offsets_at(site.kafka, site.names.processes, (0,), now_ms - _RECENT_MS)[0]
    values = (row.value for row in read_to_end(site.kafka, site.names.processes, 0, start))
    return [row for row in current_reports(values, now_ms) if row.site == site.name]


def check_processes(
    site: OpenSite, reports: Sequence[ProcessReport], expects_executor: bool
) -> Iterator[MonitorProblem]:
    """Yield the problems that other processes report."""
    for told in read_alerts(site.kafka, site.names).values():
        if told.open:
            alert = told.alert
            yield MonitorProblem(alert.name, alert.replica, alert.text.removeprefix(f"{alert.name}: "), alert.cause)
    yield from failure_findings(failure for report in reports for failure in report.failures)
    if expects_executor and "executor" in missing_components(reports):
        yield stopped("executor")


def failure_findings(failures: Iterable[Failure]) -> list[MonitorProblem]:
    """Convert component failures to monitoring problems.

    A monitor's own alerts are left out, or they would never clear.
    """
    return [MonitorProblem(row.name, row.subject, row.text) for row in failures if row.name in FAILURE_NAMES]

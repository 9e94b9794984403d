"""Runs job alerting: it loads and stores the outbox's state in the notes topic, and delivers the due messages.

Misses are stored before their alerts, and both before a request is sent. A log cursor is stored some seconds later, so
a crash cannot leave it ahead of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import wraps
from threading import RLock
from time import monotonic
from typing import Concatenate

from msgspec.structs import replace

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import DependencyError
from finality.core.interfaces import Clock
from finality.core.metrics import MetricSample
from finality.core.note_collections import Derived
from finality.core.notes import Followed
from finality.core.series_aliases import RENAMES, aliases_of
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS
from finality.features.alerts.alert_state import ALERTS, DeliveryState, StoredAlert, short_name
from finality.features.alerts.checkpoints import MARKS, Mark
from finality.features.alerts.destination_delivery import DestinationDeliveries
from finality.features.alerts.http_post import receiver_route
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.outbox.alert_content import describe_news, describe_present
from finality.features.alerts.outbox.conditions import (
    condition_backlog,
    keep_only,
    remove_job,
    set_affected,
)
from finality.features.alerts.outbox.future_times import TOLERANCE_MS
from finality.features.alerts.outbox.miss_records import CLOSINGS, MISSES, RETENTION_MS, miss_of
from finality.features.alerts.outbox.next_message import Backlog
from finality.features.alerts.outbox.receipts import Receiver
from finality.features.alerts.outbox.state_machine import Outbox
from finality.features.alerts.outbox.team_destinations import TeamChoices
from finality.features.alerts.problem import CAUSES, ENDINGS, Problem
from finality.features.alerts.rate_limited_sender import Channel, Senders
from finality.features.alerts.receiver_delivery import GIVEN_UP_MS, ReceiverDelivery, ReceiverHealth
from finality.features.alerts.receiver_matching import route_for
from finality.features.alerts.receivers.factory import key_of, kind_of
from finality.features.alerts.receivers.slack_bot import SlackBot
from finality.features.alerts.redacted import redacted_news
from finality.features.alerts.rules.downtime_tracking import last_shutdown_ms
from finality.features.alerts.silences import Silence, silences_of
from finality.features.alerts.slack_message_editor import MessageEditor
from finality.features.alerts.slack_threads import Threads
from finality.features.alerts.tenant_receivers import RECEIVER_TESTS
from finality.features.alerts.unanswered import UnansweredMessages
from finality.features.series.destinations import DESTINATIONS
from finality.features.series.settings_lookup import Registry
from finality.runtime.failed_items import SetAside, report_item
from finality.runtime.service_log import SERVICE_LOG, ServiceLog
from finality.settings import AlertOptions

__all__ = ["GIVEN_UP_MS", "Alerting"]

_CURSOR_NS = 5 * 10**9
_CLOSE_S = 5.0
_HANDOVER_S = 2.0
_QUIET_PERIOD_S = 30.0
_FOLLOW_MS = 5_000  # How often the live messages of open alerts are compared with their misses.
_NOTHING = Backlog()


def _locked[**P, T](method: Callable[Concatenate[Alerting, P], T]) -> Callable[Concatenate[Alerting, P], T]:
    @wraps(method)
    def call(self: Alerting, /, *arguments: P.args, **options: P.kwargs) -> T:
        with self.lock:
            return method(self, *arguments, **options)

    return call


class Alerting:
    """The job alerting service.

    Any thread may call its methods, but must hold `lock` while it uses `outbox` or the cursors. Each receiver has a
    thread for its requests, so a slow one delays nothing.
    """

    def __init__(
        self,
        options: AlertOptions,
        notes: Followed,
        clock: Clock,
        top_cause: Callable[[StoredAlert], str] = lambda alert: "",
        senders: Senders | None = None,
    ) -> None:
        """Take ownership of `notes`: only this object may write to them, and it closes them.

        Raises `UsageError` for an unusable key or CA file.
        """
        self.lock = RLock()
        self.only_tenant = ""  # The site's tenant, if it is known to have no other.
        self._options = options
        self._followed = notes
        self._notes = notes.notes
        self._clock = clock
        self.registry = Registry(notes.notes, clock.wall_ns)
        self._quiet = parse_written_duration(options.quiet) // 10**6
        self._routable = {name: row for name, row in options.receivers.items() if not row.has_only_destinations}
        self._unknown: set[str] = set()  # receivers of routes that were reported as missing
        self._failed = SetAside("the alert", clock)
        self.senders = senders or Senders()
        self._route = receiver_route(options)
        self._top_cause = top_cause
        self._last_step = 0
        # A destination's delivery queue is created later, when its receiver's key file may no longer be readable.
        self._keyed = {
            name: replace(row, key=key_of(name, row), key_file="") for name, row in options.receivers.items()
        }
        self._kinds = {name: kind_of(name, row) for name, row in self._keyed.items()}
        self._deliveries = [self._connect(name) for name in options.receivers]
        self._destinations = DestinationDeliveries(options.receivers, self._connect, self._last_test)
        self._editors = [
            MessageEditor(name, options.receivers[name], kind, self._channel(name), self._notes)
            for name, kind in self._kinds.items()
            if isinstance(kind, SlackBot)
        ]
        self._choices = Derived(
            lambda notes, now_ns: TeamChoices(DESTINATIONS.all(notes, now_ns), aliases_of(notes, now_ns)),
            DESTINATIONS,
            RENAMES,
        )
        self._outbox: Outbox | None = None
        self._revision = -1  # the revision of the notes that the outbox reflects
        self._cursors: dict[int, Mark] = {}
        self._safe_cursors: dict[int, Mark] = {}  # Everything before these has been stored.
        self._cursors_at = clock.monotonic_ns()
        self._follow_disabled()

    @property
    def outbox(self) -> Outbox:
        """The alert state machine. It is loaded on first use, and again after another validator has changed
        its state.
        """
        if self._outbox is None or self._revision != self._notes_revision():
            self._store()
            now_ns = self._clock.wall_ns()
            stored = ALERTS.all(self._notes, now_ns), MISSES.all(self._notes, now_ns).values()
            self._outbox = Outbox(
                self._quiet, self._receivers(), *stored, self.now_ms(), self._choices.get(self._notes, now_ns)
            )
            self._outbox.followed_until_ms = last_shutdown_ms(self._notes, now_ns)
            self._revision = self._notes_revision()
        return self._outbox

    def now_ms(self) -> int:
        """The time in ms UTC."""
        return self._clock.wall_ns() // 10**6

    def retry_refused(self, renewed: Mapping[str, int]) -> None:
        """Resend the messages that receivers rejected before their settings changed.

        `renewed` maps each receiver to the time of that change, in ms UTC. Messages that a team's destination rejected
        are not resent, because no setting can correct that.
        """
        for delivery in self._deliveries:
            delivery.renewed = renewed.get(delivery.name, 0)

    @_locked
    def routed(self, problem: Problem) -> Problem:
        """Remove unknown receivers from a problem's route.

        If none is left, the alert goes to all, so that it is not lost.
        """
        unknown = set(problem.receivers).difference(self._routable, self._unknown)
        for name in sorted(unknown):
            text = f"contract {problem.tenant}/{problem.contract} routes alerts to {name!r}, which is not configured"
            SERVICE_LOG.event("receiver_unknown", text, "warning", receiver=name)
        self._unknown |= unknown
        return problem._replace(receivers=tuple(sorted(set(problem.receivers).intersection(self._routable))))

    @_locked
    def broken(self, problem: Problem) -> None:
        """Report a problem. Repeating it for the same job and cause changes nothing."""
        if problem.cause in (*ENDINGS, "NOT_JUDGED"):
            self.outbox.add(miss_of(self.routed(problem)), self.now_ms(), problem.is_repeat)
        else:
            own = {
                name: one
                for name, one in self._routable.items()
                if problem.tenant in (one.tenants or (problem.tenant,))
            }
            route = route_for(own, self.routed(problem).receivers, problem.profile)
            self.outbox.conditions.add(problem._replace(receivers=route), self.now_ms())

    @_locked
    def mended(self, cause: str, job: str) -> None:
        """Clear a job's problem with this cause, if it has one."""
        if cause not in ENDINGS:
            self.outbox.conditions.update(cause, lambda alert: remove_job(alert, job, self.now_ms()))
        elif any(miss.cause == cause for miss in self.outbox.misses.find("subject", job)):
            self.outbox.repaired(job, 0, self.now_ms())

    @_locked
    def only(self, cause: str, jobs: Collection[str], unknown: Collection[tuple[str, str]] = ()) -> None:
        """Clear the condition `cause`, such as DRIFT, for all jobs except `jobs`.

        The alerts of the contracts in `unknown` are left unchanged.
        """
        names = {short_name(job) for job in jobs}
        now_ms = self.now_ms()
        self.outbox.conditions.update(
            cause, lambda alert: (alert.tenant, alert.contract) not in unknown and keep_only(alert, names, now_ms)
        )

    @_locked
    def conditions(self, cause: str) -> dict[tuple[str, str], str]:
        """Return one job key for each (tenant, contract) that has an open alert with this cause."""
        alerts = [one for one in self.outbox.alerts.values() if one.cause == cause and not one.is_summary]
        return {(one.tenant, one.contract): one.worst[0].job for one in alerts if one.worst}

    @_locked
    def had_budget_alert(self, place: tuple[str, str], job: str, appeared_ns: int) -> bool:
        """Whether a run has already opened the error budget alert of this (tenant, contract), which is over since.

        A later run with the same key has not. An alert that an excuse or a removal has closed does not count.
        """
        name = short_name(job)
        return any(
            name in one.gone and appeared_ns // 10**6 <= max(one.emptied, one.ended)
            for one in self.outbox.alerts.values()
            if one.cause == "BUDGET" and (one.tenant, one.contract) == place and (one.is_open or not one.dismissal)
        )

    @_locked
    def set_affected(self, cause: str, job: str, series: Collection[str]) -> None:
        """Set the affected series of the open alerts with this cause that contain `job`."""
        name = short_name(job)
        self.outbox.conditions.update(cause, lambda alert: name in alert.jobs and set_affected(alert, series))

    @_locked
    def close_contracts(self, until: Mapping[tuple[str, str], int], reason: str) -> None:
        """Close contracts' misses and conditions. `until` maps each (tenant, contract) to a cutoff time in ms UTC."""
        self.outbox.close_contracts(until, reason, self.now_ms())

    @_locked
    def close_budget(self, job: str, reason: str) -> None:
        """Close the error budget alert that was raised for `job`, because all misses that burn the budget are
        dismissed.
        """
        self.outbox.conditions.close_budget(job, reason, self.now_ms())

    @_locked
    def met(self, tenant: str, contract: str, at: int) -> None:
        """Record that a run met the contract at `at` (ns UTC), which recovers its earlier misses that have no
        series.
        """
        failing = self.outbox.misses.find("failing", (tenant, "", contract))
        self.outbox.end([miss for miss in failing if miss.missed < at // 10**6], "recovered", self.now_ms())

    @_locked
    def step(self, tells: bool = True) -> None:
        """Update the alerts, store them, and send the notifications that are due. Call this a few times a second.

        If `tells` is false, another validator is sending, and this one only reads the shared state.
        """
        self._followed.follow()
        now_ms = self.now_ms()
        if not tells:
            self._stand_by(now_ms)
            return
        if (
            now_ms < self._last_step - TOLERANCE_MS
        ):  # The clock was set back, and loading the outbox corrects its times.
            self._revision = -1
        outbox = self.outbox
        for delivery in self._all_deliveries():
            outbox.mark_changed(delivery.take(outbox.alerts, now_ms))
        self._destinations.count_results({delivery.name: delivery for delivery in self._deliveries})
        self._follow_disabled()
        outbox.configure(self._receivers(), self._silences(now_ms), CLOSINGS.all(self._notes, now_ms * 10**6))
        outbox.aliases = self.registry.aliases
        outbox.choose(self._choices.get(self._notes, now_ms * 10**6))
        outbox.advance(now_ms, self._failed.guard)
        alerts = {ident: alert for ident, alert in outbox.alerts.items() if alert.deliveries or not alert.summary}
        for delivery in self._deliveries:
            self._prepare(delivery, outbox, alerts, now_ms)
        for delivery, own in self._destinations.assign(outbox, alerts):
            self._prepare(delivery, outbox, own, now_ms)
        if self._is_time_to_follow(now_ms):
            outbox.refreshed &= {ident for delivery in self._all_deliveries() for ident in delivery.leaving}
        if self._store():
            self._revision = self._notes_revision()
            self._followed.follow()
        for delivery in self._all_deliveries():
            delivery.dispatch()
        for editor in self._editors:
            editor.step(now_ms)
        self._last_step = now_ms
        if self._followed.trouble:
            text = f"cannot write to the notes topic: {self._followed.trouble}"
            SERVICE_LOG.begins("notes_not_written", text, quiet_period_s=_QUIET_PERIOD_S)
        elif self._clock.monotonic_ns() - self._cursors_at >= _CURSOR_NS:
            self._store_cursors()

    @property
    def is_sending(self) -> bool:
        """Whether a receiver's response is outstanding."""
        channels = [delivery.channel for delivery in self._all_deliveries()] + [
            editor.channel for editor in self._editors
        ]
        return any(channel.awaits_response for channel in channels)

    @_locked
    def receivers(self) -> list[ReceiverHealth]:
        """Return the delivery health of each receiver, and entries for the teams' destinations that are failing."""
        own = [
            self._destinations.health_with(delivery.health)._replace(is_disabled=delivery.is_gone)
            for delivery in self._deliveries
        ]
        return [*own, *self._destinations.problems]

    @_locked
    def cursors(self) -> dict[int, Mark]:
        """Return, for each certified log partition, the cursor of the last entry that the outbox has processed."""
        return self._stored_cursors() | self._cursors

    def move_cursor(self, partition: int, cursor: Mark) -> None:
        """Record that the outbox has processed the partition's entries up to `cursor`."""
        self._cursors[partition] = cursor

    def start_cursor(self, partition: int, cursor: Mark) -> None:
        """Store a partition's first cursor at once. Without it, the next validator would skip to the end again."""
        MARKS.put(self._notes, str(partition), cursor, self._clock.wall_ns())

    def marks(self) -> dict[int, int]:
        """Return the log position of each partition's stored cursor."""
        return {partition: mark.number for partition, mark in self._stored_cursors().items()}

    def mark(self, partition: int, number: int) -> None:
        """Move a partition's cursor to the log position `number`, without a chain hash."""
        self.move_cursor(partition, Mark(number))

    def metrics(self) -> list[MetricSample]:
        """The metrics. Any thread may call this."""
        alerts = ALERTS.all(self._notes, self._clock.wall_ns()).values()
        counts = Counter(alert.cause for alert in alerts if alert.is_open and not alert.is_summary)
        found = [MetricSample("finality_job_alerts", counts[cause], (cause,)) for cause in CAUSES]
        for delivery in self._deliveries:
            results = sorted(dict(delivery.sent).items())
            found += [
                MetricSample("finality_alert_requests_total", times, (delivery.name, result))
                for result, times in results
            ]
        return found

    @_locked
    def close(self) -> None:
        """Wait some seconds for outstanding responses, store the state, and release the connections."""
        end = monotonic() + _CLOSE_S
        outbox = self._outbox
        for editor in self._editors:
            editor.channel.close()
        for delivery in self._all_deliveries():
            if outbox is not None:
                outbox.mark_changed(delivery.take(outbox.alerts, self.now_ms(), max(0.0, end - monotonic())))
            delivery.close()
        with suppress(DependencyError):
            self._store()
            self._followed.settle(_CLOSE_S)
            self._safe_cursors = self._cursors
            self._store_cursors()
            self._followed.settle(_CLOSE_S)
        self._followed.close()

    def _stand_by(self, now_ms: int) -> None:
        """Drop the in-memory state because another validator is sending.

        Unless that validator has already written, first store the outstanding responses, so that a switchover repeats
        nothing.
        """
        is_last_writer = self._revision == self._notes_revision() and self.is_sending
        outbox = self._outbox if is_last_writer else None
        end = monotonic() + _HANDOVER_S
        self._destinations.problems = []
        for editor in self._editors:
            editor.stand_by()
        for delivery in self._all_deliveries():
            if outbox is None:
                delivery.take({}, now_ms)
            else:
                outbox.mark_changed(delivery.take(outbox.alerts, now_ms, max(0.0, end - monotonic())))
        if outbox is not None and self._store():
            self._followed.follow()
        self._outbox = None
        self._cursors = {}
        self._safe_cursors = {}

    def _all_deliveries(self) -> list[ReceiverDelivery]:
        return [*self._deliveries, *self._destinations.deliveries]

    def _channel(self, receiver: str, tenant: str = "") -> Channel:
        options = self._options.receivers[receiver]
        return self.senders.channel(receiver, options, self._kinds[receiver], self._route, self._clock, tenant)

    def _connect(self, receiver: str, tenant: str = "", destination: str = "") -> ReceiverDelivery:
        """Create the delivery queue for a receiver's own recipients, or for a tenant's destination."""
        name = destination or receiver
        options = self._keyed[receiver]
        kind = kind_of(receiver, options, destination)
        # One team's destination must not make the validator unready, so its state goes to a separate log.
        log = ServiceLog(SERVICE_LOG.write) if destination else SERVICE_LOG
        return ReceiverDelivery(
            name,
            options,
            kind,
            self._options.link,
            log,
            self._clock,
            top_cause=self._top_cause,
            channel=self._channel(receiver, tenant),
            threads=Threads(name, receiver, kind, self._notes) if isinstance(kind, SlackBot) else None,
            unanswered=UnansweredMessages(name, self._notes),
            zone=self._options.zone,
        )

    def _last_test(self, tenant: str, destination: str) -> int:
        test = RECEIVER_TESTS.get(self._notes, f"{tenant}/{destination}", self._clock.wall_ns())
        return test.at if test is not None and test.accepted else 0

    def _prepare(
        self, delivery: ReceiverDelivery, outbox: Outbox, alerts: Mapping[str, StoredAlert], now_ms: int
    ) -> None:
        def is_dropped(ident: str) -> bool:
            return bool(delivery.channel.tenant) and delivery.name not in outbox.destinations_of(ident)

        def backlog(ident: str) -> Backlog:
            if (alert := alerts[ident]).has_misses:
                return outbox.backlogs.get(ident, {}).get(delivery.name, _NOTHING)
            is_wanted = not is_dropped(ident) if delivery.channel.tenant else delivery.wants(alert)
            return condition_backlog(
                alert, delivery.name, is_wanted, outbox.is_silenced(alert, now_ms), delivery.renewed
            )

        def complete(ident: str, notification: AlertNotification, message: DeliveryState) -> AlertNotification:
            notification = describe_news(
                notification, alerts[ident], outbox.misses.find("delivering_alert", ident), delivery.name, message
            )
            if notification.cause == "NOT_JUDGED" and not delivery.channel.tenant:
                notification = notification._replace(other_tenants=outbox.notices.other_tenants(ident, delivery.name))
            closing = None if notification.is_open else CLOSINGS.get(self._notes, notification.id, now_ms * 10**6)
            if (
                closing is not None
                and closing.opened == notification.opened
                and notification.why == "closed"
                and not notification.dismissal
            ):
                notification = notification._replace(dismissal=closing.comment)
            return redacted_news(notification, self._notes, now_ms)

        known = ACKNOWLEDGEMENTS.view(self._notes, now_ms * 10**6)
        handled = {
            ident
            for ident, alert in alerts.items()
            if alert.remind and ((alert.id in known and known[alert.id].covers(alert)) or is_dropped(ident))
        }

        def current(ident: str, notification: AlertNotification) -> AlertNotification:
            notification = describe_present(
                notification, alerts[ident], outbox.misses.find("delivering_alert", ident), delivery.name
            )
            notification = notification._replace(is_held=outbox.has_recovered_for(ident, delivery.name))
            return redacted_news(notification, self._notes, now_ms)

        delivery.only_tenant = self.only_tenant
        if self._is_time_to_follow(now_ms):
            delivery.follow(
                {ident: alert for ident, alert in alerts.items() if ident in outbox.refreshed}, now_ms, current
            )
        outbox.changed |= delivery.prepare(alerts, now_ms, backlog, handled, complete)

    def _is_time_to_follow(self, now_ms: int) -> bool:
        return now_ms // _FOLLOW_MS != self._last_step // _FOLLOW_MS

    def _receivers(self) -> list[Receiver]:
        return [
            Receiver(one.name, self._options.receivers[one.name], one.is_gone, one.renewed) for one in self._deliveries
        ]

    def _silences(self, now_ms: int) -> dict[str, Silence]:
        active: dict[str, Silence] = {}
        for ident, silence in silences_of(self._notes, now_ms).items():
            try:
                silence.check_patterns()
                active |= {ident: silence} if silence.until(now_ms) else {}
            except Exception as error:  # An unwanted notification is better than a lost one.
                report_item(f"the silence {ident}", error)
        return active

    def _follow_disabled(self) -> None:
        for delivery in self._deliveries:
            delivery.channel.share_disabled_state(self._notes, self._clock.wall_ns())

    def _notes_revision(self) -> int:
        return ALERTS.changes(self._notes) + MISSES.changes(self._notes)

    def _store(self) -> bool:
        """Write the changed misses and alerts to the notes topic. Return True if there were any."""
        outbox = self._outbox
        now_ns = self._clock.wall_ns()
        if outbox is None or not (outbox.changed or outbox.misses.changed):
            return False
        for key, miss in outbox.misses.changed.items():
            MISSES.put(self._notes, key, miss, now_ns)
        for ident in sorted(outbox.changed):
            alert = outbox.alerts[ident]
            # The history of a week comes from the records of misses, which an alert on a condition does not have.
            kept_ms = max(outbox.retention_ms(ident), 0 if alert.has_misses else RETENTION_MS)
            ALERTS.put(self._notes, ident, alert, now_ns, ends=0 if alert.is_open else (alert.ended + kept_ms) * 10**6)
        outbox.misses.changed.clear()
        outbox.changed.clear()
        return True

    def _stored_cursors(self) -> dict[int, Mark]:
        return {int(partition): mark for partition, mark in MARKS.all(self._notes, self._clock.wall_ns()).items()}

    def _store_cursors(self) -> None:
        stored = self._stored_cursors()
        for partition, mark in self._safe_cursors.items():
            if stored.get(partition) != mark:
                MARKS.put(self._notes, str(partition), mark, self._clock.wall_ns())
        self._safe_cursors = dict(self._cursors)
        self._cursors_at = self._clock.monotonic_ns()

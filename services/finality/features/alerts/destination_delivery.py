"""Manages a delivery queue (`ReceiverDelivery`) for each destination that has alerts, as long as its tenant may use it.

This is the only path from the outbox to a destination, so the check here applies to every message. The destinations of
one receiver share its sender, and with it the rate limit and the backoff.

A failing destination stops the heartbeat only while a message to it is being retried, and only in three cases. In the
first, its server cannot be reached, is out of service, or rejects the login. In the second, the receiver has delivered
nothing since the destinations of two tenants began to fail. In the third, it has delivered nothing since this
destination began to fail, no receiver has recipients of its own, and no other destination with an alert has accepted
its latest message.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping

from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.http_post import Answer
from finality.features.alerts.outbox.state_machine import Outbox
from finality.features.alerts.outbox.team_destinations import NO_CHOICES
from finality.features.alerts.receiver_delivery import ReceiverDelivery, ReceiverHealth
from finality.features.alerts.receivers.slack_bot import TOKEN_ERRORS
from finality.features.series.destinations import first_channel, is_destination, receiver_for
from finality.options import ReceiverOptions

_Key = tuple[str, str]  # a tenant and a destination
_MAX_PROBLEMS = 3  # for each tenant, so that it cannot flood the operators


class DestinationDeliveries:
    """Keeps one `ReceiverDelivery` for each team destination, such as a Slack channel or an email address.

    `connect` creates one from the names of a receiver, a tenant and a destination. `last_test` returns when a
    tenant's destination last accepted a test message, in ms UTC, or 0.

    A destination is among the `problems` from its first failure until it accepts an alert or a test, or is not used.
    """

    def __init__(
        self,
        receivers: Mapping[str, ReceiverOptions],
        connect: Callable[[str, str, str], ReceiverDelivery],
        last_test: Callable[[str, str], int],
    ) -> None:
        self.problems: list[ReceiverHealth] = []
        self._receivers = receivers
        self._connect = connect
        self._last_test = last_test
        self._choices = NO_CHOICES
        tenants = {tenant for receiver in receivers.values() for tenant in receiver.allow}
        self._last_resorts = {(tenant, first_channel(receivers, tenant)[1]) for tenant in tenants}
        self._used = self._last_resorts  # and the destinations of those choices
        self._deliveries: dict[_Key, ReceiverDelivery] = {}
        self._last_success: dict[str, int] = {}  # by receiver, in ms UTC

    @property
    def deliveries(self) -> list[ReceiverDelivery]:
        """The delivery queues that are in use."""
        return list(self._deliveries.values())

    def assign(
        self, outbox: Outbox, alerts: Mapping[str, StoredAlert]
    ) -> list[tuple[ReceiverDelivery, dict[str, StoredAlert]]]:
        """Return each allowed destination's delivery queue with its alerts, and close the queues that are no longer
        needed.
        """
        grouped: dict[_Key, dict[str, StoredAlert]] = defaultdict(dict)
        for ident, alert in alerts.items() if outbox.choices.choices or self._has_lists() else ():
            wanted = outbox.backlogs.get(ident, ()) if alert.has_misses else outbox.choices.of_condition(alert)
            for name in filter(is_destination, (*wanted, *alert.deliveries)):
                grouped[alert.tenant, name][ident] = alert
        if outbox.choices is not self._choices:
            self._choices = outbox.choices
            self._used = {(one.tenant, name) for one in self._choices.choices.values() for name in one.destinations}
            self._used |= self._last_resorts
        for key, delivery in list(self._deliveries.items()):
            if delivery.health.fault and 0 < delivery.health.failing_since < (tested := self._last_test(*key)):
                delivery.health = ReceiverHealth(delivery.name, tested)
            if key not in grouped and not delivery.is_sending and not (delivery.health.fault and key in self._used):
                self._deliveries.pop(key).close()
        for key in sorted(grouped.keys() - self._deliveries.keys()):
            if receiver := receiver_for(self._receivers, *key):
                self._deliveries[key] = self._connect(receiver, *key)
                self._deliveries[key].health = _stored_health(key[1], grouped[key].values(), self._last_test(*key))
        self.problems = self._problems(grouped.keys() - self._deliveries.keys())
        return [(delivery, grouped.get(key, {})) for key, delivery in self._deliveries.items()]

    def count_results(self, own_deliveries: Mapping[str, ReceiverDelivery]) -> None:
        """Add the destinations' latest delivery results to the counters of the receivers that serve them.

        The counters get the prefix `destination_`, because a configuration reload is rolled back if a receiver's own
        requests fail.
        """
        for key, delivery in self._deliveries.items():
            if delivery.sent:
                receiver = receiver_for(self._receivers, *key)
                self._last_success[receiver] = max(self._last_success.get(receiver, 0), delivery.health.last_success)
                own_deliveries[receiver].sent.update(
                    {f"destination_{result}": n for result, n in delivery.sent.items()}
                )
                delivery.sent.clear()

    def health_with(self, own: ReceiverHealth) -> ReceiverHealth:
        """Combine a receiver's health for its own recipients with that for destinations.

        Failing destinations count against the receiver, and so stop the heartbeat, only if it has delivered nothing
        since they failed. If they belong to one tenant and may themselves be the cause, nothing else may work either.
        """
        own = own._replace(last_success=max(own.last_success, self._last_success.get(own.name, 0)))
        failing = [
            (key[0], delivery.health, failure)
            for key, delivery in self._deliveries.items()
            if (failure := delivery.failure) is not None and receiver_for(self._receivers, *key) == own.name
        ]
        if own.fault or not failing:
            return own
        unrelieved = [(tenant, health) for tenant, health, _ in failing if health.failing_since > own.last_success]
        is_shared = len({tenant for tenant, _ in unrelieved}) > 1
        counted = [health for _, health in unrelieved if is_shared or not self._can_deliver()]
        counted += [health for _, health, failure in failing if _affects_all_destinations(failure)]
        return counted[0]._replace(name=own.name, last_success=own.last_success) if counted else own

    def _can_deliver(self) -> bool:
        """Whether a receiver has recipients of its own, or an open queue has delivered its latest message."""
        has_recipients = not all(receiver.has_only_destinations for receiver in self._receivers.values())
        return has_recipients or any(
            delivery.health.last_success and not delivery.health.fault for delivery in self.deliveries
        )

    def _has_lists(self) -> bool:
        return any(receiver.allow for receiver in self._receivers.values())

    def _problems(self, forbidden: set[_Key]) -> list[ReceiverHealth]:
        """Return each tenant's oldest problems. A newer one must not displace them, or their alerts would end."""
        failing = {key: delivery.health for key, delivery in self._deliveries.items() if delivery.health.fault}
        failing |= {key: ReceiverHealth(key[1], fault="no receiver allows it for this tenant") for key in forbidden}
        found: dict[str, list[ReceiverHealth]] = defaultdict(list)
        for tenant, name in sorted(failing.keys() & self._used, key=lambda key: (failing[key].failing_since, key)):
            found[tenant].append(failing[tenant, name]._replace(name=f"{name} of tenant {tenant}", tenant=tenant))
        return [health for own in found.values() for health in own[:_MAX_PROBLEMS]]


def _affects_all_destinations(failure: Answer) -> bool:
    """Whether a retried failure is about the server or the login. A mail policy may concern only one address."""
    return failure.status == 0 or (failure.status >= 500 and not failure.deferred) or failure.text in TOKEN_ERRORS


def _stored_health(name: str, alerts: Iterable[StoredAlert], last_test: int) -> ReceiverHealth:
    """Restore a destination's failure from its alerts. A request that never arrived has left no time in them."""
    results = [(alert.deliveries.get(name), alert.faults.get(name, ""), alert.last_added_ms) for alert in alerts]
    accepted = max([last_test, *(told.at for told, fault, _ in results if told and told.how == "taken" and not fault)])
    failures = [
        (told.at if told else 0, fault)
        for told, fault, broke in results
        if fault and (told.at if told else broke) >= accepted
    ]
    return ReceiverHealth(name, 0, min(failures)[0], max(failures)[1]) if failures else ReceiverHealth(name)

"""Provides a tenant's view of the alert receivers: which it can route to, its delivery results, and its last test."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

import msgspec

from finality.core.note_collections import Collection, after_days
from finality.core.notes import Notes
from finality.features.alerts.alert_state import ALERTS
from finality.features.alerts.notification import iso
from finality.features.alerts.receivers.slack_bot import NEEDS_ID
from finality.features.series.destinations import receiver_for
from finality.options import AlertOptions, ReceiverOptions
from finality.site.audit.stored_changes import audited_as

_CODE = re.compile(r"[0-9]{3}\b|[a-z_]+(?=$| \()")
_ADVICE = {
    "channel_not_found": "the channel does not exist, or it is private and the bot has not been invited",
    "not_in_channel": "invite the bot to the channel",
    "is_archived": "the channel has been archived",
    "team_not_found": NEEDS_ID,
    "550": "the mail server does not know the address, or does not deliver to it",
    "554": "the mail server's policy forbids the message; ask its administrator",
}


class ReceiverTest(msgspec.Struct, frozen=True):
    """The record of a test message to a receiver.

    `tenant` is empty for an administrator of all tenants. `at` is in ms UTC. `accepted` is None during the test.
    """

    tenant: str
    receiver: str
    at: int
    accepted: bool | None = None


RECEIVER_TESTS = Collection(
    "receiver-test",
    ReceiverTest,
    key="TENANT/RECEIVER",
    about="A tenant's last test of a receiver",
    expiry=after_days(30),
    audit=audited_as("receiver-test", lambda _, test: (test.tenant, test.receiver, {"sent": iso(test.at)})),
)


class Attempt(NamedTuple):
    """The last attempt to deliver an alert to one recipient. `fault` is "" if it was accepted.

    `is_owed` means that the alert is open, or that its message will be tried again.
    """

    at: int
    fault: str
    is_owed: bool


def routable(options: AlertOptions, tenants: frozenset[str] | None) -> dict[str, ReceiverOptions]:
    """Return the receivers that can get these tenants' job alerts.

    For None, return all that have their own recipients.
    """

    def serves(receiver: ReceiverOptions, own: frozenset[str]) -> bool:
        takes_job_alerts = not receiver.causes or not {"SYSTEM", "CHANGE", "SUMMARY"}.issuperset(receiver.causes)
        return takes_job_alerts and not own.isdisjoint(receiver.tenants or own)

    own = {name: row for name, row in options.receivers.items() if not row.has_only_destinations}
    return {name: row for name, row in own.items() if tenants is None or serves(row, tenants)}


def explained(fault: str) -> str:
    """Reduce a delivery error to its status or code and an explanation, since the full text could reveal site
    settings.
    """
    code = match[0] if (match := _CODE.match(fault)) else "no response"
    return f"{code} ({_ADVICE[code]})" if code in _ADVICE else code


def destination_problems(
    receivers: Mapping[str, ReceiverOptions], tenant: str, destinations: Iterable[str], notes: Notes, now_ns: int
) -> dict[str, str]:
    """Return for each destination why it gets no messages, or ""."""
    attempts = attempts_of(notes, lambda other: other == tenant, now_ns)

    def problem(name: str) -> str:
        if not receivers:
            return "The configuration in use has no alert receivers, so this destination cannot be checked."
        if not receiver_for(receivers, tenant, name):
            return "The site no longer allows this destination, so it gets no messages."
        results = [(attempt.at, attempt.fault) for attempt in attempts.get((tenant, name), ())]
        test = RECEIVER_TESTS.get(notes, f"{tenant}/{name}", now_ns)
        results += [(test.at, "")] if test is not None and test.accepted else []
        _, fault = max(results, default=(0, ""))
        return fault and f"The last message was not accepted: {explained(fault)}."

    return {name: problem(name) for name in destinations}


def attempts_of(notes: Notes, sees: Callable[[str], bool], now_ns: int) -> dict[tuple[str, str], list[Attempt]]:
    """Return the last attempt for each stored alert of the tenants that `sees` selects, by tenant and recipient.

    Retries are not stored, so a message that is still being tried has the time of its alert's latest news.
    """
    found = defaultdict[tuple[str, str], list[Attempt]](list)
    for alert in ALERTS.all(notes, now_ns).values():
        for name in alert.deliveries.keys() | alert.faults.keys() if sees(alert.tenant) else ():
            told = alert.deliveries.get(name)
            fault = alert.faults.get(name, "")
            if told is not None and (told.how == "refused" or (told.how == "taken" and not fault)):
                fault = fault or ("rejected" if told.how == "refused" else "")
                found[alert.tenant, name].append(Attempt(told.at, fault, alert.is_open))
            elif fault:
                at = max(alert.opened, alert.last_added_ms, alert.ended, told.at if told else 0)
                found[alert.tenant, name].append(Attempt(at, fault, True))
    return found

"""The company's receivers: their settings, and the parsing of the requests that they receive."""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime
from email import message_from_bytes, policy
from math import inf
from typing import NamedTuple

MISS_OUTCOMES = ("VIOLATED", "EXPIRED", "UNPROVEN")
# For each receiver of a day: its tenant, and the team whose contracts it selects, or "" for all of them.
RECEIVERS = {"acme": ("acme", ""), "analytics": ("acme", "analytics"), "beta": ("beta", "")}
OTHER_KINDS = ("slack", "teams", "email", "pagerduty", "alertmanager")
_SIGNING_KEY = "whsec_" + "A" * 32


@dataclass(eq=False)
class Receiver:
    """The settings that a receiver had from `since` to `until`.

    Only a webhook's payload identifies runs. A receiver of another kind therefore `mirrors` a webhook: it has the same
    filters, and the judge compares the two.
    """

    name: str
    tenant: str = ""
    team: str = ""  # It selects the contracts whose names start with this.
    owner: str = ""
    causes: tuple[str, ...] = ()
    kind: str = "webhook"
    mirrors: str = ""
    since: float = -inf
    until: float = inf

    def table(self, url):
        """Return the receiver's TOML table. `url` is the base URL of the company's endpoints."""
        settings = {"kind": self.kind, "url": f"{url}/receivers/{self.name}"}
        settings |= {"webhook": {"key": _SIGNING_KEY}, "pagerduty": {"key": "0" * 32}}.get(self.kind, {})
        if self.kind == "email":
            settings["url"] = "smtp://127.0.0.1:9"
            settings["sender"] = "finality@example.com"
            settings["recipients"] = [f"{self.name}@example.com"]
        filters = {
            "tenants": [self.tenant] if self.tenant else [],
            "contracts": [f"{self.team}-*"] if self.team else [],
            "owners": [self.owner] if self.owner else [],
            "causes": list(self.causes),
        }
        lines = [f"{name} = {json.dumps(value)}\n" for name, value in (settings | filters).items() if value]
        return "".join([f"[alerts.receivers.{self.name}]\n", *lines])


def usual_receivers():
    return [Receiver(name, tenant, team) for name, (tenant, team) in RECEIVERS.items()]


def system_receiver():
    """Return the receiver for system alerts, which belongs to Finality's operators."""
    return Receiver("operations", causes=("SYSTEM",))


class Notification(NamedTuple):
    """A request that a webhook accepted. `type` is opened, reminder or resolved. `data` is from the payload."""

    at: float
    receiver: str
    id: str
    type: str
    data: dict

    @property
    def jobs(self):
        return self.data.get("jobs", ())

    @property
    def keys(self):
        return [job["job"] for job in self.jobs]

    def time_of(self, job):
        """Return the time of the reported miss of a job. It distinguishes the runs of a reused key."""
        listed = [job] if job in self.jobs else [one for one in self.jobs if one["job"] == job["job"]]
        times = [datetime.fromisoformat(one["since"]) for one in listed if "since" in one]
        return times[0].timestamp() if times else self.at


class Message(NamedTuple):
    """A message to a receiver that is not a webhook. Only PagerDuty and Alertmanager get `alert` and `is_open`."""

    at: float
    receiver: str
    text: str
    alert: str = ""
    is_open: bool = False


def read_messages(receiver, body, now):
    """Parse a request into messages. One request to Alertmanager can contain several alerts."""
    if receiver.kind == "email":
        mail = message_from_bytes(body, policy=policy.default)
        return [Message(now, receiver.name, f"{mail['Subject']}\n{mail.get_content()}")]
    document = json.loads(body)
    if receiver.kind == "alertmanager":
        return [_read_alert(receiver, alert, now) for alert in document]
    text = json.dumps(document, ensure_ascii=False)
    if receiver.kind == "pagerduty":
        return [Message(now, receiver.name, text, document["dedup_key"], document["event_action"] == "trigger")]
    return [Message(now, receiver.name, text)]


def _read_alert(receiver, alert, now):
    is_open = datetime.fromisoformat(alert["endsAt"]).timestamp() > now
    labels = json.dumps(alert["labels"], sort_keys=True)
    return Message(now, receiver.name, json.dumps(alert, ensure_ascii=False), labels, is_open)

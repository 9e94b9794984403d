"""The company's receivers: their settings, and what their endpoints make of a request."""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime
from email import message_from_bytes, policy
from math import inf
from typing import NamedTuple

MISSES = ("VIOLATED", "EXPIRED", "UNPROVEN")
# For each receiver of a day: its tenant, and the team whose contracts it wants, or "" for all of them.
RECEIVERS = {"acme": ("acme", ""), "analytics": ("acme", "analytics"), "beta": ("beta", "")}
OTHER_KINDS = ("slack", "teams", "email", "pagerduty", "alertmanager")
_SIGNING_KEY = "whsec_" + "A" * 32


@dataclass(eq=False)
class Receiver:
    """The settings that a receiver had from `since` to `until`.

    Only a webhook's payload names runs. A receiver of another kind therefore has the filters of a webhook, which it
    `mirrors`, and the judge compares the two.
    """

    name: str
    tenant: str = ""
    team: str = ""  # It wants the contracts whose names start with this.
    owner: str = ""
    causes: tuple[str, ...] = ()
    kind: str = "webhook"
    mirrors: str = ""
    since: float = -inf
    until: float = inf

    def table(self, url):
        """Its part of the configuration file. `url` is where the company's endpoints answer."""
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
    """The receiver of the people who operate Finality."""
    return Receiver("operations", causes=("SYSTEM",))


class Notification(NamedTuple):
    """A webhook request that a receiver took. type: opened, reminder or resolved. data: the payload's `data`."""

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
        """The time of the miss that it reports for a job, which tells the runs apart if a key is used again."""
        listed = [job] if job in self.jobs else [one for one in self.jobs if one["job"] == job["job"]]
        times = [datetime.fromisoformat(one["since"]) for one in listed if "since" in one]
        return times[0].timestamp() if times else self.at


class Message(NamedTuple):
    """What a receiver of another kind got. Only programs are told which `alert` it is about, and whether it is open."""

    at: float
    receiver: str
    text: str
    alert: str = ""
    is_open: bool = False


def read_messages(receiver, body, now):
    """One request to Alertmanager can have several alerts."""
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

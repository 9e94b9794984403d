"""The receiver for Standard Webhooks. Messages are signed, and keep their ID across retries.

Source: Standard Webhooks 1.0.0 (github.com/standard-webhooks/standard-webhooks, spec/standard-webhooks.md): "Signature
scheme", "Payload structure", "Payload size", "Delivery success and failure".
"""

from __future__ import annotations

import hmac
from base64 import b64decode, b64encode
from binascii import Error
from hashlib import sha256

import msgspec

from finality.core.errors import UsageError
from finality.core.hashing import encode
from finality.features.alerts.alert_state import BrokenJob
from finality.features.alerts.http_post import Answer, Post
from finality.features.alerts.notification import AlertNotification, iso
from finality.features.alerts.receivers.interface import DeliveryResult, SendPolicy
from finality.features.alerts.title import current_title_of, title_of
from finality.site.audit.changes import Change

_PREFIX = "whsec_"
_SECRET = range(24, 65)  # bytes
_LARGEST = 20_000


class StandardWebhook:
    """A webhook receiver. `secret` is `whsec_` followed by base64. Raises `UsageError` for any other format."""

    send_policy = SendPolicy()

    def __init__(self, url: str, secret: str) -> None:
        self.url = url
        self._text = secret
        try:
            self._secret = b64decode(secret.removeprefix(_PREFIX), validate=True)
        except Error, ValueError:
            self._secret = b""
        if not secret.startswith(_PREFIX) or len(self._secret) not in _SECRET:
            raise UsageError(f"a webhook key must be {_PREFIX} followed by 24 to 64 random bytes in base64")

    def post(self, notification: AlertNotification, now_ms: int) -> Post:
        """Build the signed webhook request for a notification."""
        ident = webhook_id(notification)
        second = now_ms // 1000
        body = webhook_body(notification)
        signed = hmac.digest(self._secret, f"{ident}.{second}.".encode() + body, sha256)
        headers = {
            "webhook-id": ident,
            "webhook-timestamp": str(second),
            "webhook-signature": f"v1,{b64encode(signed).decode()}",
        }
        return Post(self.url, body, headers, self._text)

    def verdict(self, answer: Answer) -> DeliveryResult:
        """Accept 2xx, disable the receiver on 410, and retry everything else."""
        if answer.status == 410:
            return DeliveryResult.GONE
        return DeliveryResult.ACCEPTED if 200 <= answer.status < 300 else DeliveryResult.LATER


def webhook_id(notification: AlertNotification) -> str:
    """The ID of a message, which is the same in each retry."""
    reminder = f"-{notification.reminder}" if notification.reminder else ""
    return f"{notification.id}-{notification.turn}{reminder}" + (
        f"-r{notification.restored}" if notification.restored else ""
    )


def webhook_body(notification: AlertNotification) -> bytes:
    """The JSON document of a message."""
    if (bulletin := notification.bulletin) is not None:
        data = {**bulletin.data, "summary": title_of(notification), "link": notification.link}
        return encode({"type": bulletin.type, "timestamp": iso(notification.opened), "data": data})
    return _body(notification) if notification.change is None else _change_body(notification.change)


def _change_body(change: Change) -> bytes:
    """Encode an audit trail entry as a webhook body, with as many changed fields as fit the size limit."""
    while True:
        data = {**msgspec.to_builtins(change), "at": iso(change.at), "summary": change.summary}
        body = encode({"type": "finality.change", "timestamp": iso(change.at), "data": data})
        if len(body) < _LARGEST or not change.differences:
            return body
        change = msgspec.structs.replace(change, differences=change.differences[:-1], more=change.more + 1)


def _body(notification: AlertNotification) -> bytes:
    """Encode an alert as a webhook body, with as many jobs as fit the size limit."""
    jobs = [{**job.fields, "since": iso(job.since), "link": notification.link_of(job.job)} for job in notification.jobs]
    affected = list(notification.affected)
    data = {
        "alert": notification.id,
        "tenant": notification.tenant,
        "contract": notification.contract,
        "cause": notification.cause,
        "name": notification.name,
        "summary": current_title_of(notification),
        "count": notification.number,
        "opened": iso(notification.opened),
        "link": notification.link,
        **({"series": notification.series} if notification.series else {}),
        **({} if notification.is_open else {"why": notification.why}),
        **({"root": _root(notification.root)} if notification.root and notification.is_incident else {}),
        **({"affected": affected, "affected_count": notification.affected_count} if affected else {}),
        **({"budgets": notification.budgets} if notification.budgets else {}),
        **({"top_cause": notification.top_cause} if notification.top_cause else {}),
        **({"other_tenants": notification.other_tenants} if notification.other_tenants else {}),
        **({"update": True} if notification.is_update else {}),
        **({"reason": notification.dismissal} if notification.dismissal else {}),
        **notification.profile.fields,
    }
    kind, at = ("alert.opened", notification.opened) if notification.is_open else ("alert.resolved", notification.ended)
    kind = "alert.reminder" if notification.reminder else kind
    while True:
        body = encode({"type": f"finality.{kind}", "timestamp": iso(at), "data": {**data, "jobs": jobs}})
        if len(body) < _LARGEST or not (jobs or affected):
            return body
        (affected if len(affected) > len(jobs) else jobs).pop()


def _root(run: BrokenJob) -> dict[str, str]:
    return {"job": run.job, "series": run.series, "what": run.what, "error": run.error}

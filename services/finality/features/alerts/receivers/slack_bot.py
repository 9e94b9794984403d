"""Slack's Web API with a bot token. `slack_threads.py` decides which message a request answers or edits.

Source: Slack's references "chat.postMessage" and "chat.update" (errors come with HTTP 200 and `"ok": false`), and "Rate
limits" (one message a second in each channel, several hundred a minute in a workspace, and 50 edits a minute).
"""

from __future__ import annotations

from typing import Any

import msgspec

from finality.core.hashing import encode
from finality.features.alerts.http_post import Answer, Post
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.receivers.interface import DeliveryResult, SendPolicy, verdict_of
from finality.features.alerts.receivers.slack_card import Card, card_of, content_of
from finality.options import SLACK_CHANNEL_ID, SLACK_URL

NEEDS_ID = "the token is for a whole organization, so give the channel's ID instead of its name"
_CHANNEL_GAP_MS = 1_000
_EDIT_GAP_MS = 1_200
# Slack will not take this reply, but it may take the same message outside the thread.
THREAD_ERRORS = frozenset(
    {
        "cannot_reply_to_message",
        "invalid_thread_ts",
        "restricted_action_non_threadable_channel",
        "restricted_action_thread_locked",
        "thread_not_found",
    }
)
_PARTLY_DONE = frozenset({"fatal_error", "internal_error"})
# No channel can get a message until an operator has corrected the token.
TOKEN_ERRORS = frozenset(
    {"account_inactive", "invalid_auth", "not_allowed_token_type", "not_authed", "token_expired", "token_revoked"}
)
# Slack recovers from these by itself, or an operator can correct them. All other errors reject the message.
_RETRIED = {
    *_PARTLY_DONE,
    *TOKEN_ERRORS,
    "access_denied",
    "accesslimited",
    "ekm_access_denied",
    "external_channel_migrating",
    "message_limit_exceeded",
    "missing_scope",
    "org_login_required",
    "rate_limited",
    "ratelimited",
    "request_timeout",
    "service_unavailable",
    "team_access_not_granted",
    "team_added_to_org",
    "update_failed",
}


class _Response(msgspec.Struct):
    ok: bool
    error: str = "unknown_error"
    channel: str = ""
    ts: str = ""


class SlackBot:
    """A Slack bot receiver.

    `url` is the base of the Web API, or "" for Slack's own. `channel` is a name such as `#data-oncall`, or an ID.
    """

    send_policy = SendPolicy(min_interval_ms=250, is_human=True, shows_repeats=True)

    def __init__(self, url: str, token: str, channel: str) -> None:
        self.channel = channel
        self._url = (url or SLACK_URL).rstrip("/")
        self._token = token

    def post(self, notification: AlertNotification, now_ms: int) -> Post:
        """Build the request that posts a notification as a new message, outside any thread."""
        return self.message(card_of(notification))

    def message(self, card: Card, thread: str = "") -> Post:
        """Return the request for a new message, which is a reply if `thread` is the `ts` of another."""
        channel = self.channel.removeprefix("#") if SLACK_CHANNEL_ID.fullmatch(self.channel) else self.channel
        arguments = {"channel": channel, **content_of(card), "unfurl_links": False, "unfurl_media": False}
        arguments |= {"thread_ts": thread} if thread else {}
        arguments |= {"reply_broadcast": True} if thread and card.is_broadcast else {}
        return self._request("chat.postMessage", arguments, (self.channel, _CHANNEL_GAP_MS))

    def edit(self, channel_id: str, ts: str, card: Card, acknowledged_by: str = "") -> Post:
        """Return the request that replaces the content of a message."""
        arguments = {"channel": channel_id, "ts": ts, **content_of(card, acknowledged_by)}
        return self._request("chat.update", arguments, ("chat.update", _EDIT_GAP_MS))

    def verdict(self, answer: Answer) -> DeliveryResult:
        """Classify a Web API response by its HTTP status and Slack's error code."""
        if answer.status != 200:
            return DeliveryResult.REFUSED if verdict_of(answer) is DeliveryResult.REFUSED else DeliveryResult.LATER
        if answer.posted is not None:
            return DeliveryResult.ACCEPTED
        return DeliveryResult.LATER if answer.text in _RETRIED | THREAD_ERRORS else DeliveryResult.REFUSED

    def _request(self, method: str, arguments: dict[str, Any], pace: tuple[str, int]) -> Post:
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json; charset=utf-8"}
        return Post(f"{self._url}/{method}", encode(arguments), headers, self._token, pace=pace, read=_read)


def _read(body: bytes) -> Answer:
    try:
        response = msgspec.json.decode(body, type=_Response)
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        return Answer(0, "the response did not come from Slack's Web API")
    if not response.ok and response.error == "team_not_found":
        return Answer(200, f"{response.error} ({NEEDS_ID})", arrived=False)
    if not response.ok:
        return Answer(200, response.error, arrived=response.error in _PARTLY_DONE)
    return Answer(200, "ok", posted=(response.channel, response.ts))

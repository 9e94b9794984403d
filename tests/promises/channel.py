"""A tenant's only way to be notified, as in the README: a Slack bot with `allow`, and no destination."""

from __future__ import annotations

import json

from promises.receivers import Message
from support.web.slack_api import TOKEN, SlackWorkspace

CHANNEL = "#data-oncall"


def channel_table(tenant, url):
    """Return the bot's TOML table. `url` is the base URL of the company's endpoints."""
    settings = {"kind": "slack", "url": f"{url}/slack", "key": TOKEN, f"allow.{tenant}": [CHANNEL]}
    return "".join(["[alerts.receivers.bot]\n", *(f"{name} = {json.dumps(one)}\n" for name, one in settings.items())])


class Channel:
    """Serves Slack's API, and adds each state of a card and its replies to `messages`. `now` returns seconds."""

    def __init__(self, now, messages):
        self._now = now
        self._messages = messages
        self._slack = SlackWorkspace(lambda: round(1_000 * now()), CHANNEL)
        self._latest = {}

    def serve(self, method, headers, body):
        status, _, response = self._slack.call(method, headers, body)
        for card in self._slack.channels[CHANNEL]:
            text = "\n".join(one.text for one in (card, *card.replies))
            if self._latest.get(card.ts) != (state := (text, card.colour)):
                self._latest[card.ts] = state
                self._messages.append(
                    Message(self._now(), CHANNEL, text, card.ts, card.colour not in ("green", "grey"))
                )
        return status, response

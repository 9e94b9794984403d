"""Edits the Slack bot's messages after an update, an acknowledgement, an ending or a redaction."""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

from msgspec.structs import replace

from finality.core.note_collections import Index
from finality.core.notes import Notes
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS
from finality.features.alerts.alert_state import ALERTS
from finality.features.alerts.http_post import Answer
from finality.features.alerts.rate_limited_sender import Channel, retry_pause_ms
from finality.features.alerts.receivers.interface import DeliveryResult
from finality.features.alerts.receivers.slack_bot import SlackBot
from finality.features.alerts.slack_threads import MESSAGES, LiveMessage
from finality.features.redaction.records import REDACTIONS
from finality.features.series.destinations import receiver_for
from finality.options import ReceiverOptions
from finality.runtime.service_log import SERVICE_LOG

_OPEN_BY_ID = Index(ALERTS, lambda alert: alert.id if alert.is_open else None)


class _Edit(NamedTuple):
    key: str
    before: LiveMessage
    after: LiveMessage


class MessageEditor:
    """Edits one Slack bot receiver's messages when they are outdated, one at a time and without blocking.

    Times are ms UTC.
    """

    def __init__(self, name: str, options: ReceiverOptions, bot: SlackBot, channel: Channel, notes: Notes) -> None:
        self.channel = channel
        self._name = name
        self._options = options
        self._bot = bot
        self._notes = notes
        _OPEN_BY_ID.attach(notes)
        self._revision = -1
        self._due: deque[str] = deque()
        self._edit: _Edit | None = None
        self._failures: dict[str, tuple[int, int]] = {}  # the number of attempts and the time of the next one

    def step(self, now_ms: int) -> None:
        """Record the response to the last edit, and send the next one."""
        if (answer := self.channel.answer()) is not None and self._edit is not None:
            self._record(self._edit, answer, now_ms)
        if self.channel.is_ready() and (edit := self._next_edit(now_ms)) is not None:
            self._edit = edit
            after = edit.after
            attempt = self._failures.get(edit.key, (0, 0))[0] + 1
            self.channel.give(self._bot.edit(after.channel_id, after.ts, after.card, after.acknowledged_by), attempt)

    def stand_by(self) -> None:
        """Discard any pending edit response, because another validator has taken over.

        Repeating an edit is harmless.
        """
        self.channel.answer()
        self._edit = None
        self._revision = -1

    def _next_edit(self, now_ms: int) -> _Edit | None:
        revision = sum(kind.changes(self._notes) for kind in (MESSAGES, ACKNOWLEDGEMENTS, ALERTS, REDACTIONS))
        if not self._due and revision != self._revision:
            self._revision = revision
            self._due.extend(key for key in MESSAGES.all(self._notes, now_ms * 10**6) if self._needed(key, now_ms))
        while self._due:
            if (edit := self._needed(self._due.popleft(), now_ms)) is not None:
                return edit
        self._due.extend(key for key, (_, at) in self._failures.items() if at <= now_ms and self._needed(key, now_ms))
        return None

    def _needed(self, key: str, now_ms: int) -> _Edit | None:
        before = MESSAGES.get(self._notes, key, now_ms * 10**6)
        if before is None or before.receiver != self._name or self._failures.get(key, (0, 0))[1] > now_ms:
            return None
        after = replace(before, is_stale=False)
        hidden = [job for job in before.jobs if REDACTIONS.get(self._notes, job, now_ms * 10**6)]
        if len(hidden) == 1 and hidden[0] in before.without:
            others = tuple(job for job in before.jobs if job not in hidden)
            after = replace(after, card=before.without[hidden[0]], jobs=others, without={})
        elif hidden and before.redacted:
            after = replace(after, card=before.redacted, redacted=None, jobs=(), without={})
        if not self._is_allowed(before):  # The channel gets no more news, but redacted text must not stay in it.
            return None if after.card == before.card else _Edit(key, before, after)
        if before.is_open:
            after = replace(after, acknowledged_by=self._acknowledged_by(before, now_ms * 10**6))
        return None if after == before else _Edit(key, before, after)

    def _acknowledged_by(self, message: LiveMessage, now_ns: int) -> str:
        """An alert that has ended stays as it is shown, until its message has the ending."""
        alert = next(iter(_OPEN_BY_ID.get(self._notes, message.alert, now_ns).values()), None)
        if alert is None:
            return message.acknowledged_by
        known = ACKNOWLEDGEMENTS.get(self._notes, message.alert, now_ns)
        return known.owner if known and known.opened == message.opened and known.covers(alert) else ""

    def _is_allowed(self, message: LiveMessage) -> bool:
        is_destination = receiver_for({self._name: self._options}, message.tenant, message.channel)
        return bool(is_destination) or message.channel in self._options.recipients

    def _record(self, edit: _Edit, answer: Answer, now_ms: int) -> None:
        self._edit = None
        verdict = self._bot.verdict(answer)
        attempts, _ = self._failures.pop(edit.key, (0, 0))
        if verdict is DeliveryResult.LATER:
            self._failures[edit.key] = (attempts + 1, now_ms + retry_pause_ms(attempts + 1, answer))
            return
        if verdict is not DeliveryResult.ACCEPTED:
            text = f"Slack did not edit the message of alert {edit.after.alert} in {edit.after.channel}: {answer.fault}"
            SERVICE_LOG.event("alert_refused", text, "warning", receiver=self._name)
        if MESSAGES.get(self._notes, edit.key, now_ms * 10**6) != edit.before:
            return  # It has changed again meanwhile, so it needs another edit.
        if answer.text == "message_not_found":
            MESSAGES.delete(self._notes, edit.key, now_ms * 10**6)
        else:
            MESSAGES.put(self._notes, edit.key, edit.after, now_ms * 10**6)

"""Internal. Sends the entries of the audit trail to the receivers whose `causes` include CHANGE.

Each receiver has a note with what it has accepted, so that a restart or a failover neither loses nor repeats a change.
A change whose response was lost is sent again, with the same ID.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from finality.core.figures import Figure
from finality.core.interfaces import Clock
from finality.core.note_collections import Collection
from finality.core.notes import Notes
from finality.features.alerts.http_post import Answer, receiver_route
from finality.features.alerts.news import News
from finality.features.alerts.postman import Postman
from finality.features.alerts.receivers.chosen import kind_of
from finality.features.alerts.receivers.kind import Verdict
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.set_aside import SetAside
from finality.settings import AlertOptions
from finality.site.audit.changes import Change
from finality.site.audit.notes import AUDIT

__all__ = ["ChangeSender", "news_of_change"]

_CAUSE = "CHANGE"
_REMEMBERED = 500  # IDs in a note. Clocks differ, so a change may appear with an earlier time than the last one sent.
_LOOK_MS = 60_000
_RETRY_MS = (1_000, 300_000)  # the first and the longest pause


class _Sent(msgspec.Struct, frozen=True):
    """since: changes before this time are not sent, in ms UTC. changes: the time of each later one that was, by ID."""

    since: int
    changes: dict[str, int] = {}


_SENT = Collection("audit-sent", _Sent, key="RECEIVER", about="The changes that were sent to a receiver")


def news_of_change(change: Change) -> News:
    """A change as a message for any kind of receiver."""
    ident = f"change-{change.id}"
    return News(ident, 1, True, change.tenant, change.name, _CAUSE, 0, (), change.at, 0, "", change=change)


class _Outlet:
    """The changes that one receiver still has to accept."""

    def __init__(self, name: str, options: AlertOptions, notes: Notes) -> None:
        self.name, self.waiting = name, list[Change]()
        self._kind = kind_of(name, options.receivers[name])
        self._tenants = options.receivers[name].tenants
        self._notes = notes
        self.postman = Postman(name, receiver_route(options))
        self._failed = SetAside(f"the notification to {name} about change")
        self._next_at = self._pause = 0

    def refill(self, changes: list[Change], now: int) -> None:
        """Compare the whole trail with what was sent. A new receiver gets no changes from before it was configured."""
        sent = self._sent(now)
        head = self.waiting[:1] if self.postman.is_away else []
        rows = [row for row in changes if row.at >= sent.since and row.id not in sent.changes and row not in head]
        self.waiting = head + [row for row in rows if not self._tenants or row.tenant in self._tenants]

    def step(self, now: int) -> None:
        """Take the response to the last request, and send the next one when it is due."""
        if (answer := self.postman.answer(0)) is not None:
            self._answered(answer, now)
        if self.waiting and not self.postman.is_away and now >= self._next_at:
            with self._failed.guard(self.waiting[0].id):
                self.postman.give(self._kind.post(news_of_change(self.waiting[0]), now))
            if not self.postman.is_away:  # The next refill brings the failed change back.
                del self.waiting[0]

    def _answered(self, answer: Answer, now: int) -> None:
        verdict = self._kind.verdict(answer)
        if verdict is not Verdict.TAKEN:
            text = f"receiver {self.name} did not accept a change ({answer.status or 'no response'}: {answer.text})"
            SERVICE_LOG.event("change_not_sent", text, "warning", receiver=self.name)
        if verdict is Verdict.LATER:
            self._pause = min(max(2 * self._pause, _RETRY_MS[0]), _RETRY_MS[1])
            self._next_at = now + max(self._pause, min(int((answer.after_s or 0) * 1_000), _RETRY_MS[1]))
            return
        self._pause, self._next_at = 0, now + self._kind.rhythm.gap
        change, sent = self.waiting.pop(0), self._sent(now)
        known = sent.changes | {change.id: change.at}
        since = max([sent.since, *sorted(known.values())[-_REMEMBERED - 1 : -_REMEMBERED]])
        self._keep(_Sent(since, {ident: at for ident, at in known.items() if at >= since}), now)

    def _sent(self, now: int) -> _Sent:
        sent = _SENT.get(self._notes, self.name, now * 10**6)
        if sent is None:
            self._keep(sent := _Sent(now), now)
        return sent

    def _keep(self, sent: _Sent, now: int) -> None:
        _SENT.put(self._notes, self.name, sent, now * 10**6)


class ChangeSender:
    """Called from one thread, at the active site. trail: all changes, oldest first; it may raise `DependencyError`."""

    def __init__(self, options: AlertOptions, notes: Notes, clock: Clock, trail: Callable[[], list[Change]]) -> None:
        self._outlets = [
            _Outlet(name, options, notes) for name, row in options.receivers.items() if _CAUSE in row.causes
        ]
        self._notes, self._clock, self._trail = notes, clock, trail
        self._look_at, self._seen = 0, -1

    def commands_changed(self) -> None:
        """The control topic has a new command."""
        self._look_at = 0

    def step(self) -> None:
        """Send what is due. It never waits for a receiver."""
        now = self._clock.wall_ns() // 10**6
        if self._outlets and (now >= self._look_at or self._seen != AUDIT.changes(self._notes)):
            changes = self._trail()
            self._look_at, self._seen = now + _LOOK_MS, AUDIT.changes(self._notes)
            for outlet in self._outlets:
                outlet.refill(changes, now)
        for outlet in self._outlets:
            outlet.step(now)

    def figures(self) -> list[Figure]:
        """How many changes wait for each receiver."""
        return [Figure("finality_unsent_changes", len(outlet.waiting), (outlet.name,)) for outlet in self._outlets]

    def close(self) -> None:
        """End the threads that send."""
        for outlet in self._outlets:
            outlet.postman.close()

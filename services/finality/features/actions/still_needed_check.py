"""Checks, just before an action runs, whether its job still needs it.

The check uses the job index. A standalone executor has neither an index nor the permission to build one, so it queries
the validator through the notes.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from finality.core.alerts import ITEM_SET_ASIDE
from finality.core.interfaces import Clock
from finality.core.note_collections import Collection, Expiry, after_days
from finality.core.notes import Notes
from finality.features.actions.action_request import Order
from finality.runtime.failure_alerts import FAILURES

UNMARKED = "the reruns of its series come back without the mark of their request, so each would get a new budget"
BEHIND = "the job index is behind the certified log"  # Not a verdict: the rerun waits, and is checked again.
WAITING = "the latest run of its series has not ended"  # A make-up run waits for that, until its request expires.
_TIMEOUT_MS = 10_000
_BLOCKED_S = 86_400
_RENEW_MS = 120_000
_EXPIRY = Expiry("5 minutes after the last write", lambda _, now: now + 300 * 10**9)


class Question(msgspec.Struct, frozen=True):
    """A query whether an action request is still needed.

    `asked` is in ms UTC. `answer` is the reason why the request must not run, "" if it may, `WAITING`, or None until it
    is known.
    """

    order: Order
    is_rerun: bool
    asked: int
    answer: str | None = None


class _Presence(msgspec.Struct, frozen=True):
    """The validator's heartbeat."""

    at: int


_Answer = Callable[[Question], str | None]
_QUESTIONS = Collection(
    "request-check", Question, key="REQUEST", about="Whether a job still needs an action", expiry=_EXPIRY
)
# A stopped validator counts as removed when the system alert about it ends.
_PRESENCE = Collection(
    "request-checker", _Presence, key="validator", about="That a validator answers request checks", expiry=after_days(7)
)


class NeedCheck:
    """Checks for the executor whether an action request is still needed, just before it runs.

    If a series' reruns lack the mark that links them to their request, the action is blocked for that series for a day,
    or until this object is closed.
    """

    def __init__(self, answer: _Answer, clock: Clock) -> None:
        self._answer = answer
        self._clock = clock
        self._blocked: dict[str, int] = {}

    def reason(self, question: Question) -> str | None:
        """Return why the action request must not run, "" if it may, `WAITING`, or None while the check is pending.

        A rerun waits for its answer, because it could otherwise start a healthy job again. Any other request may run
        if no answer arrives in time. An operator's request may always run.
        """
        order = question.order
        now = self._clock.wall_ns() // 10**6
        if order.requested_by:
            return ""
        subject = f"the action {order.action} for the series {order.tenant}/{(order.series or order.name)[:128]}"
        if now < self._blocked.get(subject, 0):
            return UNMARKED
        reason = self._answer(question)
        if reason == BEHIND:
            return None
        if reason == UNMARKED:
            self._blocked = {key: until for key, until in self._blocked.items() if until > now}
            self._blocked[subject] = now + _BLOCKED_S * 1_000
            advice = "pass ${order} on to the rerun or set 'rerun: false', and then restart the executor"
            text = f"{subject} is stopped for a day, because {UNMARKED}; {advice}"
            FAILURES.report(ITEM_SET_ASIDE, subject, text, _BLOCKED_S)
        has_waited_enough = not question.is_rerun and now - question.asked > _TIMEOUT_MS
        return "" if reason is None and has_waited_enough else reason

    def close(self) -> None:
        """End the alerts about blocked series."""
        for subject in self._blocked:
            FAILURES.resolve(ITEM_SET_ASIDE, subject)


def ask_validator(notes: Notes, question: Question, now: int) -> str | None:
    """Query the validator, through the notes topic, whether an action is still needed, and return any answer so far.

    Return "" (the action may run) at once if no validator has run for seven days.
    """
    if _PRESENCE.get(notes, "validator", now) is None:
        return ""
    known = _QUESTIONS.get(notes, question.order.id, now)
    if known is None or known.asked != question.asked:
        _QUESTIONS.put(notes, question.order.id, question, now)
        return None
    return known.answer


class Answerer:
    """Runs in the validator and answers the executors' "is this action still needed?" queries."""

    def __init__(self, answer: _Answer, notes: Notes, clock: Clock) -> None:
        self._answer = answer
        self._notes = notes
        self._clock = clock
        self._answered = -1

    def step(self) -> None:
        """Answer the executors' pending "is this action still needed?" queries, and renew the validator's heartbeat."""
        now = self._clock.wall_ns()
        self._answer_all(now)
        presence = _Presence(now // 10**6)
        known = _PRESENCE.get(self._notes, "validator", now)
        if known is None or abs(presence.at - known.at) > _RENEW_MS:
            _PRESENCE.put(self._notes, "validator", presence, now)

    def _answer_all(self, now: int) -> None:
        """Answer the pending queries, except those that must wait for the job index."""
        if (changes := _QUESTIONS.changes(self._notes)) == self._answered:
            return
        waiting = {ident: row for ident, row in _QUESTIONS.all(self._notes, now).items() if row.answer is None}
        for ident, question in waiting.items():
            if (answer := self._answer(question)) not in (None, BEHIND):
                _QUESTIONS.put(self._notes, ident, replace(question, answer=answer), now)
        self._answered = -1 if waiting else changes

"""The history of action requests and their responses, which the notes topic keeps for 30 days."""

from __future__ import annotations

from typing import Any, Literal

import msgspec
from msgspec.structs import replace

from finality.clock import show_moment
from finality.core.errors import Forbidden, UsageError
from finality.core.note_collections import Collection, after_days
from finality.core.notes import Notes
from finality.features.redaction.records import REDACTIONS
from finality.index.redaction import REDACTED
from finality.settings.scrubbing import scrub

ORDER = "order"  # The note kind. The key is the request ID.
State = Literal["begun", "done", "failed", "expired", "in doubt", "awaiting approval"]


class Approval(msgspec.Struct, frozen=True):
    """The approval state of an action request. `by`, `at` and `comment` describe the decision. Times are in ms UTC."""

    expires: int
    decision: Literal["pending", "approved", "rejected"] = "pending"
    by: str = ""
    at: int = 0
    comment: str = ""
    second_person: bool = False

    def refusal(self, requested_by: str, second_person: bool) -> str:
        """Return why this decision ends the request, or "". The executor checks this again before it acts."""
        if self.decision == "rejected":
            return f"{self.by} rejected it"
        is_own = second_person and _is_same_person(self.by, requested_by)
        return f"{self.by} approved their own request, but it needs a second person" if is_own else ""


class Done(msgspec.Struct, frozen=True, omit_defaults=True):
    """The stored state of an action request.

    `request` is what was sent, without secrets, and `answer` is the response. `begun` and `ended` are in ms UTC. `told`
    means that the result is in the input log. `requested_by` is the operator, unless a compensation made the request.
    `epoch` is the epoch in which the request was first made.
    """

    job: str
    action: str
    attempt: int
    state: State
    begun: int
    ended: int = 0
    tries: int = 1
    request: str = ""
    answer: str = ""
    told: bool = False
    approval: Approval | None = None
    requested_by: str = ""
    epoch: int = 0

    @property
    def tenant(self) -> str:
        """The tenant of the job that the action was requested for."""
        return self.job.partition("/")[0]

    def is_waiting(self, now: int) -> bool:
        """Whether a person can still approve or reject the request at `now` (ms UTC)."""
        asked = self.approval if self.state == "awaiting approval" else None
        return asked is not None and asked.decision == "pending" and now < asked.expires

    @property
    def is_over(self) -> bool:
        """Whether the request needs no more work: its result is in the input log, it has expired, or it is in doubt."""
        return self.told or self.state in ("expired", "in doubt")


ORDERS = Collection(ORDER, Done, key="REQUEST", about="An action request and its result", expiry=after_days(30))
APPROVALS = Collection(
    "approval",
    Approval,
    key="REQUEST",
    about="Who approved or rejected an action request",
    expiry=after_days(30),
    is_audited_by_writer=True,
)


def orders_in(notes: Notes, now: int, job: str = "") -> dict[str, Done]:
    """Return the requests of one job, or of all jobs, by ID and newest first. `now` is in ns UTC."""
    found = {ident: done for ident, done in ORDERS.all(notes, now).items() if job in ("", done.job)}
    return with_decisions(notes, found, now)


def order_in(notes: Notes, ident: str, now: int) -> Done | None:
    """Return a stored action request with its approval decision, or None. `now` is in ns UTC."""
    done = ORDERS.get(notes, ident, now)
    return None if done is None else with_decisions(notes, {ident: done}, now)[ident]


def with_decisions(notes: Notes, orders: dict[str, Done], now: int) -> dict[str, Done]:
    """Prepare action requests for display: add new approval decisions, hide redacted text, and sort newest first.

    `now` is in ns UTC.
    """
    found = dict(orders)
    for ident, done in orders.items():
        if done.state == "awaiting approval" and (decided := APPROVALS.get(notes, ident, now)):
            found[ident] = replace(done, approval=decided)  # The executor has not acted on it yet.
        if (done.request or done.answer) and REDACTIONS.get(notes, done.job, now):
            found[ident] = replace(found[ident], request=done.request and REDACTED, answer=done.answer and REDACTED)
    return dict(sorted(found.items(), key=lambda item: item[1].begun, reverse=True))


def decide(done: Done, is_approved: bool, by: str, comment: str, now: int, is_verified: bool = True) -> Approval:
    """Build the record that approves or rejects an action request at `now` (ms UTC).

    Raises `UsageError` if the request is not awaiting approval, and `Forbidden` if it needs a second, verified person.
    """
    asked = done.approval
    if asked is None:
        raise UsageError(f"this request needs no approval; its state is {done.state!r}")
    if asked.decision != "pending":
        raise UsageError(f"{asked.by} has already {asked.decision} this request")
    if not done.is_waiting(now):
        raise UsageError("the time for approving this request has passed; rerun the job to make a new request")
    if is_approved and asked.second_person:
        if not is_verified:
            raise Forbidden(
                "this action needs a second person whose name is verified; approve it with a token and --api"
            )
        if _is_same_person(by[:200], done.requested_by):
            raise Forbidden(f"{done.requested_by} made this request, which needs a second person; ask another operator")
    decision = "approved" if is_approved else "rejected"
    return replace(asked, decision=decision, by=by[:200], at=now, comment=scrub(comment)[:500])


def _is_same_person(one: str, other: str) -> bool:
    """Whether two names refer to the same person. A name of the form `CALLER for OWNER` matches both."""
    return not set(one.casefold().split(" for ")).isdisjoint(other.casefold().split(" for "))


def order_row(ident: str, done: Done) -> dict[str, Any]:
    """Return a request as a JSON document. It has `approval` and `requested_by` only if they apply."""
    more: dict[str, Any] = {"requested_by": done.requested_by} if done.requested_by else {}
    if (asked := done.approval) is not None:
        times = {"expires": show_moment(asked.expires * 10**6), "at": show_moment(asked.at * 10**6) if asked.at else ""}
        more["approval"] = msgspec.to_builtins(asked) | times
        if not asked.second_person:
            del more["approval"]["second_person"]
    return {
        "id": ident,
        "job": done.job,
        "action": done.action,
        "attempt": done.attempt,
        "state": done.state,
        "begun": show_moment(done.begun * 10**6),
        "ended": show_moment(done.ended * 10**6) if done.ended else "",
        "tries": done.tries,
        "request": done.request,
        "answer": done.answer,
        **more,
    }

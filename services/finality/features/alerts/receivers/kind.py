"""What one kind of receiver is: how a request looks, what an answer means, and how often it may or must be told."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple, Protocol

from finality.features.alerts.http_post import Answer, Post
from finality.features.alerts.news import News

__all__ = ["BatchKind", "Budget", "Kind", "Rhythm", "Verdict", "verdict_of"]


class Verdict(Enum):
    """What an answer means. LATER: ask again. REFUSED: never with this. GONE: never again, with nothing."""

    TAKEN = "taken"
    LATER = "later"
    REFUSED = "refused"
    GONE = "gone"


class Budget(NamedTuple):
    """After `free` requests within `window` ms, further ones are `gap` ms apart and combine all that is due."""

    free: int
    window: int
    gap: int


class Rhythm(NamedTuple):
    """Times in ms. gap: between two requests. calm: the least pause after a 429 that names none. resend: how often it
    must be told of an open alert, 0 = once. keep: for how long likewise of its end. renew: how often it may be told of
    another number of jobs, 0 = never."""

    gap: int = 0
    calm: int = 10_000
    resend: int = 0
    keep: int = 0
    renew: int = 0
    is_human: bool = False  # People read its messages, so a failure that is already over needs only one.
    shows_repeats: bool = False  # It shows every message, even one that it already has.
    is_reopened: bool = False  # A late copy of an opening opens the alert again, and it then stays open.
    batch: int = 1  # A `BatchKind` takes this many messages in one request.
    budget: Budget | None = None


class Kind(Protocol):
    """A receiver as configured."""

    @property
    def rhythm(self) -> Rhythm:
        """How often it is told."""

    def post(self, news: News, now: int) -> Post:
        """The request. now: ms UTC."""

    def verdict(self, answer: Answer) -> Verdict:
        """What an answer means."""


class BatchKind(Kind, Protocol):
    """A receiver whose `rhythm.batch` is more than 1."""

    def post_all(self, batch: Sequence[News], now: int) -> Post:
        """Return one request for several messages."""


def verdict_of(answer: Answer) -> Verdict:
    """For those who take 2xx, mean "not so" by 4xx, and are to be asked again after 408, 429, 5xx and silence."""
    if 200 <= answer.status < 300:
        return Verdict.TAKEN
    is_passing = answer.status in (0, 408, 429) or answer.status >= 500
    return Verdict.LATER if is_passing else Verdict.REFUSED

"""A test alert, and its end right after it: shows that a receiver can be reached, and takes what it is sent."""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterator
from secrets import token_hex
from typing import NamedTuple

from finality.core.errors import UsageError
from finality.features.alerts.http_post import Answer, http_post, receiver_route
from finality.features.alerts.news import News
from finality.features.alerts.receivers.alertmanager import Alertmanager
from finality.features.alerts.receivers.chosen import kind_of
from finality.features.alerts.receivers.kind import Verdict
from finality.features.alerts.standing import BrokenJob
from finality.settings import AlertOptions

__all__ = ["Tried", "require_own_recipients", "sample_news", "try_receivers"]

_TIMEOUT_S = 20.0
_LASTS_MS = 120_000
_MARK = "TEST, nothing is wrong: "


class Tried(NamedTuple):
    """What a receiver answered to one of the two messages. message: opened or resolved."""

    receiver: str
    message: str
    is_taken: bool
    answer: str


def try_receivers(options: AlertOptions, name: str = "") -> Iterator[Tried]:
    """Ask all receivers, or that one; each message once. Raises `UsageError` for none, and for a key that is wrong."""
    if not options.receivers:
        raise UsageError(
            "no receiver for job alerts is configured; add a table [alerts.receivers.NAME] to finality.toml"
        )
    if name and name not in options.receivers:
        raise UsageError(f"receiver {name!r} is not configured; use one of {', '.join(options.receivers)}")
    selected = {known: row for known, row in options.receivers.items() if name in ("", known)}
    kinds = {known: kind_of(known, row) for known, row in selected.items() if not row.has_only_destinations}
    require_own_recipients(options, name)
    route = receiver_route(options)
    for known, kind in kinds.items():
        opened = time.time_ns() // 10**6
        news = sample_news(options.link, opened)
        if isinstance(kind, Alertmanager):  # It notifies nobody of an alert that ends within its `group_wait`.
            answer = http_post(kind.post(news, opened, _LASTS_MS), _TIMEOUT_S, route)
            is_taken = kind.verdict(answer) is Verdict.TAKEN
            yield Tried(known, "opened", is_taken, _shown(answer))
            yield Tried(known, "resolved", is_taken, "the alert ends in 2 minutes" if is_taken else _shown(answer))
            continue
        for message in ("opened", "resolved"):
            now = time.time_ns() // 10**6
            if message == "resolved":
                time.sleep(max(kind.rhythm.gap, kind.post(news, now).pace[1]) / 1000)
                now = max(time.time_ns() // 10**6, opened + 1)
                news = news._replace(turn=2, is_open=False, ended=now)
            answer = http_post(kind.post(news, now), _TIMEOUT_S, route)
            yield Tried(known, message, kind.verdict(answer) is Verdict.TAKEN, _shown(answer))


def require_own_recipients(options: AlertOptions, name: str = "") -> None:
    """Raise `UsageError`, with a command to use instead, if that receiver or all of them have only destinations."""
    selected = {known: row for known, row in options.receivers.items() if name in ("", known)}
    if not selected or not all(row.has_only_destinations for row in selected.values()):
        return
    known, row = next(iter(selected.items()))
    text = f"receiver {known} has no recipients of its own; test one of its destinations"
    for tenant, entries in row.allow.items():
        for entry in entries:
            destination = f"NAME@{entry}" if row.kind == "email" else entry
            words = [destination] if tenant == "default" else [destination, "--tenant", tenant]
            raise UsageError(f"{text}, for example with finality alerts test {shlex.join(words)}")
    raise UsageError(text)


def sample_news(link: str, now: int, tenant: str = "test") -> News:
    """Return an opening that is marked as a test. `now` is ms UTC."""
    job = BrokenJob(f"{tenant}/finality/alerts/test/1", {"phase": "SUCCEEDED"}, {"phase": "FAILED"}, now, 1)
    return News(f"test-{token_hex(12)}", 1, True, tenant, "alerts-test", "VIOLATED", 1, (job,), now, 0, link, _MARK)


def _shown(answer: Answer) -> str:
    return f"{answer.status} {answer.text}".rstrip() if answer.status else f"no response: {answer.text}"

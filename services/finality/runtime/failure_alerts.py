"""The parts of this process that have failed while the rest keeps running.

The process publishes them with its regular report, and `finality site status` shows them as system alerts. They
therefore need no further Kafka permission, and they end with the process.
"""

from __future__ import annotations

import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable
from math import inf

from finality.core.alerts import FAILURE_NAMES, Failure
from finality.core.errors import Fenced, FinalityError, IntegrityFault
from finality.core.metrics import MetricSample
from finality.runtime.service_log import SERVICE_LOG

FATAL = (Fenced, IntegrityFault)  # Continuing after these could corrupt data, so they always end the process.
_MAX_EACH = 20  # alerts of one name
_MAX_TEXT = 500


def describe_error(error: BaseException) -> str:
    """The error's message. An unexpected error also gives its type and the line that raised it."""
    if isinstance(error, FinalityError):
        return str(error)
    places = [f" in {frame.f_globals.get('__name__')}:{line}" for frame, line in traceback.walk_tb(error.__traceback__)]
    own = [place for place in places if place.startswith(" in finality.")]
    return f"unexpected {type(error).__name__}{''.join(own[-1:])}: {error}"


class Failures:
    """The open alerts about this process's failed parts. It is thread-safe. `clock` gives monotonic seconds."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._lock = threading.RLock()
        self._open: dict[tuple[str, str], tuple[Failure, float]] = {}

    def report(self, name: str, subject: str, text: str, lasts_s: float = inf) -> None:
        """Open or renew an alert. It ends after `lasts_s`, because an item may be removed instead of repaired."""
        text = "".join(letter if letter.isprintable() else " " for letter in text[:_MAX_TEXT])
        with self._lock:
            known = {row.subject: row for row in self.current() if row.name == name}
            if subject not in known and len(known) >= _MAX_EACH:
                return
            since = known[subject].since if subject in known else time.time_ns() // 10**6
            self._open[name, subject] = Failure(name, subject, text, since), self._clock() + lasts_s
        if subject not in known or known[subject].text != text:
            SERVICE_LOG.event(name.lower(), text, "error")

    def resolve(self, name: str, subject: str) -> None:
        """End an alert, if it is open."""
        with self._lock:
            was_open = self._open.pop((name, subject), None) is not None
        if was_open:
            alert = f"{name} for {subject!r}" if subject else name
            SERVICE_LOG.event("failure_resolved", f"the system alert {alert} has ended")

    def current(self) -> list[Failure]:
        """The open alerts, oldest first."""
        with self._lock:
            now = self._clock()
            self._open = {key: row for key, row in self._open.items() if row[1] > now}
            return [failure for failure, _ in self._open.values()]

    def metrics(self) -> list[MetricSample]:
        """The number of open alerts of each name."""
        counts = Counter(row.name for row in self.current())
        return [MetricSample("finality_failed_parts", counts[name], (name,)) for name in FAILURE_NAMES]


FAILURES = Failures()

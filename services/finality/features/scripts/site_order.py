"""Orders the APIs of an installation by their health checks, for the wrapper and the client."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Sequence
from functools import partial

from finality.features.scripts.background import Background

_TIMEOUT_S = 2.0
_FRESH_S = 2.0
_OUTDATED_S = 10.0  # A caller waits briefly for new answers only if the known ones are older than this.
_WAIT_S = 0.5
_UNKNOWN = (0, False)
_REFUSING = (-1, False)

Check = Callable[[float], bytes]


class SiteOrder:
    """Ranks APIs: those that accept reports first, then by their epoch, then the active site's. Threads may share it.

    Each of `checks` takes a timeout in seconds, and returns the body of a successful health check, or else b"".
    """

    def __init__(self, checks: Sequence[Check], clock: Callable[[], float] = time.monotonic) -> None:
        self._checks = checks
        self._clock = clock
        self._ranks = [_UNKNOWN] * len(checks)
        self._running: list[Background | None] = [None] * len(checks)
        self._asked_s = float("-inf")

    def places(self) -> list[int]:
        """Return the indexes of the APIs in the order in which to try them. Equal ones keep their given order."""
        age_s = self._clock() - self._asked_s
        if len(self._checks) > 1 and age_s >= _FRESH_S:
            self._asked_s = self._clock()
            self._running = [
                Background(partial(self._rank, place)) if one is None or one.wait(0) else one
                for place, one in enumerate(self._running)
            ]
            deadline_s = time.monotonic() + (_WAIT_S if age_s >= _OUTDATED_S else 0)
            for one in filter(None, self._running):
                one.wait(max(deadline_s - time.monotonic(), 0))
        return sorted(range(len(self._checks)), key=self._ranks.copy().__getitem__, reverse=True)

    def avoid(self, place: int) -> None:
        """Put an API last until its next health check has succeeded."""
        self._ranks[place] = min(_REFUSING, (min(self._ranks)[0] - 1, False))

    def _rank(self, place: int) -> None:
        try:
            health = json.loads(self._checks[place](_TIMEOUT_S))
            self._ranks[place] = (int(health["epoch"]), bool(health["active"]))
        except (ValueError, LookupError, TypeError, RecursionError):
            self._ranks[place] = min(_REFUSING, self._ranks[place])

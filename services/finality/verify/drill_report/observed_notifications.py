"""Evaluates the notifications and reruns that a drill's journal recorded. Reports of earlier releases have none."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from operator import index
from typing import Any

__all__ = ["Witnessed"]


class Witnessed:
    """Tallies a drill's notifications and reruns. `read` raises `KeyError` or `TypeError` for a malformed line."""

    def __init__(self) -> None:
        self._is_present = False
        self._lost_at: dict[str, int] = {}  # by failing job
        self._healthy: set[str] = set()
        self._notified: dict[str, int] = {}
        self._reruns: Counter[str] = Counter()
        self._problems: set[str] | None = None

    def read(self, line: Mapping[str, Any]) -> None:
        """Process the journal's next line."""
        match line["do"]:
            case "witness":
                self._is_present = True
            case "trial":
                self._lost_at[line["failing"]] = index(line["since"])
                self._healthy.add(line["healthy"])
            case "notified":
                self._notified.setdefault(line["job"], index(line["received"]))
            case "rerun":
                self._reruns[line["job"]] += 1
            case "readiness":
                self._problems = {*(self._problems or ()), *line["problems"]}

    def results(self) -> dict[str, int | None]:
        """Return the measured value of each notification, rerun or readiness goal for which the journal has data, by
        goal name.
        """
        if self._problems is not None:
            return {"unready": len(self._problems)}
        if not self._is_present:
            return {}
        silent = self._lost_at.keys() - self._notified.keys()
        delays = [] if silent else [self._notified[job] - at for job, at in self._lost_at.items()]
        found = {
            "unnotified": len(silent),
            "not_rerun_once": len([job for job in self._lost_at if self._reruns[job] != 1]),
            "healthy_touched": len(self._healthy & {*self._notified, *self._reruns}),
            "notified_ms": max(delays, default=None),
        }
        return found if self._lost_at else dict.fromkeys(found)

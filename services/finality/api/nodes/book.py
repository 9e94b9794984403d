"""Internal. The node reports and interventions in the notes. They change often, so they are decoded only on request."""

from __future__ import annotations

import time
from typing import Any, TypeVar

from finality.core.notes import Notes
from finality.core.results.agent_reports import INTERVENTION, Interventions
from finality.core.results.nodes import NODE, NodeReport

__all__ = ["NodeBook"]

_T = TypeVar("_T")


class NodeBook:
    """notes: kept up to date by another thread."""

    def __init__(self) -> None:
        self.notes = Notes()
        self._decoded: dict[str, tuple[tuple[int, int], Any]] = {}

    def nodes(self) -> dict[str, NodeReport]:
        """The reports by the ID of their note."""
        return self._all(NODE, NodeReport)

    def interventions(self) -> dict[str, Interventions]:
        """The records by the ID of their note."""
        return self._all(INTERVENTION, Interventions)

    def _all(self, kind: str, form: type[_T]) -> dict[str, _T]:
        now = time.time_ns()
        state = (self.notes.changes_of(kind), now // (60 * 10**9))  # Notes also expire without a change.
        known = self._decoded.get(kind)
        if known is None or known[0] != state:
            known = self._decoded[kind] = (state, self.notes.all(kind, form, now))
        found: dict[str, _T] = known[1]
        return found

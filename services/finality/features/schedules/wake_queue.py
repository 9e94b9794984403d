"""Orders timetables by the log time at which they next need attention, so that idle ones cost nothing."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from heapq import heappop, heappush

from finality.core.contracts.contract import Contract
from finality.features.schedules.calendar.days_off import NEVER

__all__ = ["WakeQueue"]


class WakeQueue:
    """A priority queue of timetables.

    Contracts of one tenant and source share a heap, because a collector that lags delays all of them alike. For
    `known_until`, see `ScheduleChecker`. It must depend only on a contract's tenant, source and `held_by`, which
    separates the contracts that wait for different items of a collector.
    """

    def __init__(
        self, known_until: Callable[[Contract, int], int], held_by: Callable[[Contract], Hashable] = lambda row: None
    ) -> None:
        self._known_until, self._held_by = known_until, held_by
        self._heaps: dict[tuple[str, str | None, Hashable], tuple[Contract, list[tuple[int, str]]]] = {}
        self._times: dict[str, int] = {}  # Any other entry of the heaps is outdated.
        self._earliest = NEVER

    def wake(self, ident: str, contract: Contract, at: int) -> None:
        """Schedule the timetable `ident` to be checked at the log time `at`, unless it is already scheduled earlier."""
        if at < self._times.get(ident, NEVER):
            self._times[ident] = at
            group = contract.tenant, contract.source, self._held_by(contract)
            heappush(self._heaps.setdefault(group, (contract, []))[1], (at, ident))
            self._earliest = min(self._earliest, at)

    def due(self, log_time: int) -> list[str]:
        """Remove and return the timetables whose time has come."""
        if log_time < self._earliest:
            return []
        found = []
        for contract, heap in self._heaps.values():
            known = self._known_until(contract, log_time) if heap and heap[0][0] <= log_time else -1
            while heap and heap[0][0] <= known:
                at, ident = heappop(heap)
                if self._times.get(ident) == at:
                    del self._times[ident]
                    found.append(ident)
        self._earliest = min((heap[0][0] for _, heap in self._heaps.values() if heap), default=NEVER)
        return found

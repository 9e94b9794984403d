"""Rereads earlier input for contracts whose schedules have changed, without delaying the main input reader."""

from __future__ import annotations

from collections.abc import Mapping

from finality.core.contracts.selector_index import SelectorIndex
from finality.core.errors import IntegrityFault
from finality.core.interfaces import Clock
from finality.features.schedules.contract_versions import Place
from finality.features.schedules.input_runs import InputRuns, read_runs
from finality.features.schedules.started_runs import Begun
from finality.site.open_site import OpenSite

__all__ = ["Rereader"]


class Rereader:
    """Reads earlier input again. One pass serves all contracts that are waiting when it starts. Times are ns UTC."""

    def __init__(self, site: OpenSite, clock: Clock) -> None:
        self._site = site
        self._clock = clock
        self._requested_at = 0
        self._waiting: dict[Place, int] = {}
        self._reading: dict[Place, int] = {}
        self._runs: InputRuns | None = None
        self._until = 0

    def __contains__(self, place: Place) -> bool:
        return place in self._waiting or place in self._reading

    def request(self, place: Place, since: int) -> None:
        """Request that a contract's runs be read again from the time `since` until now."""
        self._waiting[place] = min(since, self._waiting.get(place, since))
        self._requested_at = self._clock.wall_ns()

    def step(self, contracts: Mapping[str, SelectorIndex]) -> tuple[list[Begun], dict[Place, int]]:
        """Read one batch of earlier input. Raises `DependencyError`.

        Return the runs found, and the contracts whose rereading is now complete, each with the time before which input
        is missing.
        """
        if self._runs is None:
            if not self._waiting:
                return [], {}
            self._runs = read_runs(self._site, min(self._waiting.values()))
            self._reading = self._waiting
            self._waiting = {}
            self._until = self._requested_at
        self._runs.contracts_at = lambda stored: contracts
        try:
            found = [begun for begun in self._runs.step() if (begun.tenant, begun.contract) in self._reading]
        except IntegrityFault as fault:
            if fault.name != "RETENTION_OVERTOOK":
                raise
            self.close()
            return [], {}
        if self._runs.log_time < self._until:
            return found, {}
        complete = dict.fromkeys(self._reading, self._runs.blind_until)
        self._reading = {}
        self.close()
        return found, complete

    def close(self) -> None:
        """Free the connection. An unfinished pass starts again at the next step."""
        for place, since in self._reading.items():
            self.request(place, since)
        self._reading = {}
        if self._runs is not None:
            self._runs.close()
        self._runs = None

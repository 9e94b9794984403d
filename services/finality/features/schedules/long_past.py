"""Reads the old input that a few schedules need after a start, so that the other schedules do not wait for it.

The schedules are grouped by how far back they must read. The checker's main reader starts with the group that needs the
least. A second reader starts further back for the next group, and reads up to exactly the main reader's position. It
then replaces that reader, because it has seen all that the other has. Each schedule therefore gets each run once, in
the order of the log. Times are ns UTC.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from typing import NamedTuple

from finality.clock import NS_PER_HOUR
from finality.features.schedules.contract_versions import Place
from finality.features.schedules.input_runs import InputRuns, read_runs
from finality.site.open_site import OpenSite

_SPREAD = 3  # A schedule waits for at most this many times the input that it needs itself.
_NEAR_NS = 5 * 10**9


class _Group(NamedTuple):
    since: int
    places: set[Place]


class LongPast:
    """The schedules that the main reader does not serve yet, and the second reader."""

    def __init__(self, site: OpenSite) -> None:
        self._site = site
        self._groups: deque[_Group] = deque()
        self._runs: InputRuns | None = None

    def __contains__(self, place: Place) -> bool:
        return any(place in group.places for group in self._groups)

    @property
    def places(self) -> set[Place]:
        """The contracts that wait for old input."""
        return {place for group in self._groups for place in group.places}

    @property
    def unread(self) -> int:
        """The number of records that the second reader has yet to read."""
        return self._runs.unread if self._runs is not None else 0

    def plan(self, starts: Mapping[Place, int], now_ns: int) -> int:
        """Group the contracts by the time from which each needs the input, and return where the main reader starts."""
        self.close()
        limit = 0
        for place, since in sorted(starts.items(), key=lambda row: -row[1]):
            if not self._groups or since < limit:
                limit = now_ns - _SPREAD * max(now_ns - since, NS_PER_HOUR)
                self._groups.append(_Group(since, set()))
            self._groups[-1] = self._groups[-1]._replace(since=since)
            self._groups[-1].places.add(place)
        return self._groups.popleft().since

    def is_near(self, main: InputRuns) -> bool:
        """Whether the main reader must pause. On a busy log, the second one might otherwise never quite reach it."""
        runs = self._runs
        return runs is not None and not runs.is_full and 0 < main.log_time <= runs.log_time + _NEAR_NS

    def reader(self, main: InputRuns) -> tuple[InputRuns, set[Place]] | None:
        """Return the second reader with the contracts that it serves, if any wait. Raises `DependencyError`."""
        if not self._groups:
            return None
        group = self._groups[0]
        self._runs = self._runs or read_runs(self._site, group.since)
        self._runs.contracts_at = main.contracts_at
        self._runs.former = main.former
        return self._runs, group.places

    def replace(self, main: InputRuns) -> InputRuns:
        """Return the reader to continue with. Once the second one has reached `main`, that is closed."""
        runs = self._runs
        if runs is None or not main.log_time or runs.offsets != main.offsets:
            return main
        runs.ticks.add_gaps(main.ticks.gaps)
        main.close()
        self._groups.popleft()
        self._runs = None
        return runs

    def close(self) -> None:
        """Close the second reader, and forget the groups."""
        if self._runs is not None:
            self._runs.close()
        self._runs = None
        self._groups.clear()

"""Decides the size of one fleet from observations. It does no I/O.

It works on three time scales. Several times a second, it derives the mode from the load. Every few seconds, the
controller computes how many workers the jobs need. Every 30 seconds, the share of met contracts determines whether the
fleet may grow beyond that, or shrink.

A fleet grows while it is overloaded. It also grows if the share of met contracts is below the target and falling, and
then keeps more headroom from then on. It shrinks only after a period of met contracts, or an equally long one without
jobs. A share from too few jobs is ignored. A fleet that changes direction too often may not shrink for a while.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from itertools import pairwise
from math import ceil, inf
from typing import NamedTuple

from finality.core.results.success_rate import Achieved
from finality.features.scaling.decisions import Decision, Rule
from finality.features.scaling.modes import CALM_LOAD, Load, Mode, next_mode
from finality.features.scaling.pid_controller import Controller

SERVICE_S = 5.0
BUSINESS_S = 30.0
_TURNS = 3  # changes of direction within the time below
_TURNING_S = 600.0
_ROOM = (0.8, 3.0)  # the bounds of the headroom factor
# The headroom is multiplied by the first after misses, and by the second while contracts are met.
_MORE = 1.3
_LESS = 0.97


class Limits(NamedTuple):
    """The scaling settings of a fleet.

    - `min_workers`, `max_workers`: the bounds on the number of workers.
    - `jobs_per_worker`: the number of jobs that one worker runs at once.
    - `out_below`, `in_above`: the percentages of met contracts for scaling out and in.
    - `falling`: the decline in points per minute that scaling out also requires.
    - `in_for_s`: how long the share must stay good before scaling in.
    - `min_samples`: the minimum number of ended jobs for the share to count.
    - `cooldown_s`: the time after a change before the fleet may shrink.
    - `startup_time_s`: the time until a requested worker is running.
    """

    min_workers: int = 1
    max_workers: int = 10
    jobs_per_worker: int = 1
    out_below: float = 99.5
    falling: float = 0.3
    in_above: float = 99.98
    in_for_s: float = 300.0
    min_samples: int = 20
    cooldown_s: float = 180.0
    startup_time_s: float = 30.0


class Seen(NamedTuple):
    """One observation of a fleet.

    `observed` is the number of workers, or None to assume the requested number. `late_s` is the observation's age.
    """

    busy: int
    waiting: int
    achieved: Achieved
    observed: int | None = None
    late_s: float = 0.0


class Governor:
    """Makes the scaling decisions of one fleet. `size` is its current number of workers."""

    def __init__(self, limits: Limits, size: int) -> None:
        self.limits = limits
        self.size = min(max(size, limits.min_workers), limits.max_workers)
        self.mode = Mode.IDLE
        self.room = 1.0  # the headroom factor applied to the load
        self._controller = Controller(max(limits.startup_time_s, SERVICE_S), limits.min_workers, limits.max_workers)
        self._controller.begin(self.size)
        self._shares: deque[tuple[float, float | None]] = deque()  # the share of met contracts at each check
        self._needs: deque[tuple[float, int]] = deque()  # the workers needed at each step within the cooldown
        self._turns: deque[tuple[float, int]] = deque()  # the time and direction (+1 or -1) of each change
        self._serviced = self._judged = self._changed = -inf
        self._quiet_since = inf
        self._good_s = 0.0  # how long the share of met contracts has been known to be good
        self._is_short = False  # The share of met contracts is below the target and falling.

    @property
    def is_blind(self) -> bool:
        """Whether the state of the fleet's jobs is unknown."""
        return self.mode is Mode.SAFETY_LOCK

    @property
    def percent(self) -> float | None:
        """The percentage of contracts met at the last check, or None if too few jobs ended."""
        return self._shares[-1][1] if self._shares else None

    def step(self, now: float, seen: Seen | None) -> Decision | None:
        """Process an observation, and return a decision or None.

        `now` is in seconds. `seen` is None if the state of the jobs is unknown.
        """
        before = self.mode
        load = self._load(now, seen)
        self.mode = next_mode(before, load)
        if seen is None or load is None:
            return None if before is self.mode else self._told(now, self.size, [Rule("known", "no", "nothing is seen")])
        if self.mode is not Mode.IDLE:
            self._quiet_since = inf
        elif self._quiet_since == inf:
            self._quiet_since = now
        if now - self._judged >= BUSINESS_S:
            self._judge(now, seen.achieved)
        is_disturbed = self.mode is Mode.DISTURB_DETECTED and before is not self.mode
        if now - self._serviced < SERVICE_S and not is_disturbed:
            return None
        return self._serve(now, seen)

    def _load(self, now: float, seen: Seen | None) -> Load | None:
        if seen is None:
            return None
        observed = self.size if seen.observed is None else seen.observed
        capacity = observed * self.limits.jobs_per_worker
        is_coming = (
            self.size * self.limits.jobs_per_worker > capacity or now - self._changed < self.limits.startup_time_s
        )
        return Load(min(seen.busy, capacity) if capacity else seen.busy, seen.waiting, capacity, is_coming)

    def _judge(self, now: float, achieved: Achieved) -> None:
        """Record the share of met contracts, and adjust the headroom."""
        since = min(now - self._judged, 2 * BUSINESS_S) if self._judged > -inf else 0.0
        self._judged = now
        share = achieved.percent if achieved.all >= self.limits.min_samples else None
        self._shares.append((now, share))
        while self._shares[0][0] < now - max(self.limits.in_for_s, 60.0) - BUSINESS_S:
            self._shares.popleft()
        if share is not None:
            self._good_s = self._good_s + since if share >= self.limits.in_above else 0.0
        falls = self._falls(now, share)
        self._is_short = share is not None and share < self.limits.out_below and falls > self.limits.falling
        if self._is_short:
            self.room = min(self.room * _MORE, _ROOM[1])
        elif self._good_s >= self.limits.in_for_s:
            self.room = max(self.room * _LESS, _ROOM[0])

    def _falls(self, now: float, share: float | None) -> float:
        """Return by how many percentage points the share has fallen in the last minute."""
        earlier = [old for at, old in self._shares if old is not None and now - at >= 60.0]
        return earlier[-1] - share if share is not None and earlier else 0.0

    def _serve(self, now: float, seen: Seen) -> Decision | None:
        spent = min(now - self._serviced, SERVICE_S * 2) if self._serviced > -inf else SERVICE_S
        self._serviced = now
        needed = ceil((seen.busy + seen.waiting) / self.limits.jobs_per_worker / CALM_LOAD * self.room - 1e-9)
        self._controller.delay_s = seen.late_s
        self._needs.append((now, needed))
        while self._needs[0][0] < now - self.limits.cooldown_s:
            self._needs.popleft()
        observed = self._controller.expected if seen.observed is None else seen.observed
        asked = self._controller.step(min(needed, self.limits.max_workers), observed, max(spent, 0.01))
        wanted = ceil(asked - 0.5)
        if needed > self.size:
            wanted = max(wanted, needed)
        else:  # Do not grow, and do not shrink below the peak need within the cooldown.
            wanted = min(self.size, max(wanted, *(need for _, need in self._needs)))
        wanted = min(max(wanted, self.limits.min_workers), self.limits.max_workers)
        if wanted == self.size:
            return None
        rules = list(self._growing() if wanted > self.size else self._shrinking(now))
        says = [rule.says for rule in rules]
        size = wanted if "yes" in says and "no" not in says else self.size
        if size == self.size:
            self._controller.begin(self.size)
        return self._told(now, size, rules, seen, needed)

    def _growing(self) -> Iterator[Rule]:
        is_disturbed = self.mode in (Mode.DISTURB_DETECTED, Mode.RECOVERING)
        yield Rule("load", "yes" if is_disturbed else "-", f"the fleet is {self.mode}")
        yield Rule("contracts", "yes" if self._is_short else "-", self._said())

    def _shrinking(self, now: float) -> Iterator[Rule]:
        limits = self.limits
        is_good = self._good_s >= limits.in_for_s
        is_quiet = now - self._quiet_since >= limits.in_for_s
        yield Rule("contracts", "yes" if is_good else "-", self._said())
        yield Rule("quiet", "yes" if is_quiet else "-", "no job for long" if is_quiet else "there were jobs")
        if self.mode in (Mode.DISTURB_DETECTED, Mode.RECOVERING):
            yield Rule("load", "no", f"the fleet is {self.mode}")
        if now - self._changed < limits.cooldown_s:
            yield Rule("cool-down", "no", f"the size changed {now - self._changed:.0f} s ago")
        while self._turns and now - self._turns[0][0] > _TURNING_S:
            self._turns.popleft()
        ways = [way for _, way in self._turns]
        if sum(one != other for one, other in pairwise(ways)) >= _TURNS - 1:
            yield Rule("turns", "no", "it grew and shrank too often")

    def _said(self) -> str:
        return "too few jobs ended" if self.percent is None else f"{self.percent:.2f} % met"

    def _told(
        self, now: float, size: int, rules: list[Rule], seen: Seen | None = None, needed: int | None = None
    ) -> Decision:
        before, self.size = self.size, size
        if size != before:
            self._changed = now
            self._turns.append((now, 1 if size > before else -1))
        return Decision(
            mode=self.mode.value,
            before=before,
            after=size,
            rules=tuple(rules),
            busy=seen.busy if seen is not None else None,
            waiting=seen.waiting if seen is not None else None,
            there=seen.observed if seen is not None else None,
            needed=needed,
            percent=self.percent,
            room=round(self.room, 2),
            late_ms=round(seen.late_s * 1000) if seen is not None else None,
        )

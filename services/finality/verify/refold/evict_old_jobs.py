"""The refold's rules for age: milestones, eviction of finished jobs, stale jobs, and the switch to fold version 3."""

from __future__ import annotations

from typing import Any

from finality.verify.refold.job_state import DISPUTED, Job
from finality.verify.refold.parse_events import UNKNOWN_TIME
from finality.verify.refold.partition_interface import World

AHEAD = 300 * 10**9
DAY = 86_400 * 10**9
MILESTONES = 720  # per `memory` period
KEPT = 1000  # the most tombstones of earlier versions that one digest skips
SOURCES = 10_000
SOURCE_MEMORIES = 12


def source_of(key: str) -> str:
    """The tenant, source and instance of a job key."""
    return "/".join(key.split("/")[:3])


def date_of_event(event: dict[str, Any]) -> int | None:
    """Return the first of `at`, `end`, `start` and `created` that the event has, or None."""
    return next((int(event[name]) for name in ("at", "end", "start", "created") if event[name]), None)


class Ageing:
    """Evicts finished jobs and finds stale open ones.

    It holds the timeline (state item `t`), whose milestones map entry indexes to log time.
    """

    def __init__(self, world: World) -> None:
        self.world = world
        self.milestones: list[tuple[int, int]] = []  # index, time
        self.switch: tuple[int, int] | None = None  # index, time
        self.lead: tuple[str, int] | None = None  # job, time

    def row(self) -> list[Any]:
        """Serialise the timeline for the state item `t`, which exists only if an element is not empty."""
        pairs = [[] if pair is None else [pair[0], str(pair[1])] for pair in (self.switch, self.lead)]
        return [[[index, str(time)] for index, time in self.milestones], *pairs]

    def load(self, row: list[Any]) -> None:
        """Load the timeline from the row of the state item `t`."""
        self.milestones = [(index, int(time)) for index, time in row[0]]
        self.switch = (row[1][0], int(row[1][1])) if row[1] else None
        self.lead = (row[2][0], int(row[2][1])) if row[2] else None

    def _is_old(self, time: int | None) -> bool:
        return time is not None and time + self.world.memory < self.world.log_time

    def begin(self) -> None:
        """Migrate the eviction state from an earlier fold version to version 3, which ages jobs by log time."""
        world = self.world
        self.switch = (world.index, world.log_time)
        for source, horizon in list(world.horizons.items()):
            if world.ticks and horizon > world.log_time:
                world.horizons[source] = world.log_time - world.memory
            elif not world.ticks and horizon >= world.log_time:
                del world.horizons[source]
        world.source_times = dict.fromkeys(world.horizons, world.log_time)

    def advanced(self) -> list[Job]:
        """After log time has advanced, record a timeline milestone if one is due, and return the open jobs that have
        been silent for too long, in key order.
        """
        world = self.world
        if self.milestones and world.log_time - self.milestones[-1][1] < max(1, world.memory // MILESTONES):
            return []
        self.milestones.append((world.index, world.log_time))
        while len(self.milestones) > 1 and self._is_old(self.milestones[1][1]):
            self.milestones.pop(0)
        stale = []
        for job in world.open_jobs.values():
            job.silent_since = job.silent_since or world.log_time
            allowed = max(world.memory, 30 * DAY) + (job.contract.deadline or 0) + (job.contract.settle or 0)
            if DISPUTED not in job.flags and job.silent_since + allowed < world.log_time:
                stale.append(job)
        return sorted(stale, key=lambda job: job.key)

    def forget(self) -> list[str]:
        """Evict the sources that exceed the age or count limits, and return the finished jobs that do.

        It runs at each state digest, when all finished jobs are stored.
        """
        world = self.world
        if world.fold_version < 3:
            return self._forget_before_3()
        gone: list[str] = []
        kept = 0
        for job in world.finished.oldest_first():
            is_within_limit = len(world.finished.stored) - len(gone) <= world.max_finished
            milestone = next((time for index, time in self.milestones if index >= job.final), None)
            if is_within_limit and not self._is_old(milestone):
                if self.switch is None or job.final > self.switch[0]:
                    break
                if not self._is_old(job.date):
                    kept += 1
                    if kept == KEPT:
                        break
                    continue
            if world.fold_version >= 6 and job.key in world.watches and is_within_limit:
                continue
            gone.append(job.key)
            self._raise_horizon(source_of(job.key), job.date, world.log_time if milestone is None else milestone)
        uses = sorted(((use, source) for source, use in world.source_times.items()), reverse=True)
        for place, (use, source) in enumerate(uses):
            if place >= SOURCES or use + SOURCE_MEMORIES * world.memory < world.log_time:
                del world.source_times[source], world.horizons[source]
        return gone

    def _forget_before_3(self) -> list[str]:
        world = self.world
        gone: list[str] = []
        for job in world.finished.oldest_first():
            source = source_of(job.key)
            latest = job.latest
            old = latest is not None and latest + world.memory < world.source_times.get(source, UNKNOWN_TIME)
            if not old and len(world.finished.stored) - len(gone) <= world.max_finished:
                break
            gone.append(job.key)
            if latest is not None:
                world.horizons[source] = max(latest, world.horizons.get(source, latest))
        return gone

    def _raise_horizon(self, source: str, date: int | None, finished: int) -> None:
        world = self.world
        if date is None or date > finished + DAY:
            return
        if not world.ticks and self.switch is not None and date == self.switch[1]:
            return
        horizon = min(date, finished + AHEAD)
        world.horizons[source] = max(horizon, world.horizons.get(source, horizon))
        world.source_times[source] = world.log_time

"""A year of jobs through one fold with default parameters, including jobs that used to make the state grow."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from finality.core.event import Event, encode_event
from finality.core.jobs.fold import Fold
from finality.core.log.genesis import FOLD_VERSION, Genesis, LogTimeMode, Parameters, Voters
from finality.core.records import EVENT, TICK
from support.histories.long_partition import DAY, START, YEAR

MONTHS = (*range(32, 365, 30), 365)  # the days on which the state is measured


class Size(NamedTuple):
    """The state on one day."""

    day: int
    items: int
    bytes: int
    open_jobs: int


class _Entry(msgspec.Struct):
    outcome: str = ""
    marks: list[str] = []


_decode = msgspec.json.Decoder(_Entry).decode


class Year:
    """Of 100 jobs, one has no time, one is dated 2099, one is dated 1970 and one never ends.

    The source's instance changes every week, so the year leaves 52 retired sources.
    results: how often each outcome with its marks, or each kind of rejection, occurred.
    """

    def __init__(self, jobs: int, mode: LogTimeMode = "ticks", fold: int = FOLD_VERSION, steps_a_day: int = 24) -> None:
        every = min(10_000, max(jobs // 200, 1))  # A smaller year needs digests more often, to stay in proportion.
        parameters = Parameters(log_time=mode, digest_every=every)
        self._fold = Fold(Genesis(1, str(START), "n", parameters, 1, "here", (Voters(1, "here", ("r1",)),), fold))
        self._jobs = jobs
        self._tick_every = DAY // steps_a_day
        self._position = 1
        self.results: Counter[str] = Counter()

    def run(self) -> Iterator[Size]:
        """Fold the year, and measure the state on each day of `MONTHS`."""
        number = 0
        for now in range(START + self._tick_every, START + YEAR + 1, self._tick_every):
            while (at := START + number * YEAR // self._jobs) < now:
                for event in _events(number, at):
                    self._step(EVENT, encode_event(event))
                number += 1
            self._step(TICK, b'{"at":"%d"}' % now)
            day, rest = divmod(now - START, DAY)
            if not rest and day in MONTHS:
                sizes = [len(item) for item in self._fold.state.items()]
                yield Size(day, len(sizes), sum(sizes), len(self._fold.state.jobs))

    def _step(self, kind: bytes, value: bytes) -> None:
        self._position += 1
        for made in self._fold.step(self._position, kind, None, value, ()):
            if made.kind not in ("delta", "digest"):
                entry = _decode(made.entry)
                self.results[" ".join([entry.outcome or made.kind, *entry.marks])] += 1


def _events(number: int, at: int) -> Iterator[Event]:
    job = f"default/batch/week-{(at - START) // (7 * DAY):02}/run/{number:07}"
    time = {0: "", 25: "4070908800000000000", 50: "1"}.get(number % 100, str(at))
    yield Event(job=job, at=time, phase="RUNNING")
    if number % 100 != 75:
        yield Event(job=job, at=time, phase="SUCCEEDED")


def growth_of(sizes: list[Size]) -> float:
    """The largest later size in items or bytes, relative to the first one."""
    return max(max(size.items / sizes[0].items, size.bytes / sizes[0].bytes) for size in sizes[1:])

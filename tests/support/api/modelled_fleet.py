"""A model of a worker fleet that runs one day of real Borg jobs under a given scaling rule.

Each worker runs one job at a time and needs a minute to start. A job is queued until a worker is free, and takes as
long as it did in the trace. It meets its contract if it finishes at most `slack` seconds later than it would without
queueing. A surplus worker exits after its job. A fleet's cost is its worker hours, including startup time.

Google cluster-usage traces clusterdata-2011-2, John Wilkes and Charles Reiss, Google Inc., CC-BY 4.0.
"""

from __future__ import annotations

import csv
import gzip
import heapq
from collections import deque
from collections.abc import Callable
from math import ceil
from typing import NamedTuple

from finality.core.results.success_rate import Achieved
from finality.features.scaling.decide_fleet_size import Governor, Limits, Seen
from finality.lab.demo import packaged

DAY_S = 86_400
STARTUP_S = 60  # the time that a worker needs to start
MAX_WORKERS = 400
MAX_DURATION_S = 7_200  # Anything longer is a service rather than a job.
_SUBMIT = 0
_SCHEDULE = 1
_ENDS = (3, 4)


class FleetSnapshot(NamedTuple):
    """A scaling rule's input for one second. there: running workers. coming: workers that are starting."""

    second: int
    busy: int
    waiting: int
    observed: int
    coming: int
    met: int
    missed: int


Rule = Callable[[FleetSnapshot], int | None]
Day = list[tuple[int, int]]  # each job's arrival time and duration, in seconds


class Result(NamedTuple):
    """missed: the percentage of missed contracts. hours: worker hours. sizes: the number of workers in each minute."""

    missed: float
    hours: float
    sizes: list[int]


def day_of_jobs(number: int) -> Day:
    """All jobs of a day of the trace that ended within two hours."""
    arrived: dict[str, int] = {}
    started: dict[str, int] = {}
    found = []
    first = 600 + number * DAY_S
    with gzip.open(packaged("borg-jobs.csv.gz"), "rt") as lines:
        for at, _, job, event, *_ in csv.reader(lines):
            second = int(at) // 10**6
            kind = int(event)
            if kind == _SUBMIT:
                arrived[job] = second
            elif kind == _SCHEDULE:
                started[job] = second
            elif kind in _ENDS and job in started and first <= arrived.get(job, 0) < first + DAY_S:
                found.append((arrived[job] - first, max(1, second - started[job])))
    return sorted(row for row in found if row[1] <= MAX_DURATION_S)


def simulate_day(day: Day, rule: Rule, slack: int) -> Result:
    """Simulate one day under one scaling rule."""
    observed = 1
    coming = deque[int]()
    running = list[tuple[int, int, int]]()
    line = deque[tuple[int, int]]()
    ended = deque[tuple[int, bool]]()
    sizes = []
    met = missed = spent = 0
    jobs = deque(day)
    for second in range(DAY_S):
        while coming and coming[0] <= second:
            coming.popleft()
            observed += 1
        while running and running[0][0] <= second:
            _, arrived, takes = heapq.heappop(running)
            is_met = second <= arrived + takes + slack
            met = met + is_met
            missed = missed + (not is_met)
            ended.append((second, is_met))
        while jobs and jobs[0][0] <= second:
            line.append(jobs.popleft())
        while line and len(running) < observed:
            arrived, takes = line.popleft()
            heapq.heappush(running, (second + takes, arrived, takes))
        while ended and ended[0][0] <= second - 120:
            ended.popleft()
        spent += max(observed, len(running)) + len(coming)
        good = sum(is_met for _, is_met in ended)
        wanted = rule(FleetSnapshot(second, len(running), len(line), observed, len(coming), good, len(ended) - good))
        if wanted is not None:
            more = min(max(wanted, 1), MAX_WORKERS) - observed - len(coming)
            coming.extend([second + STARTUP_S] * more)
            while more < 0 and coming:
                coming.pop()
                more += 1
            observed = max(observed + min(more, 0), 0)
        if not second % 60:
            sizes.append(observed)
    return Result(100 * missed / max(met + missed, 1), spent / 3600, sizes)


def by_contracts() -> Rule:
    """Finality's scaling rule with its default settings."""
    governor = Governor(Limits(max_workers=MAX_WORKERS, startup_time_s=STARTUP_S), 1)

    def rule(now: FleetSnapshot) -> int | None:
        seen = Seen(now.busy, now.waiting, Achieved(now.met, now.missed), now.observed, 0.3)
        decision = governor.step(float(now.second), seen)
        return decision.after if decision is not None else None

    return rule


def _autoscaler(wanted: Callable[[FleetSnapshot], float]) -> Rule:
    """Kubernetes' default autoscaler: it runs every 15 s, tolerates 10%, and scales down after five minutes."""
    lately: deque[tuple[int, int]] = deque()

    def rule(now: FleetSnapshot) -> int | None:
        if now.second % 15:
            return None
        have = now.observed + now.coming
        size = ceil(wanted(now))
        if have and abs(size / have - 1) <= 0.1:
            size = have
        lately.append((now.second, size))
        while lately[0][0] < now.second - 300:
            lately.popleft()
        return max(most for _, most in lately) if size < have else size

    return rule


def by_cpu(share: float) -> Rule:
    """Scale to a target utilization of `share`. Starting workers count as being as busy as the others."""
    return _autoscaler(lambda now: (now.observed + now.coming) * min(1.0, now.busy / max(now.observed, 1)) / share)


def by_lag(each: float) -> Rule:
    """Scale to a target of `each` unfinished jobs per worker."""
    return _autoscaler(lambda now: (now.busy + now.waiting) / each)

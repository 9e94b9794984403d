"""A fleet of workers in a model, with jobs as they really came: a day of the Borg cell, scaled by one rule or another.

Each worker does one job at a time and needs a minute to begin. A job waits in line until one is free, and takes as long
as it did in the trace. It meets its contract when it ends at most `slack` seconds later than without waiting. A worker
that is one too many ends after its job. What a fleet costs are the hours of all workers, those that begin included.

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

__all__ = ["DAY_S", "Day", "Result", "by_contracts", "by_cpu", "by_lag", "day_of_jobs", "played"]

DAY_S = 86_400
BEGIN_S = 60  # of a worker
MOST = 400
LONGEST_S = 7_200  # longer ones are services, not jobs
_SUBMIT, _SCHEDULE, _ENDS = 0, 1, (3, 4)


class Now(NamedTuple):
    """What a rule sees, each second. there: workers; coming: those that begin."""

    second: int
    busy: int
    waiting: int
    there: int
    coming: int
    met: int
    missed: int


Rule = Callable[[Now], int | None]
Day = list[tuple[int, int]]  # when a job came, and how long it takes; seconds


class Result(NamedTuple):
    """missed: percent of the contracts. hours: of workers. sizes: how many there were, each minute."""

    missed: float
    hours: float
    sizes: list[int]


def day_of_jobs(number: int) -> Day:
    """All jobs of a day of the trace that ended within two hours."""
    came: dict[str, int] = {}
    began: dict[str, int] = {}
    found = []
    first = 600 + number * DAY_S
    with gzip.open(packaged("borg-jobs.csv.gz"), "rt") as lines:
        for at, _, job, event, *_ in csv.reader(lines):
            second, kind = int(at) // 10**6, int(event)
            if kind == _SUBMIT:
                came[job] = second
            elif kind == _SCHEDULE:
                began[job] = second
            elif kind in _ENDS and job in began and first <= came.get(job, 0) < first + DAY_S:
                found.append((came[job] - first, max(1, second - began[job])))
    return sorted(row for row in found if row[1] <= LONGEST_S)


def played(day: Day, rule: Rule, slack: int) -> Result:
    """A day with one rule."""
    there, coming, running = 1, deque[int](), list[tuple[int, int, int]]()
    line, ended, sizes = deque[tuple[int, int]](), deque[tuple[int, bool]](), []
    met = missed = spent = 0
    jobs = deque(day)
    for second in range(DAY_S):
        while coming and coming[0] <= second:
            coming.popleft()
            there += 1
        while running and running[0][0] <= second:
            _, came, takes = heapq.heappop(running)
            is_met = second <= came + takes + slack
            met, missed = met + is_met, missed + (not is_met)
            ended.append((second, is_met))
        while jobs and jobs[0][0] <= second:
            line.append(jobs.popleft())
        while line and len(running) < there:
            came, takes = line.popleft()
            heapq.heappush(running, (second + takes, came, takes))
        while ended and ended[0][0] <= second - 120:
            ended.popleft()
        spent += max(there, len(running)) + len(coming)
        good = sum(is_met for _, is_met in ended)
        wanted = rule(Now(second, len(running), len(line), there, len(coming), good, len(ended) - good))
        if wanted is not None:
            more = min(max(wanted, 1), MOST) - there - len(coming)
            coming.extend([second + BEGIN_S] * more)
            while more < 0 and coming:
                coming.pop()
                more += 1
            there = max(there + min(more, 0), 0)
        if not second % 60:
            sizes.append(there)
    return Result(100 * missed / max(met + missed, 1), spent / 3600, sizes)


def by_contracts() -> Rule:
    """Ours, with the settings that it has by default."""
    governor = Governor(Limits(most=MOST, comes_s=BEGIN_S), 1)

    def rule(now: Now) -> int | None:
        seen = Seen(now.busy, now.waiting, Achieved(now.met, now.missed), now.there, 0.3)
        decision = governor.step(float(now.second), seen)
        return decision.after if decision is not None else None

    return rule


def _autoscaler(wanted: Callable[[Now], float]) -> Rule:
    """As Kubernetes' does it by default: every 15 s, not for a tenth, and smaller only after five minutes."""
    lately: deque[tuple[int, int]] = deque()

    def rule(now: Now) -> int | None:
        if now.second % 15:
            return None
        have = now.there + now.coming
        size = ceil(wanted(now))
        if have and abs(size / have - 1) <= 0.1:
            size = have
        lately.append((now.second, size))
        while lately[0][0] < now.second - 300:
            lately.popleft()
        return max(most for _, most in lately) if size < have else size

    return rule


def by_cpu(share: float) -> Rule:
    """So busy should workers be; those that begin are busy as the others."""
    return _autoscaler(lambda now: (now.there + now.coming) * min(1.0, now.busy / max(now.there, 1)) / share)


def by_lag(each: float) -> Rule:
    """So many jobs that are not done should there be for each worker."""
    return _autoscaler(lambda now: (now.busy + now.waiting) / each)

"""Finds the periods in which a recording may lack runs because their own system has deleted them.

Kubernetes and Argo keep the last few successes of a schedule and, separately, its last failures. A list can therefore
have an old failure without the successes that followed it. Jenkins numbers the builds of a job, so a gap in the numbers
shows that it has discarded some.

Source: `successfulJobsHistoryLimit` of CronJob and CronWorkflow; Jenkins' `hudson.tasks.LogRotator`.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import pairwise
from typing import NamedTuple

from finality.core.event import TRIGGER, Event, is_time

__all__ = ["Pruned", "PrunedHistory"]

_HISTORY_LIMIT = (
    "Kubernetes keeps only the last few runs of a schedule, and the list has no success from that time; "
    "raise successfulJobsHistoryLimit, or record the runs with a watch"
)
_DISCARDED = "the build numbers show that Jenkins has discarded builds from that time; let the job keep more builds"


class Pruned(NamedTuple):
    """Runs that were due after `since` and before `until` may be missing. Times are ns UTC."""

    since: int
    until: int
    reason: str


class PrunedHistory:
    """Finds pruned periods among a recording's events, which may come in any order.

    Only listed states count, because a stream of events is complete.
    """

    def __init__(self) -> None:
        self._oldest_success: dict[tuple[str, str], int] = {}
        self._builds: dict[tuple[str, str], dict[int, int]] = defaultdict(dict)

    def take(self, event: Event) -> None:
        """Record the time of a Kubernetes success or a Jenkins build, if the event comes from a listing of runs."""
        if not event.snapshot or not is_time(time := event.slot or event.created or event.start):
            return
        tenant, _, rest = event.job.partition("/")
        place = (tenant, event.series)
        if rest.startswith("kubernetes/") and event.phase == "SUCCEEDED" and event.labels.get(TRIGGER) == "scheduled":
            self._oldest_success[place] = min(int(time), self._oldest_success.get(place, int(time)))
        elif rest.startswith("jenkins/") and (number := rest.rpartition("%2F")[2]).isdecimal():
            self._builds[place][int(number)] = int(time)

    def periods(self, tenant: str, series: str) -> list[Pruned]:
        """Return the periods in which the imported history may lack runs of this series, because the source system had
        deleted them.
        """
        if oldest := self._oldest_success.get((tenant, series)):
            return [Pruned(0, oldest, _HISTORY_LIMIT)]
        builds = sorted(self._builds.get((tenant, series), {}).items())
        return [
            Pruned(since, until, _DISCARDED)
            for (number, since), (following, until) in pairwise(builds)
            if following > number + 1
        ]

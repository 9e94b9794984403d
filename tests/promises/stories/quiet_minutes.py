"""Finds the moments at which a story's series have been quiet for a minute, and reads all views then.

A series that runs every minute is never quiet. Its counts are still read at the end, if it had only routine runs.
"""

from __future__ import annotations

from math import inf
from typing import NamedTuple

from promises.model import SimulatedRun
from promises.observer import HISTORY_S, POLL_S
from promises.truth import truth_of
from promises.views import Views, read_views

QUIET_S = 60


class QuietMinute(NamedTuple):
    """`routine` has the series that can be compared, by tenant and name, each with its routine runs of that minute."""

    views: Views
    routine: dict[tuple[str, str], list[SimulatedRun]]


class QuietMinutes:
    def __init__(self, player):
        self._player = player
        self._read_at = {}  # for each job, when its views were last read in a quiet minute

    def watch(self):
        """Read the views once in each quiet period of a series, always just after the observer's poll."""
        player = self._player
        while True:
            yield (player.now // POLL_S + 1) * POLL_S
            changes = {job: self._last_change(job) for job in player.jobs if job.runs}
            quiet = [job for job, at in changes.items() if at <= player.now - QUIET_S]
            if any(self._read_at.get(job, -inf) < changes[job] for job in quiet):
                self._read_at |= dict.fromkeys(quiet, player.now)
                self.read()

    def read(self):
        player = self._player
        since = player.now - QUIET_S
        routine = {}
        for job in player.jobs:
            recent = [run for run in self._related_runs(job) if self._last_change_of(run) > since]
            if self._last_site_change() <= since and all(_is_routine(run, player.now) for run in recent):
                routine[job.series.tenant, job.series.name] = recent
        if routine:
            views = read_views(self._get, player.company.begin - HISTORY_S, player.now)
            player.seen.quiet_minutes.append(QuietMinute(views, routine))

    def _get(self, path):
        return self._player.request("GET", path, "*")

    def _related_runs(self, job):
        """Return the runs that affect a job's views.

        A contract's series share a budget, and linked ones share alerts.
        """
        own = job.contract
        related = [one for one in self._player.contracts if one is own or (one.role and own.role)]
        return [run for contract in related for other in contract.jobs for run in other.runs]

    def _last_change(self, job):
        return max([self._last_site_change(), *map(self._last_change_of, self._related_runs(job))])

    def _last_site_change(self):
        """Return when an operator last changed something, or a pause or a fault of the site ended."""
        player = self._player
        pauses = [end for job in player.jobs for _, end in job.series.pauses if end <= player.now]
        faults = [fault.end for fault in player.company.faults if fault.kind not in ("receiver-503", "lost-response")]
        return max([player.last_operation_at, *pauses, *faults])

    def _last_change_of(self, run):
        """Return when a run last reported, passed a limit, or changed in the job list."""
        player = self._player
        reports = [report for attempt in run.attempts for report in attempt.reports]
        times = [run.due, *(report.at + report.delay + report.copies - 1 for report in reports)]
        times += [report.arrived for report in reports]
        times += [attempt.intent.limit for attempt in run.attempts if attempt.ending == "hung"]
        times += [run.due + run.terms.grace] if run.has_slot and not run.attempts else []
        times += [at + wait for at in run.actions for wait in (0, run.terms.action_wait / max(1, run.terms.budget))]
        keys = {player.key_of(run), *(attempt.key for attempt in run.attempts)}
        times += [player.seen.jobs[key][-1].at for key in keys if key in player.seen.jobs]
        return max((at for at in times if at <= player.now), default=player.now)


def _is_routine(run, now):
    """Whether the run is a punctual success at the first attempt, which only adds one to the met runs.

    A healthy run whose report was lost can expire instead, so its series must first be quiet for a minute.
    """
    reports = (report for attempt in run.attempts for report in attempt.reports)
    lacks_report = any(report.at + report.delay < now < report.arrived for report in reports)
    return len(run.attempts) == 1 and not lacks_report and truth_of(run).verdict == "healthy"

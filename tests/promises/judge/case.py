"""Relates what was observed to the company's runs, and says by when something was due."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from math import inf
from typing import NamedTuple

from promises.exemptions import exempt
from promises.judge.hosts import are_separate
from promises.model import Run
from promises.receivers import MISSES
from promises.truth import Miss, note_undated_upstream_failures, truth_of, undecided

MINUTE = 60
SKEW_S = 5  # The times of the company and of Finality may differ by this much for one event.
_ANSWER_S = 15  # for a request's backoff and the executor's answer
_SHORTEST_GAP_S = 5
_SENDERS_WAIT_S = 10  # After a gap, timers wait this long for senders to retry.
_POSTPONED_S = 5  # A timer that has to wait is tried again after this long.
_ROUNDING_S = 0.002


class Violation(NamedTuple):
    promise: int
    symptom: str
    run: Run | None
    at: float
    detail: str = ""


class Case:
    """`misses` are the misses that Finality must report, and `possible` adds those that it may report or did report."""

    def __init__(self, company, seen):
        self.company = company
        self.seen = seen
        note_undated_upstream_failures(company.runs)
        self.truth = {run: self._with_executor(self._under_its_version(run, truth_of(run))) for run in company.runs}
        self._runs = {}
        keys = [key for run in company.runs for key in {attempt.key for attempt in run.attempts}]
        self._reused_keys = {key for key in keys if key and keys.count(key) > 1}
        self._histories = self._histories_by_run()
        self.reported = self._first_reports()
        self.misses_of = {run: truth.misses or self._wrongly_reported(run) for run, truth in self.truth.items()}
        self.possible = sorted((miss for own in self.misses_of.values() for miss in own), key=lambda miss: miss.at)
        self.misses = [miss for miss in self.possible if miss.is_certain]
        self.runs_at = defaultdict(list)
        for run in company.runs:
            self.runs_at[run.place].append(run)

    def run_of(self, key, at=inf):
        """The run that a key stood for at this time, or None if the company never had one."""
        place = (key, at if key in self._reused_keys else inf)
        if place not in self._runs:
            self._runs[place] = self.company.run_of(key, self.seen.series.get(key), at)
        return self._runs[place]

    def named(self, notification):
        runs = (self.run_of(job["job"], notification.time_of(job)) for job in notification.jobs)
        return [run for run in runs if run is not None]

    def histories(self, run):
        """How the run's own job and its missed slot were shown. The jobs of its reruns are left out."""
        return list(self._histories[run].values())

    def jobs_of(self, run):
        """The same histories, by the keys of their jobs."""
        return self._histories[run]

    def shown(self, run):
        return sorted(shown for history in self.histories(run) for shown in history)

    def misses_until(self, run, at):
        """The run's misses that had begun by this time, or else its first one."""
        own = self.misses_of[run]
        return [miss for miss in own if miss.at <= at + SKEW_S] or list(own[:1])

    def root(self, run):
        """The run from whose miss this one follows."""
        upstream = run.upstream
        is_visible = upstream is not None and upstream.series.tenant == run.series.tenant
        return self.root(upstream) if is_visible and self.truth[upstream].verdict == "missed" else run

    def faults(self, since, until):
        return [fault for fault in self.company.faults if fault.begin <= until and since <= fault.end]

    def gaps(self, since, until):
        """The faults in this period during which no report could arrive."""
        return [fault for fault in self.faults(since, until) if fault.stops_intake]

    def due(self, miss, seconds, receiver=None):
        return self.after(miss.known, miss.wait + seconds, miss, receiver)

    def after(self, start, seconds, miss=None, receiver=None):
        """Time pauses while the site, the source of the miss or the receiver is down."""
        due = start + seconds
        for fault in self.company.faults:
            is_source = fault.kind == "source" and miss is not None and _waits_for_source(miss)
            is_down = exempt("outage", fault.stops_site or fault.target == receiver)
            if (is_down or exempt("source-behind", is_source)) and fault.begin < due and start < fault.end:
                due += fault.end - max(fault.begin, start)
        return due

    def is_not_judged(self, run):
        """An empty slot may be listed as not judged, but only if no report could arrive in its grace period."""
        terms = run.terms
        if run.started_by("scheduler") or not run.has_slot:
            return False
        periods = [row[2:] for row in self.seen.not_judged if row[:2] == terms.place]
        is_listed = any(first - MINUTE < run.due < last + MINUTE for first, last in periods)
        closed = run.due + terms.grace + SKEW_S  # A gap begins at the last sign of life, a little before its fault.
        gaps = self.gaps(run.due - (terms.period if terms.is_rolling else 0), closed)
        return exempt("unjudged-slot", is_listed and bool(gaps))

    def dismissals(self, miss):
        """What operators did that ends the need for attention. It does not cover an attempt that started later."""
        began = miss.attempt.start if miss.attempt and miss.number else -inf
        return [dismissal for dismissal in miss.run.dismissals if dismissal.at >= began]

    def is_dismissed(self, miss, at):
        return any(dismissal.at <= at for dismissal in self.dismissals(miss))

    def is_failing(self, miss, at):
        """A recovery is a successful rerun, or a good run of the same member of the series that started later."""
        if miss.repair is not None and miss.repair.end <= at:
            return False
        is_known = miss.known < at and not at - SKEW_S <= miss.failed_again <= at
        was_miss = self.reported.get(miss.run, inf) < miss.failed_again  # A failed rerun does not move such a miss.
        missed = max(miss.at, miss.failed_again) if is_known and not was_miss else miss.at
        for other in self.runs_at[miss.run.place]:
            if other.shares_member(miss.run) and other.can_recover(miss.run):
                if are_separate(self.company, self.runs_at[miss.run.place], miss.run, other):
                    continue
                bad = [one.attempt for one in self.misses_of[other] if one.is_certain and not _looked_good(one)]
                good = [one for one in other.attempts if one.ending in other.terms.good_endings and one not in bad]
                starts = [max(one.start, one.reports[0].at) for one in good if one.end <= at]
                if any(missed <= start + _ROUNDING_S for start in starts):
                    return False
        return True

    def _under_its_version(self, run, truth):
        """Version 4 can overlook an overrun once a run has left RUNNING, and dates a failure by its last rerun."""
        if not self.company.is_before_switch(run):
            return truth._replace(misses=tuple(replace(miss, failed_again=-inf) for miss in truth.misses))
        if any(self._has_left_running_first(miss) for miss in truth.misses):
            return undecided(truth, "older-fold-version")
        return truth

    def _with_executor(self, truth):
        """Only the executor knows that an action starts no rerun. While it is stopped, the contract's wait applies."""
        misses = []
        for miss in truth.misses:
            terms = miss.run.terms
            faults = self.faults(miss.known, miss.known + _ANSWER_S * terms.budget) if terms.action == "ticket" else ()
            is_stopped = exempt("action-wait", miss.run.actions and any(one.target == "executor" for one in faults))
            misses.append(replace(miss, wait=miss.wait + terms.action_wait) if is_stopped else miss)
        return truth._replace(misses=tuple(misses))

    def _has_left_running_first(self, miss):
        attempt = miss.attempt
        if attempt is None or attempt.ending != "hung" or not miss.run.terms.run_time < miss.run.terms.deadline == inf:
            return False
        last = attempt.reports[-1]
        gaps = self.gaps(miss.known - _SENDERS_WAIT_S, miss.known + SKEW_S)
        waits = [gap.end + _SENDERS_WAIT_S + _POSTPONED_S for gap in gaps if gap.end - gap.begin > _SHORTEST_GAP_S]
        fires = max([miss.known, *waits])
        return last.kind not in ("RUNNING", "start") and last.arrived < self.after(fires, SKEW_S, miss)

    def _histories_by_run(self):
        found = defaultdict(dict)
        for key, history in self.seen.jobs.items():
            for shown in history:
                run = self.run_of(key, shown.at)
                if run is None or all(key != rerun.key for rerun in run.started_by("action", "operator")):
                    found[run].setdefault(key, []).append(shown)
        return found

    def _first_reports(self):
        """When each run was first shown as a miss, or named in a notification about misses."""
        times = defaultdict(list)
        for run in self.company.runs:
            times[run] += [shown.at for shown in self.shown(run) if shown.is_miss]
        for notification in self.seen.notifications:
            for run in self.named(notification) if notification.data["cause"] in MISSES else ():
                times[run].append(notification.at)
        return {run: min(own) for run, own in times.items() if own}

    def _wrongly_reported(self, run):
        """Promise 5 judges the report. The other promises then let the run hold its alert open like any miss."""
        if run not in self.reported:
            return ()
        return (Miss(run, "", run.due, self.reported[run], is_certain=False),)


def _looked_good(miss):
    """Only its start shows that it missed its deadline, and that came after its successful end had settled."""
    attempt = miss.attempt
    if not miss.reason.startswith("ended beyond") or miss.run.terms.deadline == inf:
        return False
    first = miss.run.attempts[0].reports[0]
    return exempt("late-start-of-late-run", attempt.arrival("end") + miss.run.terms.settle < first.arrived)


def _waits_for_source(miss):
    """A Source that is behind holds its own jobs, and conclusions from absence for contracts that can select them."""
    run = miss.run
    can_select = run.series.tenant == "beta" and "source" not in run.terms.spec.get("selector", ())
    return run.series.channel == "topic" or (can_select and miss.reason in ("never started", "upstream"))

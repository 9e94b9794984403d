"""Matches the observations to the company's runs, and computes the deadlines that Finality must meet."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from math import inf
from typing import NamedTuple

from promises.exemptions import exempt
from promises.judge.hosts import are_separate
from promises.model import SimulatedRun
from promises.receivers import MISS_OUTCOMES
from promises.truth import Miss, exempt_slots_with_lone_endings, exempt_undated_upstream_failures, truth_of, undecided

MINUTE = 60
SKEW_S = 5  # The times of the company and of Finality may differ by this much for one event.
_EXECUTOR_RESPONSE_S = 15  # for a request's backoff and the executor's response
_MIN_GAP_S = 5
_SENDERS_WAIT_S = 10  # After a gap, timers wait this long for senders to retry.
_POSTPONED_S = 5  # A timer that has to wait is tried again after this long.
_ROUNDING_S = 0.002


class Violation(NamedTuple):
    promise: int
    symptom: str
    run: SimulatedRun | None
    at: float
    detail: str = ""


class Evidence:
    """The ground truth and the observations, indexed for the checks.

    `misses` are the misses that Finality must report. `possible_misses` adds those that it may report or did report.
    """

    def __init__(self, company, seen):
        self.company = company
        self.seen = seen
        exempt_undated_upstream_failures(company.runs)
        exempt_slots_with_lone_endings(company.runs)
        self.truth = {
            run: self._adjust_for_executor_outage(self._adjust_for_fold_version(run, truth_of(run)))
            for run in company.runs
        }
        self._runs = {}
        keys = [key for run in company.runs for key in {attempt.key for attempt in run.attempts}]
        self._reused_keys = {key for key in keys if key and keys.count(key) > 1}
        self._histories = self._histories_by_run()
        self.first_reported_at = self._first_report_times()
        self.misses_of = {run: truth.misses or self._false_misses(run) for run, truth in self.truth.items()}
        self.possible_misses = sorted(
            (miss for own in self.misses_of.values() for miss in own), key=lambda miss: miss.at
        )
        self.misses = [miss for miss in self.possible_misses if miss.is_certain]
        self.runs_by_series = defaultdict(list)
        for run in company.runs:
            self.runs_by_series[run.series_key].append(run)

    def run_of(self, key, at=inf):
        """Return the run that a key referred to at this time, or None if the company has no such run."""
        cache_key = (key, at if key in self._reused_keys else inf)
        if cache_key not in self._runs:
            self._runs[cache_key] = self.company.run_of(key, self.seen.series.get(key), at)
        return self._runs[cache_key]

    def runs_named_in(self, notification):
        runs = (self.run_of(job["job"], notification.time_of(job)) for job in notification.jobs)
        return [run for run in runs if run is not None]

    def histories(self, run):
        """Return the snapshots of the run's own job and of its missed slot, without the jobs of its reruns."""
        return list(self._histories[run].values())

    def jobs_of(self, run):
        """Return the same histories by job key."""
        return self._histories[run]

    def snapshots_of(self, run):
        return sorted(shown for history in self.histories(run) for shown in history)

    def misses_until(self, run, at):
        """Return the run's misses that had started by this time, or else its first one."""
        own = self.misses_of[run]
        return [miss for miss in own if miss.at <= at + SKEW_S] or list(own[:1])

    def root_of(self, run):
        """Return the run whose miss is the root cause of this run's miss."""
        upstream = run.upstream
        is_visible = upstream is not None and upstream.series.tenant == run.series.tenant
        return self.root_of(upstream) if is_visible and self.truth[upstream].verdict == "missed" else run

    def faults_between(self, since, until):
        return [fault for fault in self.company.faults if fault.begin <= until and since <= fault.end]

    def gaps_between(self, since, until):
        """Return the faults in this period during which no report could arrive."""
        return [fault for fault in self.faults_between(since, until) if fault.stops_intake]

    def deadline_for(self, miss, seconds, receiver=None):
        """Return the deadline that is `seconds` after Finality knew of a miss and the contract's wait ended."""
        return self.deadline_after(miss.known, miss.wait + seconds, miss, receiver)

    def deadline_after(self, start, seconds, miss=None, receiver=None):
        """Return `start` plus `seconds`, excluding time in which the site, the source or the receiver is down."""
        due = start + seconds
        for fault in self.company.faults:
            is_source = fault.kind == "source" and miss is not None and _waits_for_source(miss)
            is_down = exempt("outage", fault.stops_site or fault.target == receiver)
            if (is_down or exempt("source-behind", is_source)) and fault.begin < due and start < fault.end:
                due += fault.end - max(fault.begin, start)
        return due

    def is_not_judged(self, run):
        """Whether an empty slot is listed as not judged, and rightly so because of a gap in its grace period."""
        terms = run.terms
        if run.started_by("scheduler") or not run.has_slot:
            return False
        periods = [row[2:] for row in self.seen.unjudged_periods if row[:2] == terms.contract_key]
        is_listed = any(first - MINUTE < run.due < last + MINUTE for first, last in periods)
        closed = run.due + terms.grace + SKEW_S  # A gap starts at the last heartbeat, just before its fault.
        gaps = self.gaps_between(run.due - (terms.period if terms.is_rolling else 0), closed)
        return exempt("unjudged-slot", is_listed and bool(gaps))

    def dismissals_of(self, miss):
        """Return the dismissals that apply to a miss. A dismissal does not cover an attempt that started later."""
        started_at = miss.attempt.start if miss.attempt and miss.number else -inf
        return [dismissal for dismissal in miss.run.dismissals if dismissal.at >= started_at]

    def is_dismissed(self, miss, at):
        return any(dismissal.at <= at for dismissal in self.dismissals_of(miss))

    def is_failing(self, miss, at):
        """Whether a miss has not yet recovered through a successful rerun, or a later good run of the same member."""
        if miss.repair is not None and miss.repair.end <= at:
            return False
        is_known = miss.known < at and not at - SKEW_S <= miss.failed_again <= at
        # A failed rerun does not move such a miss.
        was_miss = self.first_reported_at.get(miss.run, inf) < miss.failed_again
        missed = max(miss.at, miss.failed_again) if is_known and not was_miss else miss.at
        for other in self.runs_by_series[miss.run.series_key]:
            if other.shares_member(miss.run) and other.can_recover(miss.run):
                if are_separate(self.company, self.runs_by_series[miss.run.series_key], miss.run, other):
                    continue
                bad = [one.attempt for one in self.misses_of[other] if one.is_certain and not _appeared_successful(one)]
                good = [one for one in other.attempts if one.ending in other.terms.good_endings and one not in bad]
                starts = [_recovers_until(other, one, miss, at) for one in good if one.end <= at]
                if any(missed <= start + _ROUNDING_S for start in starts):
                    return False
        return True

    def _adjust_for_fold_version(self, run, truth):
        """Allow for version 4, which can overlook an overrun after RUNNING and dates a failure by its last rerun."""
        if not self.company.predates_fold_switch(run):
            return truth._replace(misses=tuple(replace(miss, failed_again=-inf) for miss in truth.misses))
        if any(self._has_left_running_first(miss) for miss in truth.misses):
            return undecided(truth, "older-fold-version")
        return truth

    def _adjust_for_executor_outage(self, truth):
        """Add the contract's wait while the executor is down, because only it knows that an action starts no rerun."""
        misses = []
        for miss in truth.misses:
            terms = miss.run.terms
            faults = (
                self.faults_between(miss.known, miss.known + _EXECUTOR_RESPONSE_S * terms.budget)
                if terms.action == "ticket"
                else ()
            )
            is_stopped = exempt("action-wait", miss.run.actions and any(one.target == "executor" for one in faults))
            misses.append(replace(miss, wait=miss.wait + terms.action_wait) if is_stopped else miss)
        return truth._replace(misses=tuple(misses))

    def _has_left_running_first(self, miss):
        attempt = miss.attempt
        if attempt is None or attempt.ending != "hung" or not miss.run.terms.run_time < miss.run.terms.deadline == inf:
            return False
        last = attempt.reports[-1]
        gaps = self.gaps_between(miss.known - _SENDERS_WAIT_S, miss.known + SKEW_S)
        waits = [gap.end + _SENDERS_WAIT_S + _POSTPONED_S for gap in gaps if gap.end - gap.begin > _MIN_GAP_S]
        fires = max([miss.known, *waits])
        return last.kind not in ("RUNNING", "start") and last.arrived < self.deadline_after(fires, SKEW_S, miss)

    def _histories_by_run(self):
        found = defaultdict(dict)
        for key, history in self.seen.jobs.items():
            for shown in history:
                run = self.run_of(key, shown.at)
                if run is None or all(key != rerun.key for rerun in run.started_by("action", "operator")):
                    found[run].setdefault(key, []).append(shown)
        return found

    def _first_report_times(self):
        """Return when each run was first shown as a miss, or listed in a notification about misses."""
        times = defaultdict(list)
        for run in self.company.runs:
            times[run] += [shown.at for shown in self.snapshots_of(run) if shown.is_miss]
        for notification in self.seen.notifications:
            for run in self.runs_named_in(notification) if notification.data["cause"] in MISS_OUTCOMES else ():
                times[run].append(notification.at)
        return {run: min(own) for run, own in times.items() if own}

    def _false_misses(self, run):
        """Return an optional miss for a wrongly reported run, so that only promise 5 reports the error."""
        if run not in self.first_reported_at:
            return ()
        return (Miss(run, "", run.due, self.first_reported_at[run], is_certain=False),)


def _recovers_until(run, success, miss, at):
    """Return the latest time of a miss that a successful attempt recovers, given the reports that had arrived by `at`.

    A further attempt recovers another run's miss only if that is from before its own run's slot or first start.
    """
    first = success
    if run is not miss.run:
        own = run.started_by("scheduler")
        if not own:
            return run.due
        first = next((one for one in own if any(report.arrived <= at for report in one.reports)), success)
    return max(first.start, first.reports[0].at)


def _appeared_successful(miss):
    """Whether only the start report reveals the missed deadline, and it arrived after the success had settled."""
    attempt = miss.attempt
    if not miss.reason.startswith("ended beyond") or miss.run.terms.deadline == inf:
        return False
    first = miss.run.attempts[0].reports[0]
    return exempt("late-start-of-late-run", attempt.arrival("end") + miss.run.terms.settle < first.arrived)


def _waits_for_source(miss):
    """Whether a lagging Source delays the miss.

    It delays its own jobs, and misses inferred from absence under contracts that can select those jobs.
    """
    run = miss.run
    can_select = run.series.tenant == "beta" and "source" not in run.terms.spec.get("selector", ())
    return run.series.channel == "topic" or (can_select and miss.reason in ("never started", "upstream"))

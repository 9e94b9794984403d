"""Gives each attempt its result, and chooses the one that the job shows (section 32 of the specification)."""

from __future__ import annotations

from finality.verify.refold.attempts.attempt_limits import (
    due_time,
    hidden_repeat_time,
    limits_of_attempt,
    restart_of,
    restart_within,
)
from finality.verify.refold.attempts.history_field import unmet_texts
from finality.verify.refold.attempts.list_attempts import Numbering
from finality.verify.refold.attempts.reports import is_of_rerun
from finality.verify.refold.attempts.run import Attempt, AttemptedRun, Limit, Request, Ruling
from finality.verify.refold.attempts.times import earliest, first_known, is_before
from finality.verify.refold.job_state import EXPIRED, OWN_LIMITS, Job
from finality.verify.refold.latest_metric_values import Table
from finality.verify.refold.merge_events import CONDITIONS
from finality.verify.refold.requirements.evaluate import Judgement, finish_of, judge_job, outcome_of
from finality.verify.refold.requirements.quantities import short_time
from finality.verify.refold.requirements.schedules import FINISH

_DUE_LIMITS = ("deadline", "finishBy")


def judge_attempts(job: Job, run: AttemptedRun, is_open: bool) -> None:
    """Judge the attempts of a job, and make it show the one that counts."""
    numbering = Numbering(run.reports.in_order(), job.evidence)
    run.ruling = _Visit(job, run, numbering.listed(job.contract.settle), is_open).rule()


class _Visit:
    """One pass over the listed attempts, with the facts that it tracks."""

    def __init__(self, job: Job, run: AttemptedRun, listed: list[Attempt], is_open: bool) -> None:
        self.job = job
        self.run = run
        self.is_open = is_open
        self.ruling = Ruling(listed)
        self.order_before = job.evidence.order
        self.in_force: Attempt | None = None
        self.is_settled = False
        self.has_missed = False
        self.has_failed = False

    def rule(self) -> Ruling:
        job = self.job
        listed = self.ruling.listed
        for place, attempt in enumerate(listed):
            before = listed[place - 1] if place else None
            follower = listed[place + 1] if place + 1 < len(listed) else None
            request = self._request_of(before)
            _show_attempt(job, listed, attempt)
            attempt.restart = restart_of(job, attempt, before, request)
            if OWN_LIMITS not in job.flags:
                attempt.resumed = None
            elif any(one.result == "SATISFIED" for one in listed[:place]):
                attempt.repeat_time = first_known(attempt.since, attempt.end)
            _show_limits(job, attempt)
            attempt.restart = restart_within(job, attempt)
            if OWN_LIMITS in job.flags:
                attempt.repeat_time = hidden_repeat_time(job, attempt)
            _show_limits(job, attempt)
            if request is not None and self._is_beyond_expiry(attempt, follower, request.expiry):
                self._note_overrun(Limit(request.expiry, "phase", request.expiry))
            if attempt.ended:
                self._visit_ended(attempt, follower)
            else:
                self._visit_open(attempt, follower)
            if self.has_failed:
                self.in_force = None
        self.ruling.shown = self._choose() if listed else None
        _show_attempt(job, listed, self.ruling.shown)
        return self.ruling

    def _request_of(self, attempt: Attempt | None) -> Request | None:
        if attempt is None or attempt is self.ruling.listed[-1]:
            return None
        return self.run.requests.get(attempt.number)

    def _note_overrun(self, limit: Limit) -> None:
        self.ruling.overrun = self.ruling.overrun or limit

    def _is_beyond_expiry(self, attempt: Attempt, follower: Attempt | None, expiry: int) -> bool:
        contract = self.job.contract
        if contract.deadline or contract.latency or "finishBy" in contract.expected:
            return False
        if contract.run_time and (attempt.ended or attempt.phase == "RUNNING"):
            return is_before(expiry, attempt.running)
        if attempt.ended:
            return is_before(expiry, attempt.end)
        return follower is None or is_before(expiry, follower.began)

    def _visit_ended(self, attempt: Attempt, follower: Attempt | None) -> None:
        job = self.job
        request = self._request_of(attempt)
        found = judge_job(job)
        for item in job.contract.terms:
            found.delta.pop(item, None)
        attempt.result = outcome_of(job, found.delta, set())
        if attempt.result == "SATISFIED" and job.contract.terms and request is not None:
            attempt.result = request.outcome
        stands = follower is not None and request is None and self._has_settled(attempt, follower)
        is_dropped = attempt.result == "CANCELLED" or (attempt.phase == "SKIPPED" and not job.contract.version)
        is_late = attempt.result == "EXPIRED" or "UNMET" in (found.delta.get("runTime"), found.delta.get("latency"))
        if attempt.phase == "CANCELLED" and attempt.result != "SATISFIED" and self.is_settled:
            missed = self._missed_time(attempt, found)
            if not (is_before(attempt.since, missed) and is_before(missed, attempt.end)):
                attempt.result = "CANCELLED"
                is_dropped = True
                is_late = False
        is_superseded = attempt.result == "UNPROVEN" and follower is not None and not stands and request is None
        self.is_settled = self.is_settled or stands
        if attempt.result == "SATISFIED":
            self.ruling.held = attempt
            self.ruling.overrun = None
            self.in_force = attempt
            self.is_settled = True
            self.has_missed = False
            self.has_failed = False
            return
        if attempt.phase == "CANCELLED" and self.has_missed:
            self.is_settled = True
            self.has_failed = True
        elif (is_dropped and not is_late) or is_superseded:
            return
        else:
            self.ruling.held = attempt
            self.has_missed = True
            self.has_failed = self.has_failed or stands
            if is_late or request is not None or is_of_rerun(attempt.claimed.order):
                self.in_force = None
        if is_late or not is_dropped:
            self._record_miss(attempt, found)

    def _has_settled(self, attempt: Attempt, follower: Attempt) -> bool:
        settle = self.job.contract.settle
        began = first_known(follower.began, follower.end)
        return not settle or (began is not None and attempt.end is not None and began - attempt.end >= settle)

    def _missed_time(self, attempt: Attempt, found: Judgement) -> int | None:
        job = self.job
        seen = job.evidence
        contract = job.contract
        ends = [] if seen.reason == "NEVER_BEGAN" else [due_time(job)]
        if found.delta.get("runTime") == "UNMET" and attempt.start is not None and contract.run_time:
            ends.append(attempt.start + contract.run_time)
        origin = first_known(attempt.repeat_time, seen.earliest)
        if found.delta.get("latency") == "UNMET" and origin is not None and contract.latency:
            ends.append(origin + contract.latency)
        if attempt.number >= 2 and attempt.start is not None:
            ends = [end for end in ends if is_before(attempt.start, end)]
        return earliest(attempt.end, *[end for end in ends if is_before(end, attempt.end)])

    def _record_miss(self, attempt: Attempt, found: Judgement) -> None:
        run_time = self.job.contract.run_time
        if run_time and attempt.start is not None and is_before(attempt.start + run_time, attempt.end):
            self._note_overrun(Limit(attempt.start + run_time + 1, "runTime", attempt.start, attempt.end))
        attempt.missed = self._missed_time(attempt, found)
        actual = dict(found.actual)
        delta = dict(found.delta)
        origin = self.job.begun
        if attempt.result == "EXPIRED" and self.job.contract.deadline and not (origin is None or attempt.end is None):
            actual["deadline"] = short_time(attempt.end - origin)
            delta["deadline"] = "UNMET"
        attempt.unmet = unmet_texts(actual, delta)

    def _visit_open(self, attempt: Attempt, follower: Attempt | None) -> None:
        limits = limits_of_attempt(self.job, attempt, follower, self.is_settled)
        overused = [limit for limit in limits if limit.is_overused]
        for limit in overused:
            if limit.name == "runTime":
                self._note_overrun(limit)
        request = self._request_of(attempt)
        if follower is None or not (overused or request):
            return
        attempt.result = "EXPIRED"
        if overused:
            attempt.missed = overused[0].exceeded_at - 1
            attempt.exceeded = next((limit for limit in overused if limit.name in _DUE_LIMITS), overused[0])
        if not self.has_failed:
            self.ruling.held = attempt
            self.has_missed = True
            self.in_force = None
        is_past_due = attempt.exceeded is not None and attempt.exceeded.name in _DUE_LIMITS
        if request is None and (self.is_settled or is_past_due):
            self.has_failed = True
            self.is_settled = True

    def _settle_limit(self, last: Attempt) -> Limit | None:
        """Return the limit until which a finished job keeps its success although its last attempt has ended."""
        held = self.ruling.held
        settle = self.job.contract.settle
        if self.is_open or self.in_force is None or held is None or last.end is None or not settle:
            return None
        if self.order_before != self.in_force.claimed.order or self.order_before == held.claimed.order:
            return None
        return Limit(last.end + settle, "settle", last.end) if last.end + settle > self.run.waited else None

    def _choose(self) -> Attempt:
        ruling = self.ruling
        last = ruling.listed[-1]
        if last.ended:
            ruling.watched = self._settle_limit(last)
            return (self.in_force if ruling.watched else ruling.held) or last
        earlier = self.in_force or ruling.held or next((one for one in reversed(ruling.listed) if one.ended), None)
        if earlier is None or (self.is_open and not self.is_settled):
            return last
        if self.has_failed:
            return earlier
        is_exempt = last.repeat_time is not None and finish_of(self.job.evidence) == 0
        if not self.is_open and EXPIRED in self.job.flags and not is_exempt:
            return last
        first = next(iter(limits_of_attempt(self.job, last, None, self.is_settled)), None)
        waited = self.run.waited
        if first is None or waited < first.exceeded_at:
            ruling.watched = first
            return earlier
        last.result = "EXPIRED"
        last.missed = first.exceeded_at - 1
        last.exceeded = first._replace(used_until=first_known(first.used_until, waited))
        return last


def _show_limits(job: Job, attempt: Attempt) -> None:
    """Give the job the times from which the shown attempt's limits count."""
    seen = job.evidence
    job.restart = attempt.restart
    seen.repeat_time = attempt.repeat_time
    if "finishBy" in job.contract.expected and is_before(finish_of(seen) or None, attempt.repeat_time):
        seen.metrics[FINISH] = (seen.metrics[FINISH][0], "0", False)


def _show_attempt(job: Job, listed: list[Attempt], attempt: Attempt | None) -> None:
    """Make the job show one of its listed attempts (section 31). `attempt` is None if it lists none."""
    assert job.tables is not None
    seen = job.evidence
    own_metrics, labels = job.tables
    seen.metrics = own_metrics.newest()
    if attempt is None:
        job.show_labels(labels.newest())
        return
    so_far = [one.values for one in listed[: listed.index(attempt) + 1] if one.values is not None]
    labels = Table()
    for report in so_far:
        labels.override(report.labels)
    job.tables = (own_metrics, labels)
    job.show_labels(labels.newest())
    seen.conditions = sorted({name for report in so_far for name in report.conditions})[:CONDITIONS]
    seen.replace_claims(attempt.claimed.order, attempt.claimed.claims, attempt.end)
    seen.start = attempt.start
    seen.overtaken_number = None if attempt is listed[-1] else attempt.number
    _show_limits(job, attempt)
    job.description.shown_message = attempt.message
    if attempt.values is not None:
        seen.metrics |= attempt.values.metrics.newest(has_succeeded=attempt.phase == "SUCCEEDED")

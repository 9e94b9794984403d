"""Steps that start runs, and steps in which a person acts on the latest run."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from promises import reporters
from promises.judge.hosts import are_separate, may_be_separate
from promises.model import Dismissal
from promises.stories import site_steps
from promises.stories.design import WITHIN_S
from promises.stories.jobs import PROPAGATION_S
from promises.stories.run_scenarios import EDGE_S, EVIDENCE_S, USUAL_DURATION_S, RunScenario, build_further_attempt

_NEXT_SLOT_S = 150  # A step waits at most this long for a slot. Otherwise it starts its run by hand.
_LATE_FAILURE_S = 120  # A later run within this time could make a late failure history.
_UPSTREAM_SCENARIOS = {
    "just inside": RunScenario(),  # The dependant starts this far from the limit of its term.
    "just outside": RunScenario(),
    "ends later": RunScenario("hung", afterwards="succeeded"),
    "reports again": RunScenario("hung", afterwards="RUNNING"),
}
_MEMBERS = {"": {}, "host": {"host": "worker-2"}, "staging": {"instance": "staging"}}


def run(player, contract, is_twin=False, member="", upstream="succeeded", has_gap=False, is_push=False, **choices):
    """Choose the scenario of the next scheduled run and wait for its slot, or else start a run now.

    `member` is host or staging. `upstream` is the ending of the run that a dependant needs, or a key of
    `_UPSTREAM_SCENARIOS`. With `has_gap`, intake is down while that run is open. With `is_push`, a push starts the run,
    in a series that has runs marked `scheduled`. The other choices are fields of `RunScenario`.
    """
    job = contract.jobs[-1 if is_twin else 0]
    scenario = RunScenario(**choices)
    has_members = job.series.channel == "canonical" and job.series.is_named and not contract.role
    details = _MEMBERS[member] if has_members else {}
    if is_push:
        details = details | {"trigger": "push"}
    if contract.role == "dependant" and contract.terms is not None:
        return (yield from _run_after_upstream(player, job, scenario, upstream, has_gap))
    if not details and not job.is_inactive and job.next_slot < player.now + _NEXT_SLOT_S:
        job.scenarios.append(scenario)
        yield from player.wait_for(lambda: not job.scenarios, _NEXT_SLOT_S)
        job.scenarios.clear()
        return True
    if scenario.ending == "absent" or not can_start_by_hand(job):
        return False
    if job.is_retired and contract.schedule and contract.schedule.next_slot(player.now - 1) == player.now:
        yield player.now + 1  # A series that resumes exactly at a slot would miss it, as it was just skipped.
    closed = max((one.due + one.terms.grace for one in job.runs if one.has_slot and not one.attempts), default=0)
    if job.series.channel != "canonical" and player.now <= closed:
        yield closed + EDGE_S  # The script would fill the last slot of a schedule that was just removed.
    job.start_now(scenario, **details)
    yield player.now + 2
    return True


def late_failure(player, contract, hours=3):
    """Report a failure from hours ago, which is still the latest run of a series without a schedule or an action."""
    job = contract.jobs[0]
    started_at = player.now - hours * 3_600
    is_plain = job.series.channel == "canonical" and not (contract.schedule or contract.design.action or contract.role)
    if not is_plain or contract.terms is None or any(run.due > started_at for run in job.runs):
        return False
    job.start(RunScenario("failed", delay_s=hours * 3_600), started_at, started_at, trigger="manual")
    yield player.now + _LATE_FAILURE_S
    return True


def wait(player, contract, seconds=20):
    yield player.now + seconds


def retry(player, contract, ending="succeeded", is_slow=False, is_older=False, link=""):
    """Start another attempt of the latest run in its own system, as clearing a run in Airflow does.

    With `is_older`, it is the last run before the latest miss, once that miss has its outcome. With `link`, a
    failure's retry has a new ID, and names the "first" or the "previous" ID of its run.
    """
    missed = _latest(player, contract, _has_missed) if is_older else None
    if is_older and (missed is None or not (yield from _wait_until_final(player, missed))):
        return False
    before = missed.due if missed else inf
    found = _latest(player, contract, lambda run: run.due < before and _is_repeatable(player, contract, run))
    if found is None or found.series.channel != "canonical" or not (yield from _wait_until_final(player, found)):
        return False
    if not found.attempts or found.started_by("action", "operator") or found.rerun_requests:
        return False
    is_linked = any(attempt.continues for attempt in found.attempts)
    if (link or is_linked) and not _can_get_new_id(player, found):
        return False
    scenario = RunScenario(ending, "time" if is_slow and ending != "hung" else "").normalized(player.designs[found])
    attempt = build_further_attempt(player.company, found, player.designs[found], scenario, player.now + 1, "person")
    if is_slow and not scenario.term and ending != "hung":
        attempt.seconds = 40
        attempt.reports[-1].at = attempt.end
    if link or is_linked:
        attempt.continues = found.id if link == "first" else found.attempts[-1].key.rpartition("/")[2]
    found.attempts.append(attempt)
    reporters.start(player, found, attempt)
    yield player.now + 2
    return True


def retry_after_period(player, contract, ending="failed", link="previous"):
    """Read the report on a period with a miss, and then retry that run under a new ID."""
    found = _latest(player, contract, lambda run: _is_repeatable(player, contract, run) and _has_only_failed(run))
    if found is None or not (yield from _wait_until_final(player, found)) or not _can_get_new_id(player, found):
        return False
    yield from player.observer.read_past_report(player.now)
    return (yield from retry(player, contract, ending, link=link))


def rerun(player, contract, ending="succeeded"):
    """Rerun the latest miss with `jobs rerun`."""
    found = _latest(player, contract, lambda run: _has_missed(run) and _is_repeatable(player, contract, run))
    if found is None or not (yield from _wait_until_final(player, found)) or not player.is_shown_as_miss(found):
        return False
    if len(found.rerun_requests) > len(found.started_by("operator")):
        return False
    yield max([player.now, *(at + 62 for at in (*found.actions, *found.rerun_requests))])  # An earlier one is rejected.
    yield from player.wait_for_site()
    done = len(found.started_by("action", "operator"))
    ending = RunScenario(reruns=(ending,)).normalized(player.designs[found]).reruns[0]
    found.rerun_endings = (*[""] * done, ending)
    found.rerun_requests.append(player.now)
    code, _ = player.try_command("jobs", "rerun", player.key_of(found), "--action", "rerun")
    if code:
        found.rerun_requests.pop()
    return not code


def reuse_key(player, contract, ending="failed", is_oldest=False):
    """Much later, start a run with the key of the latest or the oldest miss, which the site has forgotten."""
    ended = sorted((run for job in contract.jobs for run in job.runs if _has_ended_badly(run)), key=lambda run: run.due)
    old = ended[0 if is_oldest else -1] if ended else None
    job = next((job for job in contract.jobs if old in job.runs), None)
    if job is None or job.series.channel != "canonical" or contract.role or not can_start_by_hand(job):
        return False
    if old.attempts[0].started_by != "scheduler" or sum(run.id == old.id for run in job.runs) > 1:
        return False
    if old.due > player.jumped_at and (yield from _wait_until_final(player, old)):
        yield from site_steps.jump(player, contract, player.finality.setup.memory_days + 1)
    yield from player.wait_for_site()
    if not _is_forgotten(player, old):
        return False
    details = {"instance": old.instance} if old.instance != "prod" else {}
    job.start_now(RunScenario(ending), id=old.id, **details)
    yield player.now + 2
    return True


def excuse(player, contract, host=""):
    """Excuse the latest miss. That also ends the misses of its member from before its first start."""
    found = _latest(player, contract, lambda run: host in ("", run.host) and _has_missed(run))
    if found is None or not (yield from _wait_until_final(player, found)) or not player.is_shown_as_miss(found):
        return False
    yield from player.post("excuses", {"job": player.key_of(found), "reason": "The bank was closed."})
    found.dismissals.append(Dismissal(player.now, "excuse"))
    started_at = max([found.due, *(attempt.start for attempt in found.started_by("scheduler")[:1])])
    runs = [run for run in player.company.runs if run.series is found.series]
    for other in runs:
        is_own = other.shares_member(found) and not are_separate(player.company, runs, other, found)
        if other is not found and is_own and other.due <= started_at:
            is_over = all(attempt.ending != "hung" and attempt.end < found.due for attempt in other.attempts)
            is_alike = other.member == found.member and not may_be_separate(runs, other, found)
            is_certain = is_over and found.series.is_named and is_alike and player.is_shown_as_miss(other)
            other.dismissals.append(Dismissal(player.now, "excuse of a later run", is_certain))
    yield player.now + 2 * PROPAGATION_S
    return True


def withdraw_excuse(player, contract):
    """Withdraw the latest excuse. This does not reopen an alert."""
    found = _latest(player, contract, lambda run: any(one.kind == "excuse" for one in run.dismissals))
    if found is None:
        return False
    yield from player.wait_for_site()
    yield from player.post("excuses/withdraw", {"job": player.key_of(found)})
    found.dismissals = [one._replace(kind="withdrawn") if one.kind == "excuse" else one for one in found.dismissals]
    return True


def close_run(player, contract):
    """Close a run that hangs, which makes it UNPROVEN."""
    found = _latest(player, contract, lambda run: [one.ending for one in run.attempts][-1:] == ["hung"])
    if found is None or found.started_by("action", "operator", "person") or found.terms.action:
        return False
    if found.closed_at < inf or not (yield from player.wait_until_shown(found, lambda shown: not shown.outcome, 20)):
        return False
    if max(report.at + report.delay for report in found.attempts[-1].reports) > player.now:
        return False
    found.closed_at = player.now
    yield from player.post("operations/jobs/close", {"key": player.key_of(found), "wait": 0}, contract.tenant)
    return True


def quarantine(player, contract, seconds=30):
    """Hold back the outcome of a run that has just started."""
    found = _latest(player, contract, lambda run: run.attempts and run.attempts[0].start > player.now - 5)
    if found is None or not (yield from player.wait_until_shown(found, lambda shown: not shown.outcome, 5)):
        return False
    request_body = {"key": player.key_of(found), "wait": 0}
    yield from player.post("operations/jobs/quarantine", request_body)
    yield player.now + seconds
    yield from player.wait_for_site()
    yield from player.post("operations/jobs/release", request_body)
    is_overdue = found.attempts[-1].intent.limit < player.now + PROPAGATION_S
    found.released_at = player.now
    found.timer_held_until = player.now + (60 if is_overdue else 0)
    return True


def redact(player, contract, is_undone=False):
    found = _latest(player, contract, lambda run: any(attempt.error for attempt in run.attempts))
    if found is None or not (yield from player.wait_until_shown(found, lambda shown: True, 20)):
        return False
    found.redacted_at = min(found.redacted_at, player.now)
    yield from player.post("operations/jobs/redact", {"key": player.key_of(found), "reason": "It has a password."})
    if is_undone:
        yield player.now + 20
        yield from player.post("operations/jobs/unredact", {"key": player.key_of(found)})
    return True


def can_start_by_hand(job):
    """Whether a manual run fills no slot. A script cannot mark one, and `successEvery` counts every success."""
    design = job.contract.design
    return not design.schedule or (design.channel == "canonical" and design.schedule != "successEvery")


def _run_after_upstream(player, job, scenario, upstream, has_gap):
    if scenario.ending == "absent":
        return False
    yield from player.wait_for(player.is_idle, 200)
    is_edge = upstream.startswith("just") and player.story.link != "after-today"
    first = player.contracts[0].jobs[0].start_now(_UPSTREAM_SCENARIOS.get(upstream) or RunScenario(upstream))
    ended = first.attempts[-1].start + USUAL_DURATION_S
    if has_gap and player.current_fault is None:
        yield player.now + 1
        yield from site_steps.outage(player, job.contract, "pause", "api", USUAL_DURATION_S)
    is_outside = is_edge and upstream == "just outside"
    yield ended + (WITHIN_S + (EDGE_S if is_outside else -EDGE_S) if is_edge else 3)
    is_hidden = player.story.link == "after-shared" and not player.is_shared
    scenario = replace(
        scenario, is_queued=False, is_retried=False, term="" if scenario.term == "retries" else scenario.term
    )
    second = job.start_now(scenario, upstream=None if is_outside or is_hidden else first)
    attempt = second.attempts[-1]
    is_accepted_skip = attempt.ending == "skipped" and "skipped" in second.terms.good_endings
    if is_accepted_skip and not player.company.predates_fold_switch(second):
        second.upstream = None  # It has not run, so it needs nothing else.
    elif is_outside or is_hidden:
        attempt.intent = attempt.intent._replace(breaks="not shared" if is_hidden else "upstream")
    yield player.now + (EVIDENCE_S + 10 if player.story.link == "after-shared" else 2)
    return True


def _latest(player, contract, is_wanted):
    """Return the contract's latest run that satisfies `is_wanted` and that the site has not forgotten."""
    runs = [run for job in contract.jobs for run in job.runs if run.due > player.jumped_at]
    return max(filter(is_wanted, runs), key=lambda run: run.due, default=None)


def _has_missed(run):
    if not run.attempts:
        return True
    last = run.attempts[-1]
    return last.ending not in run.terms.good_endings or bool(last.intent.breaks) or last.end > last.intent.limit


def _is_forgotten(player, run):
    """Whether the run had its outcome before a jump that was longer than the site's memory."""
    memory = player.finality.setup.memory_days * 86_400 + site_steps.FIRST_HOURS_S + 600
    history = player.seen.jobs.get(player.key_of(run), ())
    last = max((shown.at for shown in history), default=inf)
    is_final = bool(history) and history[-1].outcome
    return is_final and any(last <= fault.begin < fault.end - memory for fault in player.company.faults)


def _has_ended_badly(run):
    return bool(run.attempts) and _has_missed(run) and all(attempt.ending != "hung" for attempt in run.attempts)


def _is_repeatable(player, contract, run):
    """Whether a further attempt has a certain result. It has none if the run is linked, inactive or dismissed."""
    is_dismissed = any(dismissal.kind != "excuse" for dismissal in run.dismissals)
    is_inactive = any(job.is_inactive for job in contract.jobs) or run.closed_at < inf or run.trigger == "late"
    is_repeatable = player.designs[run].is_repeatable and contract.design.schedule != "successEvery"
    return is_repeatable and not (contract.role or is_dismissed or is_inactive or run.exemption)


def _has_only_failed(run):
    endings = {attempt.ending for attempt in run.attempts}
    return "failed" in endings and endings <= {"retrying", "failed", "killed"}


def _can_get_new_id(player, run):
    """Whether a job that names this run is a further attempt. The truth has no place for an action after that."""
    is_current = run.series.channel == "canonical" and not player.company.predates_fold_switch(run)
    return is_current and _has_only_failed(run) and bool(run.actions or not run.terms.action)


def _wait_until_final(player, run):
    """Return whether the run has an outcome that takes account of all its attempts."""

    is_endless = bool(run.attempts) and run.attempts[-1].ending == "hung" and not run.terms.action
    if is_endless and run.closed_at == inf and player.designs[run].limit not in ("deadline", "finishBy"):
        return False

    def is_final(shown):
        reports = [report for attempt in run.attempts for report in attempt.reports]
        last = max((report.at + report.delay for report in reports), default=0)
        is_hanging = len(run.attempts) > 1 and run.attempts[-1].ending == "hung"
        return bool(shown.outcome) and not is_hanging and last + run.terms.settle + PROPAGATION_S < player.now

    return (yield from player.wait_until_shown(run, is_final))


STEPS = (
    run,
    late_failure,
    wait,
    retry,
    retry_after_period,
    rerun,
    reuse_key,
    excuse,
    withdraw_excuse,
    close_run,
    quarantine,
    redact,
)

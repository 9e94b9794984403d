"""Steps that start runs, and steps in which a person does something with the latest run."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from promises import reporters
from promises.model import Dismissal
from promises.stories import site_steps
from promises.stories.design import WITHIN_S
from promises.stories.fates import EDGE_S, EVIDENCE_S, USUAL_S, Fate, build_further_attempt
from promises.stories.jobs import DOUBT_S

_NEXT_SLOT_S = 150  # A step waits at most this long for a slot. Otherwise it starts its run by hand.
_UPSTREAM_FATES = {
    "just inside": Fate(),  # The dependant starts this far from the limit of its term.
    "just outside": Fate(),
    "ends later": Fate("hung", afterwards="succeeded"),
    "reports again": Fate("hung", afterwards="RUNNING"),
}
_MEMBERS = {"": {}, "host": {"host": "worker-2"}, "staging": {"instance": "staging"}}


def run(player, contract, is_twin=False, member="", upstream="succeeded", has_gap=False, is_push=False, **choices):
    """Choose the fate of the next scheduled run and wait for its slot, or else start a run now.

    member: host or staging. upstream: how the run ends that a dependant needs, or a key of `_UPSTREAM_FATES`.
    has_gap: intake is down while that run is open. is_push: a push starts the run, in a series that has runs marked
    `scheduled`. The other choices are those of `Fate`.
    """
    job = contract.jobs[-1 if is_twin else 0]
    fate = Fate(**choices)
    has_members = job.series.channel == "canonical" and job.series.is_named and not contract.role
    details = _MEMBERS[member] if has_members else {}
    if is_push:
        details = details | {"trigger": "push"}
    if contract.role == "dependant" and contract.terms is not None:
        return (yield from _run_after_upstream(player, job, fate, upstream, has_gap))
    if not details and not job.is_off and job.next_slot < player.now + _NEXT_SLOT_S:
        job.fates.append(fate)
        yield from player.wait_for(lambda: not job.fates, _NEXT_SLOT_S)
        job.fates.clear()
        return True
    if fate.ending == "absent" or not can_start_by_hand(job):
        return False
    if job.is_retired and contract.schedule and contract.schedule.next_slot(player.now - 1) == player.now:
        yield player.now + 1  # A series that returns exactly at a slot would owe that slot, which was just skipped.
    closed = max((one.due + one.terms.grace for one in job.runs if one.has_slot and not one.attempts), default=0)
    if job.series.channel != "canonical" and player.now <= closed:
        yield closed + EDGE_S  # The script would fill the last slot of a schedule that was just removed.
    job.start_now(fate, **details)
    yield player.now + 2
    return True


def wait(player, contract, seconds=20):
    yield player.now + seconds


def retry(player, contract, ending="succeeded", is_slow=False):
    """A person starts a further attempt of the latest run in its own system, as clearing a run in Airflow does."""
    found = _latest(player, contract, lambda run: _is_repeatable(player, contract, run))
    if found is None or found.series.channel != "canonical" or not (yield from _wait_until_final(player, found)):
        return False
    if not found.attempts or found.started_by("action", "operator") or found.reruns_asked:
        return False
    fate = Fate(ending, "time" if is_slow and ending != "hung" else "").fitted(player.designs[found])
    attempt = build_further_attempt(player.company, found, player.designs[found], fate, player.now + 1, "person")
    if is_slow and not fate.term and ending != "hung":
        attempt.seconds = 40
        attempt.reports[-1].at = attempt.end
    found.attempts.append(attempt)
    reporters.start(player, found, attempt)
    yield player.now + 2
    return True


def rerun(player, contract, ending="succeeded"):
    """An operator reruns the latest miss with `jobs rerun`."""
    found = _latest(player, contract, lambda run: _is_troubled(run) and _is_repeatable(player, contract, run))
    if found is None or not (yield from _wait_until_final(player, found)) or not player.is_shown_as_miss(found):
        return False
    if len(found.reruns_asked) > len(found.started_by("operator")):
        return False
    yield max([player.now, *(at + 62 for at in (*found.actions, *found.reruns_asked))])  # Finality refuses it sooner.
    yield from player.wait_for_site()
    done = len(found.started_by("action", "operator"))
    ending = Fate(reruns=(ending,)).fitted(player.designs[found]).reruns[0]
    found.rerun_endings = (*[""] * done, ending)
    found.reruns_asked.append(player.now)
    code, _ = player.try_command("jobs", "rerun", player.key_of(found), "--action", "rerun")
    if code:
        found.reruns_asked.pop()
    return not code


def reuse_key(player, contract, ending="failed", is_oldest=False):
    """Much later, a new run has the key of the latest or the oldest miss, which the site has forgotten by then."""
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
    job.start_now(Fate(ending), id=old.id, **details)
    yield player.now + 2
    return True


def excuse(player, contract):
    """Excuse the latest miss. That also ends the earlier misses of its member."""
    found = _latest(player, contract, _is_troubled)
    if found is None or not (yield from _wait_until_final(player, found)) or not player.is_shown_as_miss(found):
        return False
    yield from player.post("excuses", {"job": player.key_of(found), "reason": "The bank was closed."})
    found.dismissals.append(Dismissal(player.now, "excuse"))
    began = max([found.due, *(attempt.start for attempt in found.attempts)])
    for other in player.company.runs:
        if other is not found and other.shares_member(found) and other.due <= began:
            is_over = all(attempt.ending != "hung" and attempt.end < found.due for attempt in other.attempts)
            is_certain = (
                is_over and found.series.is_named and other.member == found.member and player.is_shown_as_miss(other)
            )
            other.dismissals.append(Dismissal(player.now, "excuse of a later run", is_certain))
    yield player.now + 2 * DOUBT_S
    return True


def withdraw_excuse(player, contract):
    """This does not reopen an alert."""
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
    asked = {"key": player.key_of(found), "wait": 0}
    yield from player.post("operations/jobs/quarantine", asked)
    yield player.now + seconds
    yield from player.wait_for_site()
    yield from player.post("operations/jobs/release", asked)
    is_overdue = found.attempts[-1].intent.limit < player.now + DOUBT_S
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
    """A script cannot say that it was started by hand, and under `successEvery` every success counts."""
    design = job.contract.design
    return not design.schedule or (design.channel == "canonical" and design.schedule != "successEvery")


def _run_after_upstream(player, job, fate, upstream, has_gap):
    if fate.ending == "absent":
        return False
    yield from player.wait_for(player.is_idle, 200)
    is_edge = upstream.startswith("just") and player.story.link != "after-today"
    first = player.contracts[0].jobs[0].start_now(_UPSTREAM_FATES.get(upstream) or Fate(upstream))
    ended = first.attempts[-1].start + USUAL_S
    if has_gap and player.current_fault is None:
        yield player.now + 1
        yield from site_steps.outage(player, job.contract, "pause", "api", USUAL_S)
    is_outside = is_edge and upstream == "just outside"
    yield ended + (WITHIN_S + (EDGE_S if is_outside else -EDGE_S) if is_edge else 3)
    is_hidden = player.story.link == "after-shared" and not player.is_shared
    fate = replace(fate, is_queued=False, is_retried=False, term="" if fate.term == "retries" else fate.term)
    second = job.start_now(fate, upstream=None if is_outside or is_hidden else first)
    attempt = second.attempts[-1]
    if is_outside or is_hidden:
        attempt.intent = attempt.intent._replace(breaks="not shared" if is_hidden else "upstream")
    yield player.now + (EVIDENCE_S + 10 if player.story.link == "after-shared" else 2)
    return True


def _latest(player, contract, is_wanted):
    """The contract's latest run that is wanted, and that the site has not forgotten."""
    runs = [run for job in contract.jobs for run in job.runs if run.due > player.jumped_at]
    return max(filter(is_wanted, runs), key=lambda run: run.due, default=None)


def _is_troubled(run):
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
    return bool(run.attempts) and _is_troubled(run) and all(attempt.ending != "hung" for attempt in run.attempts)


def _is_repeatable(player, contract, run):
    """A further attempt of a run that others depend on, or that was switched off, has no certain result."""
    is_dismissed = any(dismissal.kind != "excuse" for dismissal in run.dismissals)
    is_off = any(job.is_off for job in contract.jobs) or run.closed_at < inf or run.trigger == "late"
    is_repeatable = player.designs[run].is_repeatable and contract.design.schedule != "successEvery"
    return is_repeatable and not (contract.role or is_dismissed or is_off or run.doubt)


def _wait_until_final(player, run):
    """Return whether the run has an outcome that takes account of all its attempts."""

    is_endless = bool(run.attempts) and run.attempts[-1].ending == "hung" and not run.terms.action
    if is_endless and run.closed_at == inf and player.designs[run].limit not in ("deadline", "finishBy"):
        return False

    def is_final(shown):
        reports = [report for attempt in run.attempts for report in attempt.reports]
        last = max((report.at + report.delay for report in reports), default=0)
        is_hanging = len(run.attempts) > 1 and run.attempts[-1].ending == "hung"
        return bool(shown.outcome) and not is_hanging and last + run.terms.settle + DOUBT_S < player.now

    return (yield from player.wait_until_shown(run, is_final))


STEPS = (run, wait, retry, rerun, reuse_key, excuse, withdraw_excuse, close_run, quarantine, redact)

"""Steps in which an operator manages a series, or the actions for it."""

from __future__ import annotations

from datetime import datetime
from math import inf
from zoneinfo import ZoneInfo

from promises.model import Dismissal
from promises.stories.contract_steps import wait_between_runs
from promises.stories.jobs import PROPAGATION_S
from promises.stories.run_scenarios import RunScenario


def set_owner(player, contract, owner=""):
    job = contract.jobs[0]
    yield from player.wait_for_site()
    if not (yield from _change(player, job, "settings", owner=owner)):
        return False
    job.owner = owner
    job.record_owner()
    return True


def pause(player, contract, minutes=3):
    job = contract.jobs[0]
    yield from wait_between_runs(player, contract)
    if job.is_retired or not (yield from _change(player, job, "pause", duration=f"{minutes}m")):
        return False
    _end_pause(player, job)
    job.paused_until = player.now + 60 * minutes
    job.series.pauses.append([player.now, job.paused_until])
    _withdraw_slots(player, job, "pause")
    return True


def repeating_pause(player, contract, zone="UTC", minutes=2, is_weekly=False):
    """Set a repeating pause whose window opens with the next minute, and remove it after one more slot."""
    job = contract.jobs[0]
    design = contract.design
    if contract.schedule is None or contract.schedule.is_rolling or design.schedule == "daily" or design.has_long_grace:
        return False
    yield from wait_between_runs(player, contract)
    since = (player.now + 2 * PROPAGATION_S) // 60 * 60 + 60
    every = f"{datetime.fromtimestamp(since, ZoneInfo(zone)):{'%a %H:%M' if is_weekly else '%H:%M'}}"
    if job.is_inactive or job.next_slot < since:
        return False
    if not (yield from _change(player, job, "pause", duration=f"{minutes}m", every=every, zone=zone)):
        return False
    job.paused_until = since + 60 * minutes
    job.series.pauses.append([since, job.paused_until])
    job.scenarios.append(RunScenario("absent"))  # A slot after the window is expected again.
    yield from player.wait_for(lambda: not job.scenarios, 60 * (minutes + 6))
    job.scenarios.clear()
    return (yield from _change(player, job, "resume", repeating=True))


def retire(player, contract):
    job = contract.jobs[0]
    yield from player.wait_for(player.is_idle, 200)
    yield from wait_between_runs(player, contract)
    if (
        job.is_inactive
        or not player.is_idle()
        or not (yield from _change(player, job, "retire", reason="It was replaced."))
    ):
        return False
    job.is_retired = True
    _withdraw_slots(player, job, "retirement")
    for run in job.runs:
        if run.attempts:
            run.dismissals.append(Dismissal(player.now, "retirement", is_certain=player.is_shown_as_miss(run)))
    yield player.now + 2 * PROPAGATION_S
    return True


def resume(player, contract):
    job = contract.jobs[0]
    yield from player.wait_for_site()
    if not job.is_inactive or job.paused_until - PROPAGATION_S < player.now < job.paused_until:
        return False
    yield player.now + PROPAGATION_S
    if not (yield from _change(player, job, "resume")):
        return False
    _end_pause(player, job)
    job.is_retired = False
    job.reschedule()
    return True


def share(player, contract):
    """Share the upstream series. This amends the recent runs that were UNPROVEN without it."""
    if player.story.link != "after-shared" or len(player.contracts) < 2 or player.is_shared:
        return False
    yield from player.wait_for_site()
    upstream, dependant = player.contracts[:2]
    player.is_shared = yield from _change(player, upstream.jobs[0], "share", tenants=[dependant.tenant])
    for run in dependant.jobs[0].runs:
        if run.attempts[-1].intent.breaks == "not shared":
            run.exemption = "sharing-changes"
    return player.is_shared


def unshare(player, contract):
    if not player.is_shared:
        return False
    yield from player.wait_for_site()
    upstream, dependant = player.contracts[:2]
    yield from _change(player, upstream.jobs[0], "unshare", tenants=[dependant.tenant])
    player.is_shared = False
    player.observer.poll()
    for run in dependant.jobs[0].runs:
        if (shown := player.latest_snapshot(run)) is None or not shown.outcome:
            run.exemption = "sharing-changes"
    yield player.now + PROPAGATION_S
    return True


def decide(player, contract, is_rejected=False, through="dashboard"):
    """Approve or reject the request that waits for approval, or the next one within 45 seconds."""
    if contract.design.action != "approved":
        return False
    until = player.now + 45
    while not (waiting := (yield from player.get("approvals", contract.tenant))):
        if player.now > until:
            return False
        yield player.now + 5
    request = waiting[0]
    run = player.company.run_of(request["job"], player.seen.series.get(request["job"]))
    if run is not None and not is_rejected:
        run.approvals.append(player.now)
    if through == "dashboard":
        decision = {"decision": "rejected" if is_rejected else "approved"}
        return player.try_request("PUT", f"approvals/{request['id']}", decision)
    decision = {"request": request["id"], "approve": not is_rejected}
    return player.try_request("POST", "operations/actions/decide", decision)


def pause_actions(player, contract, seconds=60):
    if any(until > player.now for _, until in player.company.action_pauses):
        return False
    yield from player.wait_for_site()
    yield from player.post("operations/actions/pause", {"reason": "The cluster is being moved."})
    player.company.action_pauses.append((player.now, inf))
    player.finality.spawn(_resume_actions(player, player.now + seconds))
    return True


def _resume_actions(player, at):
    yield at
    yield from player.post("operations/actions/resume", {})
    since, _ = player.company.action_pauses.pop()
    player.company.action_pauses.append((since, player.now))


def _change(player, job, verb, **fields):
    """Change a series. Return False if Finality does not know it, because it has neither a run nor a contract."""
    if not job.series.is_named:
        return False
    is_selected_by_name = job.contract.design.selector == "job"
    if verb == "pause" and is_selected_by_name and not any(run.attempts for run in job.runs):
        return False  # No report has yet shown that the job of this name belongs to this series.
    yield from player.wait_for_site()
    return player.try_request(
        "POST", f"series/{verb}", {"tenant": job.series.tenant, "name": job.series.name, **fields}
    )


def _end_pause(player, job):
    job.paused_until = min(job.paused_until, player.now)
    for period in job.series.pauses:
        period[1] = min(period[1], player.now)


def _withdraw_slots(player, job, kind):
    """Drop a slot that is still within its grace period, and dismiss the earlier missed slots."""
    player.observer.poll()
    for run in [run for run in job.runs if not run.started_by("scheduler")]:
        left = run.due + run.terms.grace - player.now
        if left > PROPAGATION_S and job.runs[-1] is run:
            job.runs.remove(run)
            player.company.runs.remove(run)
            continue
        is_certain = player.is_shown_as_miss(run) and not run.attempts
        run.dismissals.append(Dismissal(player.now, kind, is_certain))


STEPS = (set_owner, pause, repeating_pause, retire, resume, share, unshare, decide, pause_actions)

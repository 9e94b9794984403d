"""Steps that restart or break a part of Finality, switch its fold version, or let days pass."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from promises.model import Fault
from promises.stories.contract_steps import apply_version
from promises.stories.jobs import PROPAGATION_S
from promises.stories.run_scenarios import RunScenario

_DAY = 86_400
FIRST_HOURS_S = 2 * 3_600
_MAX_JUMPS = 2
_JUMP_LEAD_S = 90  # A jump ends this long before the time of day at which a daily job runs.
_WARM_UP_S = 20
_MAX_JUMP_S = 31 * _DAY - 60  # After a longer jump, the reconciler rejects the clock's time.


def outage(player, contract, kind="stop", target="validator", seconds=5):
    """Start a fault while the story continues. A receiver outage affects the receiver of the contract's tenant."""
    yield from player.wait_for(lambda: player.current_fault is None, inf)
    if kind in ("receiver-503", "lost-response"):
        target = contract.tenant
    fault = Fault(kind, "" if kind in ("kafka", "redis") else target, player.now, player.now + seconds)
    player.company.faults.append(fault)
    player.current_fault = fault
    player.finality.begin_fault(fault)
    player.finality.spawn(_end_fault_later(player, fault))
    yield player.now + 1


def jump(player, contract, days=1):
    """Shut down the whole company for some days. Meanwhile, its contracts keep only their daily schedules."""
    if sum(fault.kind == "jump" for fault in player.company.faults) >= _MAX_JUMPS:
        return False
    for job in player.jobs:
        job.scenarios.clear()
    frequent = {one: one.design for one in player.contracts if one.schedule and one.schedule.period < _DAY}
    for one, design in frequent.items():
        yield from apply_version(player, one, one.normalize(replace(design, schedule="")), None)
    is_ready = yield from player.wait_for(lambda: _is_ready_to_jump(player), 400)
    if is_ready:
        yield from _shut_down_for(player, days)
    for one, design in frequent.items():
        yield from apply_version(player, one, design, None)
    return is_ready


def switch_fold(player, contract):
    """Switch to the newest version while runs and alerts stay open. A story with this step starts on version 4."""
    yield from player.wait_for_site()
    yield from player.command("site", "fold", str(player.finality.newest_fold), "--blind", "--wait", "0")
    player.company.fold_switched_at = player.now + PROPAGATION_S


def _is_ready_to_jump(player):
    """Whether no run is open or about to start, and nothing is broken or paused."""
    is_idle = all(job.next_slot > player.now + 60 for job in player.jobs) and player.is_idle()
    awaiting = (run for run in player.company.runs if len(run.rerun_requests) > len(run.started_by("operator")))
    if any(player.now < run.rerun_requests[-1] + 60 for run in awaiting):
        return False
    are_actions_paused = any(until == inf for _, until in player.company.action_pauses)
    return is_idle and not are_actions_paused and player.current_fault is None and player.is_site_up()


def _shut_down_for(player, days):
    daily = [job for job in player.jobs if job.next_slot < inf]
    jump_end = player.now + days * _DAY - 600
    if daily:
        jump_end = daily[0].contract.schedule.next_slot(jump_end - _DAY / 2) - _JUMP_LEAD_S
    while jump_end - player.now >= _MAX_JUMP_S:
        jump_end -= _DAY
    player.observer.poll()
    fault = Fault("jump", "", player.now, jump_end + _WARM_UP_S)
    player.company.faults.append(fault)
    for job in daily:
        while job.next_slot <= jump_end:
            if not job.is_retired and job.next_slot > job.paused_until:
                job.start(RunScenario("absent"), job.next_slot, job.next_slot)
            job.next_slot = job.contract.schedule.next_slot(job.next_slot)
    player.finality.jump(FIRST_HOURS_S)
    yield player.now + 15  # The site counts the age of a finished job from the next such moment.
    player.finality.jump(jump_end - player.now)
    player.jumped_at = player.now
    yield fault.end


def _end_fault_later(player, fault):
    yield fault.end
    player.finality.end_fault(fault)
    player.current_fault = None


STEPS = (outage, jump, switch_fold)

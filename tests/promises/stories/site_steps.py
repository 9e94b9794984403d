"""Steps that restart or break a part of Finality, switch its fold version, or let days pass."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from promises.model import Fault
from promises.stories.contract_steps import store
from promises.stories.fates import Fate
from promises.stories.jobs import DOUBT_S

_DAY = 86_400
FIRST_HOURS_S = 2 * 3_600
_MOST_JUMPS = 2
_LANDING_S = 90  # A jump ends this long before the time of day at which a daily job runs.
_WARM_UP_S = 20
_LONGEST_S = 31 * _DAY - 60  # After a longer jump, the reconciler distrusts the clock.


def outage(player, contract, kind="stop", target="validator", seconds=5):
    """The story continues meanwhile. A receiver's outage is that of the contract's tenant."""
    yield from player.wait_for(lambda: player.current_fault is None, inf)
    if kind in ("receiver-503", "lost-response"):
        target = contract.tenant
    fault = Fault(kind, "" if kind in ("kafka", "redis") else target, player.now, player.now + seconds)
    player.company.faults.append(fault)
    player.current_fault = fault
    player.finality.begin_fault(fault)
    player.finality.spawn(_repair(player, fault))
    yield player.now + 1


def jump(player, contract, days=1):
    """The whole company closes for some days. Meanwhile its contracts keep only their daily schedules."""
    if sum(fault.kind == "jump" for fault in player.company.faults) >= _MOST_JUMPS:
        return False
    for job in player.jobs:
        job.fates.clear()
    frequent = {one: one.design for one in player.contracts if one.schedule and one.schedule.period < _DAY}
    for one, design in frequent.items():
        yield from store(player, one, one.fit(replace(design, schedule="")), None)
    is_ready = yield from player.wait_for(lambda: _is_ready(player), 400)
    if is_ready:
        yield from _switch_off(player, days)
    for one, design in frequent.items():
        yield from store(player, one, design, None)
    return is_ready


def switch_fold(player, contract):
    """A story with this step starts on fold version 4. Whatever is open stays so during the switch."""
    yield from player.wait_for_site()
    yield from player.command("site", "fold", "5", "--wait", "0")
    player.company.switched_at = player.now + DOUBT_S


def _is_ready(player):
    """No run is open or about to start, and nothing is broken or paused."""
    is_calm = all(job.next_slot > player.now + 60 for job in player.jobs) and player.is_idle()
    awaiting = (run for run in player.company.runs if len(run.reruns_asked) > len(run.started_by("operator")))
    if any(player.now < run.reruns_asked[-1] + 60 for run in awaiting):
        return False
    are_actions_paused = any(until == inf for _, until in player.company.action_pauses)
    return is_calm and not are_actions_paused and player.current_fault is None and player.is_site_up()


def _switch_off(player, days):
    daily = [job for job in player.jobs if job.next_slot < inf]
    landing = player.now + days * _DAY - 600
    if daily:
        landing = daily[0].contract.schedule.next_slot(landing - _DAY / 2) - _LANDING_S
    while landing - player.now >= _LONGEST_S:
        landing -= _DAY
    player.observer.look()
    fault = Fault("jump", "", player.now, landing + _WARM_UP_S)
    player.company.faults.append(fault)
    for job in daily:
        while job.next_slot <= landing:
            if not job.is_retired and job.next_slot > job.paused_until:
                job.start(Fate("absent"), job.next_slot, job.next_slot)
            job.next_slot = job.contract.schedule.next_slot(job.next_slot)
    player.finality.jump(FIRST_HOURS_S)
    yield player.now + 15  # The site counts the age of a finished job from the next such moment.
    player.finality.jump(landing - player.now)
    player.jumped_at = player.now
    yield fault.end


def _repair(player, fault):
    yield fault.end
    player.finality.end_fault(fault)
    player.current_fault = None


STEPS = (outage, jump, switch_fold)

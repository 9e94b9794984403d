"""Injects each kind of fault into a simulated site, and removes all faults at the end."""

from __future__ import annotations

from finality.lab.simulation.failures.plan import AT_STEP, Fault
from finality.lab.simulation.failures.retention_and_compaction import compact, overtake, recreate, retire
from finality.lab.simulation.scheduler import SECOND
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.lab.simulation.takeover import meet_again, take_over
from finality.lab.simulation.workload import RAW

_YEAR = 365 * 86_400 * SECOND


def strike(site: SimulatedSite, fault: Fault) -> None:
    """Inject a fault now, and schedule its end after its span."""
    site.world.note(f"fault.{fault.kind}", fault.target)
    span = int(fault.span * SECOND)
    if fault.kind in AT_STEP:
        _lay_trap(site, fault, span)
    elif fault.kind == "takeover":
        _start_takeover(site, fault, span)
    elif fault.target:
        _strike_one(site, fault, span)
    else:
        _strike_all(site, fault, span)


def heal(site: SimulatedSite) -> None:
    """Remove all faults: start every process, restore every link, and correct every clock.

    The vote store is also emptied, to prove that no process relies on what it stored there earlier.
    """
    for place in site.places:
        place.store.forget()
        place.store.behave()
    site.cluster.behave()
    site.world.traps.clear()
    for process in site.processes.values():
        process.kafka.slow = process.far.slow = 1.0
        process.kafka.cut_until = process.far.cut_until = process.redis.cut_until = 0
        process.skew = 0
        process.trap = None
        process.lies = 0
        if process.task is not None:
            process.task.frozen_until = 0
    for name, process in list(site.processes.items()):
        if name not in site.names or process.has_lied:
            site.kill(name)
        process.has_lied = False
    for name in site.names:
        site.start(name)
    meet_again(site)


def _start_takeover(site: SimulatedSite, fault: Fault, span: int) -> None:
    kind, _, step = fault.step.partition(" at ")
    if not step:
        take_over(site, kind)
        return

    is_due = True

    def start(is_at_step: bool) -> None:
        nonlocal is_due
        if is_due:
            is_due = False
            if is_at_step:
                site.world.note(f"takeover-at.{step}")
            take_over(site, kind)

    site.world.traps[step] = lambda: start(True)
    site.world.after(span, lambda: start(False))


def _lay_trap(site: SimulatedSite, fault: Fault, span: int) -> None:
    process = site.processes[fault.target]

    def fall() -> None:
        site.world.note(f"{fault.kind}.{fault.step}", fault.target)
        if fault.kind == "crash-at":
            _crash(site, fault.target, span)
        else:
            process.wakes_at = site.world.now + span
            site.world.pause(span)

    process.trap = (fault.step, fall)


def _crash(site: SimulatedSite, name: str, span: int) -> None:
    site.world.after(span, lambda: site.start(name))
    site.kill(name)


def _strike_one(site: SimulatedSite, fault: Fault, span: int) -> None:
    process = site.processes[fault.target]
    world = site.world
    if fault.kind == "crash":
        _crash(site, fault.target, span)
    elif fault.kind == "state-file":
        _crash(site, fault.target, span)
        site.folder.damage(fault.target, fault.step, world.dice(f"state-file/{fault}"))
    elif fault.kind == "pause" and process.task is not None:
        process.task.frozen_until = world.now + span
    elif fault.kind == "split-kafka":
        process.kafka.cut_until = world.now + span
    elif fault.kind == "split-far":
        process.far.cut_until = world.now + span
    elif fault.kind == "split-redis":
        process.redis.cut_until = world.now + span
    elif fault.kind == "delay":
        link = world.dice(f"link/{fault}").choice((process.kafka, process.far))
        link.slow = world.dice(f"delay/{fault}").choice((5.0, 30.0, 100.0))
        world.after(span, lambda: setattr(link, "slow", 1.0))
    elif fault.kind == "skew":
        process.skew = world.dice(f"skew/{fault}").choice((-7200, -5, 5, 7200)) * SECOND
        world.after(span, lambda: setattr(process, "skew", 0))
    elif fault.kind == "clock-jump":
        process.skew = world.dice(f"skew/{fault}").choice((-1, 1)) * _YEAR
        world.after(span, lambda: setattr(process, "skew", 0))
    elif fault.kind == "liar":
        process.lies = 1
    elif fault.kind == "hole":
        site.cluster.holes = 0.7
        world.after(span, site.cluster.behave)
        _crash(site, fault.target, 0)
    elif fault.kind == "twin":
        name = f"{fault.target}twin"
        site.start(name)
        world.after(span, lambda: site.kill(name))


def _strike_all(site: SimulatedSite, fault: Fault, span: int) -> None:
    """Inject a fault that has no single target. It is undone at the end of its span, or by `heal`."""
    world = site.world
    cluster = site.cluster
    memories = [place.store for place in site.places]
    if fault.kind == "disk-slow":
        _slow_down(site, 50.0)
        world.after(span, lambda: _slow_down(site, 1.0))
    elif fault.kind == "duplicate":
        cluster.twice = 0.3
        world.after(span, cluster.behave)
    elif fault.kind == "retention":
        retire(site, world.now + span)
    elif fault.kind == "recreate":
        recreate(site, world.dice(f"topic/{fault}").choice(tuple(RAW)), world.now + span)
    elif fault.kind == "overtake":
        overtake(site)
    elif fault.kind == "compaction":
        compact(site)
    elif fault.kind == "truncate":
        for partition in cluster.topics["log"]:
            if len(partition.records) > 2:
                cluster.truncate("log", partition.number, len(partition.records) - 2)
    elif fault.kind == "redis-lost":
        for place in site.places:
            place.store.lost = place.store.late = 0.5
            world.after(span, place.store.behave)
    elif fault.kind == "redis-forgets":
        for held in memories:
            held.forget()
    elif fault.kind == "redis-rewinds":
        for held in memories:
            held.save()
            world.after(span, held.rewind)


def _slow_down(site: SimulatedSite, factor: float) -> None:
    for process in site.processes.values():
        process.kafka.slow = factor

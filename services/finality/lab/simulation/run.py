"""Runs one seed from start to result, and shrinks a failing seed to the fewest faults that still fail."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import msgspec

from finality.core.contracts.read_yaml import load_contract
from finality.core.log.genesis import FOLD_VERSION, FOLD_VERSIONS
from finality.core.records import COMMAND, KIND
from finality.lab.simulation.check_invariants import Said, have_met, judge, judge_cut
from finality.lab.simulation.failures.inject import heal, strike
from finality.lab.simulation.failures.plan import KINDS, ON_DEMAND, Fault, draw_faults, draw_series, draw_takeover
from finality.lab.simulation.live_invariants import CopyWatch, TickWatch
from finality.lab.simulation.long_stop import check_forgotten, stop_and_start
from finality.lab.simulation.operator import command, control_of
from finality.lab.simulation.reruns import CHAIN_CONTRACT, Chains
from finality.lab.simulation.scheduler import SECOND, World, on_one_core
from finality.lab.simulation.signers import can_sign
from finality.lab.simulation.simulated_site import REVERSE_COPIER, SimulatedSite
from finality.lab.simulation.takeover import TAKEOVERS, has_all_commands
from finality.lab.simulation.workload import CONTRACTS, LATE_CONTRACT, Work
from finality.verify import CheckFailure

_OPENING = 30 * SECOND
_LOAD = 12
_TIMEOUT_NS = 40 * SECOND
_AGAIN = 2 * SECOND  # The pause between two full checks. A copy that lags briefly may need a second check.


class Outcome(NamedTuple):
    """The result of one seed.

    `steps` counts the named steps that were reached, `seconds` is simulated time, and `events` is the number of
    scheduler events. `trace` is a hash of the whole trace, and `lines` are its last lines.
    """

    seed: int
    faults: list[Fault]
    findings: list[CheckFailure]
    steps: Counter[str]
    seconds: float
    events: int
    trace: str
    lines: list[str]


@on_one_core()
def run_seed(
    seed: int,
    kinds: Sequence[str] = KINDS,
    faults: Sequence[Fault] | None = None,
    keep: Sequence[int] | None = None,
    jobs: int = 40,
) -> Outcome:
    """Run one seed.

    `faults` replaces the faults that the seed would draw. `keep` holds the indexes of the faults to inject, or is None
    for all.
    """
    world = World(str(seed))
    kind = world.dice("sites").random()
    signs = 0.45 < kind < 0.55 and can_sign()
    fold = world.dice("fold").choice(FOLD_VERSIONS)
    site = SimulatedSite(world, has_second=kind < 0.5, forgets=kind > 0.9, signs=signs, fold=fold)
    struck = draw_faults(world.dice("faults"), kinds, site.names, _LOAD) if faults is None else list(faults)
    if faults is None and site.second is not None:
        series = [] if set(kinds) & set(ON_DEMAND) else draw_series(world.dice("series"), TAKEOVERS, _LOAD)
        struck = sorted([*struck, *(series or draw_takeover(world.dice("takeover"), TAKEOVERS, _LOAD))])
    if keep is not None:
        struck = [fault for number, fault in enumerate(struck) if number in keep]
    if sum(fault.kind == "takeover" for fault in struck) > 1:
        site.names = (*site.names, REVERSE_COPIER)
    try:
        watches = (TickWatch(site), CopyWatch(site))
        work = Work(world.dice("work"), jobs)
        for fault in [fault for fault in struck if fault.kind == "absurd-times"]:
            work.add_absurd(world.dice(f"absurd/{fault}"), fault.at / _LOAD)
        has_chains = seed % 5 == 3 and fold >= 3 and not any(fault.kind in ON_DEMAND for fault in struck)
        findings = _play(world, site, work, struck, has_chains)
        if not findings and site.second is None and any(fault.kind == "long-stop" for fault in struck):
            finished = stop_and_start(site, work)
            findings = _settle(world, site, work) or check_forgotten(site, finished)
        findings += [finding for watch in watches for finding in watch.findings[:3]]
        lines = list(world.lines)
        return Outcome(
            seed, struck, findings, world.steps, (world.now - world.skipped) / SECOND, world.events, world.trace, lines
        )
    finally:
        world.close()
        site.folder.remove()


def shrink(outcome: Outcome, fails: Callable[[Sequence[Fault]], bool]) -> list[Fault]:
    """Remove every fault without which the seed still fails, and return the rest."""
    kept = list(outcome.faults)
    for fault in outcome.faults:
        fewer = [row for row in kept if row is not fault]
        if fails(fewer):
            kept = fewer
    return kept


def _play(
    world: World, site: SimulatedSite, work: Work, faults: Sequence[Fault], has_chains: bool = False
) -> list[CheckFailure]:
    for text in (*CONTRACTS, CHAIN_CONTRACT) if has_chains else CONTRACTS:
        _command(site, text)
    for name in site.names:
        site.start(name)
    if not _until(world, lambda: _has_commands(site), _OPENING):
        return [CheckFailure("STUCK", "the first command was not certified", "; ".join(site.stops))]
    if has_chains:
        work.checks.append(Chains(site, work, _LOAD * SECOND).findings)
    bursts = 20 if world.dice("bursts").random() < 0.5 else 10_000  # Events that arrive in a burst are packed.
    for send in work.sends:
        at = int(send.at * bursts) * _LOAD * SECOND // bursts
        world.after(at, lambda send=send: _send(site, *send[1:]))  # type: ignore[misc]
    late = int(world.dice("command").random() * _LOAD * SECOND)
    world.after(late, lambda: _command(site, LATE_CONTRACT))
    _plan_switches(world, site)
    for fault in faults:
        world.after(int(fault.at * SECOND), lambda fault=fault: strike(site, fault))  # type: ignore[misc]
    world.sleep(_LOAD * SECOND)
    heal(site)
    if any(place.cuts for place in site.cluster.topics["log"]):
        world.sleep(5 * SECOND)
        return judge_cut(site)
    return _settle(world, site, work)


def _settle(world: World, site: SimulatedSite, work: Work) -> list[CheckFailure]:
    """Wait until everything has been processed, and check the invariants."""
    said = Said(site)
    findings: list[CheckFailure] = []
    judged_at = -_AGAIN
    has_met = False

    def is_whole() -> bool:
        nonlocal judged_at, has_met
        if site.stops or world.now - judged_at < _AGAIN or not (_has_commands(site) and have_met(site)):
            return bool(site.stops)
        has_met = True
        if not said.is_all(work):
            return False
        findings[:] = judge(site, work)
        judged_at = world.now
        return not findings

    if _until(world, is_whole, _TIMEOUT_NS) or findings:
        return findings or [CheckFailure("STOPPED", reason) for reason in site.stops]
    findings = judge(site, work)
    if findings and has_met:
        return findings
    return [CheckFailure("STUCK", f"after {_TIMEOUT_NS // SECOND} s without faults"), *findings[:5]]


def _plan_switches(world: World, site: SimulatedSite) -> None:
    """Switch up to the newest fold version under load. A version in between is skipped half of the time."""
    dice = world.dice("switch")
    steps = [step for step in FOLD_VERSIONS if step > site.fold and (step == FOLD_VERSION or dice.random() < 0.5)]
    times = sorted(int(dice.random() * _LOAD * SECOND * 0.75) for _ in steps)
    for at, step in zip(times, steps, strict=True):
        world.after(at, lambda step=step: _order(site, op="fold", fold=step))  # type: ignore[misc]


def _until(world: World, condition: Callable[[], bool], patience: int) -> bool:
    due = world.now + patience
    while world.now < due:
        world.sleep(SECOND // 2)
        if condition():
            return True
    return False


def _send(site: SimulatedSite, topic: str, partition: int, value: bytes) -> None:
    site.cluster.append(topic, partition, None, value, ())


def _command(site: SimulatedSite, text: str) -> None:
    """Apply a contract."""
    contract, faults = load_contract(text, "simulation")
    assert contract is not None, faults
    _order(site, op="contract", document=msgspec.Raw(contract.document))


def _order(site: SimulatedSite, **fields: Any) -> None:
    """Send a command to the active site. During a failover, retry a little later."""
    leading = site.leading
    log = control_of(leading.cluster)
    if log.active != leading.home or log.last[0] <= len(site.takeovers):
        site.world.after(SECOND // 2, lambda: _order(site, **fields))
        return
    command(leading.cluster, **fields)


def _has_commands(site: SimulatedSite) -> bool:
    """Return whether every partition has all commands, so that none is lost and no job precedes its contract."""
    if site.takeover:
        return has_all_commands(site)
    wanted = len(site.cluster.topics["control"][0].records) - 1
    return all(
        len({record.value for record in place.records if (KIND, COMMAND) in record.headers}) == wanted
        for place in site.cluster.topics["input"]
    )

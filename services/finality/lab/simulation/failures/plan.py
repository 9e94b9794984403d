"""Draws the list of faults from the seed before anything runs, so that a failing list can be shrunk.

| kind | what happens |
| --- | --- |
| crash, crash-at | a process dies (-at: at a named step) and is restarted after the span |
| pause, pause-at | a process is suspended for the span without noticing |
| split-kafka, split-far, split-redis | a process cannot reach that server for the span (far: the other site) |
| delay | traffic between a process and Kafka takes up to a hundred times as long |
| disk-slow | the same for all processes |
| skew | a voter's clock is wrong by up to two hours for the span |
| twin | a second process with the same voter ID runs for the span |
| liar | a voter reads a corrupted record without noticing |
| duplicate | appends are written twice |
| hole | ingest restarts, and its new producer's first record is lost while later ones are written |
| redis-lost | vote exchanges get no response, and are executed late or never |
| redis-forgets, redis-rewinds | the vote store is emptied, or reverts by some seconds, including its leases |
| retention | source and input records that no service needs any more are deleted |
| compaction | records in `state` that newer checkpoints have replaced are deleted |
| clock-jump | a voter's clock is a year ahead or behind for the span |
| absurd-times | jobs end with no time, or with one that is decades or centuries off |
| recreate | a fully read source topic is deleted and created again (only with one site) |
| state-file | a replica dies, and its state files are lost, truncated, swapped or replaced before it restarts |
| long-stop | at the end, the site stops for 1, 8 or 30 days; see `long_stop.py` (only with one site) |
| takeover | the other site becomes active; `step` gives the kind, and may name a step (`takeover.py`) |
| overtake (only on request) | unread source records are deleted; ingest stops until a command declares the gap |
| truncate (only on request) | the log loses its last records; all that read them must stop with a named error |
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import NamedTuple

from finality.lab.simulation.state_folder import DAMAGES

_AGEING = ("clock-jump", "absurd-times", "recreate", "long-stop")
AT_STEP = ("crash-at", "pause-at")
KINDS = (
    *(
        "crash",
        "crash-at",
        "pause",
        "pause-at",
        "split-kafka",
        "split-far",
        "split-redis",
        "delay",
        "disk-slow",
        "skew",
        "twin",
    ),
    *("liar", "duplicate", "hole", "redis-lost", "redis-forgets", "redis-rewinds", "retention", "compaction"),
    *_AGEING,
    "state-file",
)
ON_DEMAND = ("overtake", "truncate")
STEPS = {
    "r": (
        *("leader.append", "leader.appended", "leader.acknowledged", "leader.landed", "block.append", "block.appended"),
        *("block.acknowledged", "block.landed", "ballots.exchange", "ballots.exchanged", "tick.append"),
        *("state.submit", "state.committed"),
    ),
    "i": ("ingest.append", "ingest.flush", "ingest.commit", "ingest.committed"),
    "p": ("plain.submit", "plain.committed"),
    "q": ("plain.submit", "plain.committed"),
    "c": ("copy.submit", "copy.submitted", "copy.landed"),
    "d": (),
    "j": (),
}
_PAUSES_S = (0.02, 0.1, 0.2, 0.4, 1.0, 2.0)  # between the takeovers of a series
_VOTERS = ("skew", "twin", "liar")
_FOR_ALL = ("duplicate", "disk-slow", "retention", "compaction", *ON_DEMAND)
# A quorum tolerates one faulty voter. Two could move log time, so these faults all hit the same voter.
_WRONG = ("skew", "liar")


class Fault(NamedTuple):
    """One fault. `at` and `span` are in simulated seconds.

    `target` is a process, or "" for all of them. `step` is the named step for the `-at` kinds.
    """

    at: float
    kind: str
    target: str
    span: float
    step: str = ""

    def __str__(self) -> str:
        where = f" {self.target}" if self.target else ""
        return f"{self.at:.1f} s {self.kind}{where}{' ' + self.step if self.step else ''} for {self.span:.1f} s"


def draw_faults(dice: Random, kinds: Sequence[str], processes: Sequence[str], seconds: float) -> list[Fault]:
    """Draw the faults for one seed, in time order."""
    faults = []
    wrong = ""
    ageing = [kind for kind in kinds if kind in _AGEING]
    damages_files = "state-file" in kinds
    kinds = [kind for kind in kinds if kind not in (*_AGEING, "state-file")]
    for _ in range(dice.choice((0, 2, 4, 8, 12)) if kinds else 0):
        kind = dice.choice(tuple(kinds))
        voters = [name for name in processes if name.startswith("r")]
        target = dice.choice(voters if kind in _VOTERS or dice.random() < 0.6 else tuple(processes))
        if kind in _WRONG:
            target = wrong = wrong or target
        if kind == "hole":
            target = dice.choice([name for name in processes if name.startswith("i")])
        if kind in _FOR_ALL or kind.startswith("redis-"):
            target = ""
        if kind == "split-far" and "c1" in processes:
            target = dice.choice([name for name in processes if name.startswith("c")])
        steps = STEPS[target[0]] if kind in AT_STEP else ()
        if kind in AT_STEP and not steps:  # A standby replica has no named steps.
            kind = kind.removesuffix("-at")
        step = dice.choice(steps) if steps else ""
        span = dice.choice((0.05, 0.5, 2.0, 7.0, 15.0)) * (0.5 + dice.random())
        faults.append(Fault(round(dice.random() * seconds, 3), kind, target, round(span, 3), step))
    for kind in ageing:  # They are drawn last, so that a seed keeps its other faults.
        is_possible = "c1" not in processes or kind in ("clock-jump", "absurd-times")
        if dice.random() < (0.25 if kinds else 0.9) and is_possible:
            target = (wrong or "r1") if kind == "clock-jump" else ""
            faults.append(Fault(round(dice.random() * seconds, 3), kind, target, round(0.5 + 5 * dice.random(), 3)))
    for _ in range(dice.choice((0, 1, 3)) if damages_files else 0):
        target = dice.choice([name for name in processes if name[0] in "rd"])
        at = round(dice.random() * seconds, 3)
        faults.append(Fault(at, "state-file", target, round(0.05 + 2 * dice.random(), 3), dice.choice(DAMAGES)))
    return sorted(faults)


def draw_takeover(dice: Random, kinds: Sequence[str], seconds: float) -> list[Fault]:
    """Draw whether there is a failover, and if so its kind and time. Half of them wait for a named step."""
    kind = dice.choice(("", *kinds, *kinds))
    at = round((0.1 + 0.8 * dice.random()) * seconds, 3)
    if not kind:
        return []
    if dice.random() < 0.5:
        return [Fault(at, "takeover", "", 0.0, kind)]
    step = dice.choice(STEPS[dice.choice("ripc")])
    return [Fault(at, "takeover", "", 1.0, f"{kind} at {step}")]


def draw_series(dice: Random, kinds: Sequence[str], seconds: float) -> list[Fault]:
    """Draw two to five takeovers in quick succession, or in three of four cases none."""
    faults = []
    at = (0.1 + 0.3 * dice.random()) * seconds
    for _ in range(dice.randint(2, 5) if dice.random() < 0.25 else 0):
        kind = "planned" if dice.random() < 0.25 else dice.choice(tuple(kinds))
        faults.append(Fault(round(at, 3), "takeover", "", 0.0, kind))
        at += dice.choice(_PAUSES_S) * (0.5 + dice.random())
    return faults

"""What goes wrong, as a list that the seed writes before anything runs; so a failing list can be made shorter.

| kind | what happens |
| --- | --- |
| crash, crash-at | a process dies (at its next named step) and is started again after the span |
| pause, pause-at | it stands still for the span, and knows nothing of it |
| split-kafka, split-far, split-redis | it cannot reach that server for the span; far: the other site's |
| delay | everything between it and Kafka takes up to a hundred times as long |
| disk-slow | the same for everybody |
| skew | the clock of a voter is wrong by up to two hours, for the span |
| twin | a second process of the same voter id runs for the span |
| liar | a voter reads a damaged record, and believes it |
| duplicate | appends land twice |
| hole | ingest begins anew, and the first record of its fresh producer is lost while later ones are taken |
| redis-lost | exchanges get no answer, and run later or never |
| redis-forgets, redis-rewinds | the vote store is empty, or as it was seconds ago, leases included |
| retention | first records vanish that every service has behind it, from source topics and the input |
| compaction | the cleaner takes from `state` what newer flushes replaced |
| clock-jump | the clock of a voter is a year ahead or behind, for the span |
| absurd-times | jobs end with no time, or with one that is decades or centuries off |
| recreate | a source topic that was read to its end is deleted and created again (without a second site) |
| long-stop | after all else, the site stops for 1, 8 or 30 days; see `long_stop.py` (without a second site) |
| takeover | the second site takes over; `step` says how (`takeover.py`) |
| overtake (only when asked for) | source records vanish unread: ingest stops by name, until a command names the loss |
| truncate (only when asked for) | the log loses its last records: then everybody who had read them must stop by name |
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import NamedTuple

__all__ = ["AT_STEP", "KINDS", "ON_DEMAND", "STEPS", "Fault", "draw_faults", "draw_takeover"]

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
_VOTERS = ("skew", "twin", "liar")
_FOR_ALL = ("duplicate", "disk-slow", "retention", "compaction", *ON_DEMAND)
_WRONG = ("skew", "liar")  # a quorum can bear one voter that is wrong, not two: log time would follow them


class Fault(NamedTuple):
    """at, span: simulated seconds. target: a process, "" where everybody is meant. step: for `-at` kinds."""

    at: float
    kind: str
    target: str
    span: float
    step: str = ""

    def __str__(self) -> str:
        where = f" {self.target}" if self.target else ""
        return f"{self.at:.1f} s {self.kind}{where}{' ' + self.step if self.step else ''} for {self.span:.1f} s"


def draw_faults(dice: Random, kinds: Sequence[str], processes: Sequence[str], seconds: float) -> list[Fault]:
    """A list for one seed: few or many, in order of time."""
    faults = []
    wrong = ""
    ageing, kinds = [kind for kind in kinds if kind in _AGEING], [kind for kind in kinds if kind not in _AGEING]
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
        if kind in AT_STEP and not steps:  # a standby replica has no named steps
            kind = kind.removesuffix("-at")
        step = dice.choice(steps) if steps else ""
        span = dice.choice((0.05, 0.5, 2.0, 7.0, 15.0)) * (0.5 + dice.random())
        faults.append(Fault(round(dice.random() * seconds, 3), kind, target, round(span, 3), step))
    for kind in ageing:  # They are drawn last, so that a seed keeps its other faults.
        is_possible = "c1" not in processes or kind in ("clock-jump", "absurd-times")
        if dice.random() < (0.25 if kinds else 0.9) and is_possible:
            target = (wrong or "r1") if kind == "clock-jump" else ""
            faults.append(Fault(round(dice.random() * seconds, 3), kind, target, round(0.5 + 5 * dice.random(), 3)))
    return sorted(faults)


def draw_takeover(dice: Random, kinds: Sequence[str], seconds: float) -> list[Fault]:
    """Whether the second site takes over, how and when."""
    kind = dice.choice(("", *kinds, *kinds))
    at = round((0.1 + 0.8 * dice.random()) * seconds, 3)
    return [Fault(at, "takeover", "", 0.0, kind)] if kind else []

"""Decides whether the resources of a soak level off.

The first third of the samples is the warm-up. A resource has leveled off if its median in the last third exceeds its
median in the middle third by no more than its allowance. A median ignores the spikes that a fault causes.
"""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import NamedTuple

FEWEST_SAMPLES = 15
# One miss can leave a note for itself, its alert, and each of two action requests. Their retention is days.
NOTES_PER_CAUSE = 4
ALLOWANCES = {  # the growth that is allowed: an amount, plus a share of the earlier level
    "memory_mb": (0, 0.05),
    "threads": (2, 0.03),
    "descriptors": (2, 0.03),
    "children": (2, 0),
    "state_notes": (5, 0),
    "state_note_kb": (4, 0.1),
    "history_notes": (5, 0),
    "note_writes_per_minute": (20, 0.5),
}


class Sample(NamedTuple):
    """The resources at the time `at`. Those of processes are sums over both sites, so a switchover leaves them equal.

    History notes record a miss or a fault, and state notes are all others. `note_writes` counts from the start.
    """

    at: float
    memory_mb: float
    threads: int
    descriptors: int
    children: int
    state_notes: int
    state_note_kb: float
    history_notes: int
    note_writes: int


class Level(NamedTuple):
    """A resource in the middle third and in the last third, and the most that it may be in the last third."""

    name: str
    before: float
    after: float
    limit: float

    @property
    def grows(self) -> bool:
        return self.after > self.limit

    def __str__(self) -> str:
        verdict = "keeps growing" if self.grows else "levels off"
        return f"{self.name:24}{self.before:9.1f} ->{self.after:9.1f}  (limit {self.limit:.1f})  {verdict}"


def levels(samples: Sequence[Sample], causes: Sequence[float]) -> list[Level]:
    """The level of each resource. `causes` are the times of the true misses and the faults."""
    assert len(samples) >= FEWEST_SAMPLES, f"{len(samples)} samples are too few to show a trend"
    third = len(samples) // 3
    thirds = samples[-2 * third : -third], samples[-third:]
    since, until = (median(sample.at for sample in part) for part in thirds)
    found = []
    for name, (amount, share) in ALLOWANCES.items():
        before, after = (_level(part, name) for part in thirds)
        if name == "history_notes":
            amount += NOTES_PER_CAUSE * sum(since <= time < until for time in causes)
        found.append(Level(name, before, after, before * (1 + share) + amount))
    return found


def _level(samples: Sequence[Sample], name: str) -> float:
    if name == "note_writes_per_minute":
        return 60 * (samples[-1].note_writes - samples[0].note_writes) / (samples[-1].at - samples[0].at)
    return median(getattr(sample, name) for sample in samples)

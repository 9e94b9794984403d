"""Every state that a small model can reach, in breadth-first order, so that a violation comes with a shortest trace.

A model is a function from a state to its moves. A move is (what happens, the state after it, what it violates or "").
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from typing import NamedTuple

type Move[State] = tuple[str, State, str]


class Explored(NamedTuple):
    """states: how many there are, or were seen before a violation. trace: what led to it, empty when all hold."""

    states: int
    violation: str
    trace: list[str]


def explore[State: Hashable](
    first: State, moves: Callable[[State], Iterable[Move[State]]], most: int = 5_000_000
) -> Explored:
    """Visit all states. Fails when there are more than `most`: a bound that cuts silently proves nothing."""
    seen: dict[State, tuple[State | None, str]] = {first: (None, "")}
    now = [first]
    while now:
        after: list[State] = []
        for state in now:
            for what, target, violation in moves(state):
                if violation:
                    return Explored(len(seen), violation, [*_way(seen, state), what])
                if target not in seen:
                    seen[target] = (state, what)
                    after.append(target)
        assert len(seen) <= most, f"more than {most} states"
        now = after
    return Explored(len(seen), "", [])


def _way[State: Hashable](seen: dict[State, tuple[State | None, str]], state: State) -> list[str]:
    steps = []
    at: State | None = state
    while at is not None:
        at, what = seen[at]
        steps.append(what)
    return steps[-2::-1]

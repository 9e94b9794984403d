"""Numbers the attempts whose reporter knows only when they started. This applies from fold version 7."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from finality.core.jobs.attempts.records import NO_TIME


def numbers_by_start(starts: Sequence[int], numbered: Mapping[int, int]) -> dict[int, int]:
    """Return the attempt of each of these sorted starts. `numbered` has the starts of the attempts with own numbers.

    The result depends only on which reports have arrived, so a late one can raise the numbers.
    """
    known = {start: number for number, start in sorted(numbered.items())}
    found = {}
    number = 0
    for start in starts:
        if start in known:
            found[start] = known[start]
            continue
        earlier = [one for one, other in numbered.items() if NO_TIME != other < start]
        number = max([number, *earlier]) + 1
        while number in numbered:
            number += 1
        found[start] = number
    return found

"""Finds job keys that seem to cover several runs, which shows that an ID is not unique.

That is probable if a run starts or ends again after it has succeeded, has attempts that overlap, or ends in two series.
A draft then tries other fields, and joins of up to four.
"""

from itertools import permutations
from typing import NamedTuple

from finality.core.event import ENDED, Event, is_time

_MAX_FACTS = 16  # the maximum number of observations kept per job
_SLACK = 60 * 10**9  # Clocks differ, and some systems correct a time afterwards.
_REPEATED = 3_600 * 10**9  # A second report of a success within this time is taken for the same one.


class _Fact(NamedTuple):
    """One observation of a job. `start` and `end` are 0 if unknown.

    `is_stated` means that the end time was reported explicitly, rather than taken from the record's timestamp.
    """

    attempt: int
    phase: str
    series: str
    start: int
    end: int
    is_stated: bool


class RunIdentity:
    """Collects events, in any order, to check whether each job key identifies a single run."""

    def __init__(self) -> None:
        self._facts: dict[str, set[_Fact]] = {}

    def take(self, event: Event) -> None:
        """Record one event."""
        facts = self._facts.setdefault(event.job, set())
        has_ended = event.phase in ENDED
        if (has_ended or event.phase == "RUNNING") and len(facts) < (2 if has_ended else 1) * _MAX_FACTS:
            at = 0 if event.snapshot or event.deleted else _time(event.at)
            start = _time(event.start) or (0 if has_ended else at)
            end = (_time(event.end) or at) if has_ended else 0
            facts.add(_Fact(event.attempt, event.phase, event.series, start, end, bool(event.end)))

    @property
    def jobs(self) -> int:
        """The number of job keys."""
        return len(self._facts)

    def merged(self) -> dict[str, str]:
        """Return each key that probably covers several runs, with the evidence."""
        found = (
            (key, next(filter(None, map(_sign, permutations(sorted(facts), 2))), ""))
            for key, facts in self._facts.items()
        )
        return {key: sign for key, sign in sorted(found) if sign}


def _time(text: str) -> int:
    return int(text) if is_time(text) else 0


def _sign(pair: tuple[_Fact, _Fact]) -> str:
    one, other = pair
    if one.phase in ENDED and other.phase in ENDED and one.series and other.series and one.series != other.series:
        return "ends in two series"
    if one.attempt == other.attempt and one.phase == "SUCCEEDED" and one.end:
        if other.start > one.end + _SLACK:
            return "starts again after it has succeeded"
        if not (one.start or other.start) and other.end > one.end + (_SLACK if other.is_stated else _REPEATED):
            return "ends again after it has succeeded"
    if other.end and one.end != other.end and 0 < one.start < other.start < one.end - _SLACK:
        return "has attempts that overlap"
    return ""

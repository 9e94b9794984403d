"""Selects the latest value of each metric and label of a job under fold version 4, following
docs/internals/FOLD-VALUES.md.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from finality.verify.refold.merge_events import Evidence, Order
from finality.verify.refold.parse_events import ENDED, UNKNOWN_TIME, step_of, time_of
from finality.verify.refold.requirements.schedules import FINISH, finish_at

OWN_PREFIX = "finality."  # of the metrics that belong to the job and not to one attempt
_NAMES = 64
_LAST_TIME = 2**63 - 1


class _Report(NamedTuple):
    order: Order
    text: str
    contested: bool
    attempt: int
    time: int | None


class Table:
    """Holds the reported values of a job's metrics or labels that may still turn out to be the latest.

    `has_overflowed` means that a name was dropped at the size limit.
    """

    def __init__(self, rows: Iterable[Any] = ()) -> None:
        self.has_overflowed = False
        self._reports: dict[str, list[_Report]] = {}
        for name, (a, b, c), text, contested, attempt, time in rows:
            self._offer(name, _Report((a, b, int(c)), text, bool(contested), attempt, time_of(time)))

    def take(self, event: dict[str, Any], texts: dict[str, str], are_metrics: bool, is_split: bool = False) -> None:
        """Add the values of an event. With `is_split`, the names that start with `finality.` have their own limit."""
        for name, text in texts.items():
            if not are_metrics or name != FINISH:
                self._offer(name, _report(event, text))
            elif (due := finish_at(text)) is not None and (event["reason"] == "NEVER_BEGAN" or not event["phase"]):
                self._offer(name, _Report((3, 0, -due if due else -_LAST_TIME), str(int(text)), False, 0, None))
        if len(self._reports) > _NAMES:
            own = {name for name in self._reports if is_split and name.startswith(OWN_PREFIX)}
            self._limit(own)
            self._limit(self._reports.keys() - own)

    def absorb(self, other: Table) -> None:
        """Add the values of another table."""
        for name, reports in other._reports.items():
            for report in reports:
                self._offer(name, report)
        self._limit(self._reports.keys())

    def override(self, other: Table) -> None:
        """Replace the values of each name that another table has."""
        self._reports |= other._reports

    def _limit(self, names: Iterable[str]) -> None:
        for name in sorted(names, key=lambda name: (name != FINISH, name))[_NAMES:]:
            del self._reports[name]
            self.has_overflowed = True

    def _offer(self, name: str, new: _Report) -> None:
        known = self._reports.get(name)
        if known is None:
            self._reports[name] = [new]
            return
        rivals = [one for one in (*known, new) if _kind(one) == _kind(new)]
        top = max(map(_place, rivals))
        rivals = [one for one in rivals if _place(one) == top]
        time = max([one.time for one in rivals if one.time is not None], default=None)
        text = max(one.text for one in rivals)
        attempt = max(one.attempt for one in rivals)
        kept = _Report(top[1], text, _disagree(rivals), attempt, time)
        self._reports[name] = sorted([kept, *[one for one in known if _kind(one) != _kind(new)]], key=_kind)

    def judged(self, seen: Evidence, carried: str) -> dict[str, tuple[Order, str, bool]]:
        """Return (order key, value, is contradictory) for each name in the job's last attempt.

        Names with the prefix `carried` fall back to earlier attempts.
        """
        found = {}
        for name, reports in self._reports.items():
            left = [one for one in reports if _is_of_last_attempt(one, seen)]
            if not left and name.startswith(carried):
                left = reports
            if left:
                found[name] = _value(left)
        return found

    def newest(self, has_succeeded: bool = False) -> dict[str, tuple[Order, str, bool]]:
        """Return the same as `judged` for a table whose reports all count, except a failure's after a success."""
        found = {}
        for name, reports in self._reports.items():
            if left := [one for one in reports if one.attempt >= 0 or not has_succeeded]:
                found[name] = _value(left)
        return found

    def rows(self) -> list[Any]:
        """Serialise the values for the job's state item."""
        return [
            [name, [a, b, str(c)], text, int(contested), attempt, "" if time is None else str(time)]
            for name in sorted(self._reports)
            for (a, b, c), text, contested, attempt, time in self._reports[name]
        ]


def _report(event: dict[str, Any], text: str) -> _Report:
    phase = event["phase"]
    attempt = event["attempt"]
    fields = ("at", "end") if phase in ENDED else ("at", "end", "start")
    moment = time = next((int(event[field]) for field in fields if event[field]), None)
    if moment is None and phase in ("", *ENDED):
        moment = time_of(event["stored"])
    if moment is None:
        moment = _LAST_TIME if phase in ENDED else UNKNOWN_TIME
    order = (0, attempt, 16 * moment + (step_of(phase) if phase else 8))
    if event["revision"]:
        order = (1, int(event["revision_epoch"] or 0), int(event["revision"]))
    elif event["repairs"]:
        a, b, c = map(int, event["repairs"].split())
        order = (a, b, c) if c >= 2**127 else order
    return _Report(order, text, False, -1 if not attempt and phase in ("FAILED", "RETRYING") else attempt, time)


def _value(reports: list[_Report]) -> tuple[Order, str, bool]:
    if len(reports) == 1:
        return reports[0].order, reports[0].text, reports[0].contested
    left = [one for one in reports if not any(_precedes(one, other) for other in reports)]
    times = [one.time for one in left if one.time is not None]
    if len(times) == len(left):
        left = [one for one in left if one.time == max(times)]
    order, text = max((one.order, one.text) for one in left)
    return order, text, _disagree(left)


def _kind(one: _Report) -> tuple[int, bool]:
    return one.order[0], one.attempt >= 1


def _place(one: _Report) -> tuple[int, Order]:
    return max(0, one.attempt), one.order


def _disagree(reports: list[_Report]) -> bool:
    return len({one.text for one in reports}) > 1 or any(one.contested for one in reports)


def _precedes(one: _Report, other: _Report) -> bool:
    if one.order[0] and other.order[0]:
        return one.order < other.order
    return one.order[0] == other.order[0] and one.order[2] < other.order[2]


def _is_of_last_attempt(one: _Report, seen: Evidence) -> bool:
    if one.attempt >= 1:
        return seen.last_number <= one.attempt
    if one.attempt and seen.phase == "SUCCEEDED":
        return False
    if seen.attempts <= 1:
        return True
    border = seen.end if seen.start is None else seen.start
    return seen.order[0] < 2 if one.time is None else border is not None and border <= one.time

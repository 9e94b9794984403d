"""Computes a job's evidence in the refold, as a function of the *set* of its events.

Every value is a minimum, a maximum or a union, so order and duplicates cannot matter, and each event has a constant
cost. The tests compare the result with one that is derived from all events at once.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable
from itertools import count
from typing import Any, cast

from finality.verify.refold.parse_events import ENDED, key_of_order, step_of

ATTEMPTS = 256
METRICS = 64
CONDITIONS = 64
PARTS = 4096
RIVALS = 8
Order = tuple[int, int, int]
Claim = tuple[int, str, str, str]  # step, phase, reason, word


class Observation:
    """The fields of one event that contribute to its job's evidence under a fold version.

    `phase_counts` is false if the event came from a worker without the job's lease, so that its phase is ignored.
    `says` is the event itself if it contributes to the job's description, and otherwise empty.
    """

    def __init__(self, event: dict[str, Any], phase_counts: bool, version: int, slot_counts: bool = True) -> None:
        at = event["at"]
        start = event["start"]
        end = event["end"]
        created = event["created"]
        self.at = int(at) if at else None
        self.start = int(start) if start else None
        self.end = int(end) if end else None
        is_bound = version >= 4 and (not event["phase"] or event["phase"] in ENDED)
        self.created = int(created) if created else None if is_bound else self.at
        self.attempt: int = event["attempt"]
        self.metrics: dict[str, str] = event["metrics"] if version < 4 else {}  # See `latest_metric_values.py`.
        self.conditions: dict[str, bool] = event["conditions"]
        self.parts: list[str] = event["parts"]
        self.deleted: bool = event["deleted"]
        self.slot = int(event["slot"]) if slot_counts and event["slot"] else None
        self.says = event if version >= 3 else {}
        self.order = key_of_order(event, version)
        if event["repairs"]:  # `reruns.py` put the order key of a rerun's event there.
            a, b, c = map(int, event["repairs"].split())
            self.order = (a, b, c)
        self.claim: Claim | None = None
        phase = event["phase"]
        reason = event["reason"]
        if self.deleted and not phase:
            phase = "CANCELLED"
            reason = reason or "DELETED"
        if phase and phase_counts:
            self.claim = (step_of(phase), phase, reason, event["word"])


class Evidence:
    """Everything that follows from a job's observations. A *claim* is a reported phase with its reason and status.

    - `order` is the highest order key of a claim. `rivals` lists the different claims with that key, and is empty if
      they agree. `conflict` means that two of them are different endings.
    - `bounded` means that a size limit was reached. `rare` means that an observation had a rarely used field.
    - `ended` means that the phase is terminal.
    - `attempts` is the highest attempt number, or the number of distinct starts.
    - `placed` has each unnumbered start with its attempt. It is None unless the job has the flag 524288.
    - `start` is the last attempt's start. `earliest` is the earliest of the creation and the starts.
    - `overtaken_number` is the number of the attempt that the job shows, if a later one is listed.
    - `repeat_time` is when the shown attempt began, if it repeats a success.
    """

    def __init__(self, seen: Iterable[Observation] = ()) -> None:
        self.created: int | None = None
        self.latest: int | None = None
        self.slot: int | None = None
        self.start: int | None = None
        self.end: int | None = None
        self.earliest: int | None = None
        self.deleted = self.rare = self.bounded = self.ended = self.conflict = False
        self.order: Order = (-2, 0, 0)
        self.rivals: list[Claim] = []
        self.phase = self.reason = self.word = ""
        self.attempts = self.last_number = 0
        self.starts: list[int] = []
        self.numbered: dict[int, int | None] = {}
        self.placed: list[tuple[int, int]] | None = None
        self.metrics: dict[str, tuple[Order, str, bool]] = {}
        self.conditions: list[str] = []
        self.parts: list[str] = []
        self.overtaken_number: int | None = None
        self.repeat_time: int | None = None
        self._shown: Claim | None = None
        for one in seen:
            self.add(one)

    def add(self, one: Observation) -> None:
        """Merge one more observation."""
        if one.created is not None and (self.created is None or one.created < self.created):
            self.created, self.earliest = one.created, _least(self.earliest, one.created)
        if one.at is not None and (self.latest is None or one.at > self.latest):
            self.latest = one.at
        if one.deleted:
            self.deleted = True
        if one.claim is not None and one.order >= self.order:
            self._claim(one, one.claim)
        if one.attempt or one.start is not None:
            self._attempt(one.attempt, one.start)
        if one.metrics or one.conditions or one.parts or one.slot is not None:
            self._rare_facts(one)

    def _claim(self, one: Observation, claim: Claim) -> None:
        if self._shown is None or one.order > self.order:
            self.order = one.order
            self.rivals = []
            self.conflict = False
            self.end = None
            self._shown = claim
        elif claim != self._shown:
            self.rivals = loudest({claim, self._shown, *self.rivals})
            self.conflict = len({rival[1] for rival in self.rivals if rival[1] in ENDED}) > 1
            self._shown = max(claim, self._shown)
        _, self.phase, self.reason, self.word = self._shown
        self.ended = self.phase in ENDED
        if claim[1] in ENDED:
            self.end = _least(self.end, one.at if one.end is None else one.end)

    def replace_claims(self, order: Order, claims: list[Claim], end: int | None) -> None:
        """Replace the claims and the end with those of one attempt. `claims` is sorted."""
        self.order = order
        self.end = end
        self.rivals = claims if len(claims) > 1 else []
        self.conflict = len({claim[1] for claim in claims if claim[1] in ENDED}) > 1
        self._shown = claims[-1]
        _, self.phase, self.reason, self.word = self._shown
        self.ended = self.phase in ENDED

    @property
    def judged_attempts(self) -> int:
        """The count of attempts that `retries` and predicates use."""
        return self.attempts if self.overtaken_number is None else self.overtaken_number

    def _attempt(self, number: int, start: int | None) -> None:
        """Record an attempt's start time.

        Only the latest attempts are kept, and one that was dropped can never be among them again.
        """
        if number:
            self.rare, self.last_number = True, max(self.last_number, number)
            self.numbered[number] = _least(self.numbered.get(number), start)
        else:
            _insert(self.starts, start)
        self.earliest = _least(self.earliest, start)
        if len(self.numbered) > ATTEMPTS or len(self.starts) > ATTEMPTS:
            dropped = self.numbered.pop(min(self.numbered)) if number else self.starts.pop(0)
            self.bounded = True
            if dropped == self.earliest:
                times = {self.created, *self.starts[:1], *self.numbered.values()} - {None}
                self.earliest = min(cast("set[int]", times), default=None)
        self.attempts = max(len(self.starts), self.last_number)
        if self.placed is not None:
            self.count_each_start()
        self.start = self.numbered[self.last_number] if self.numbered else self.starts[-1]

    def count_each_start(self) -> None:
        """Make each unnumbered start an attempt, now and after every further observation (section 31)."""
        self.placed = []
        previous = 0
        for start in self.starts:
            begun = {number: time for number, time in self.numbered.items() if time is not None and time <= start}
            attempt = max((number for number in begun if begun[number] == start), default=0)
            if not attempt:
                free = (number for number in count(max([previous, *begun]) + 1) if number not in self.numbered)
                attempt = next(free)
                previous = attempt
            self.placed.append((start, attempt))
        self.attempts = max(len(self.starts), self.last_number, previous)

    def _rare_facts(self, one: Observation) -> None:
        self.rare = True
        if one.slot is not None and (self.slot is None or one.slot > self.slot):
            self.slot = one.slot
        for name, text in one.metrics.items():
            known = self.metrics.get(name)
            if known is None or one.order > known[0]:
                self.metrics[name] = (one.order, text, False)
            elif one.order == known[0] and text != known[1]:
                self.metrics[name] = (one.order, max(text, known[1]), True)
        if len(self.metrics) > METRICS:
            self.bounded, self.metrics = True, dict(sorted(self.metrics.items())[:METRICS])
        if one.conditions or one.parts:
            self._unite(self.conditions, [name for name, holds in one.conditions.items() if holds], CONDITIONS)
            self._unite(self.parts, one.parts, PARTS)

    def _unite(self, known: list[str], names: list[str], limit: int) -> None:
        for name in names:
            _insert(known, name)
        if len(known) > limit:
            self.bounded = True
            del known[limit:]

    @property
    def begun(self) -> int | None:
        """The time from which the deadline counts."""
        return self.created if self.slot is None else self.slot

    def reached(self, stages: list[str]) -> list[str]:
        """Return the stages in order, up to the first one that was not reached."""
        found: list[str] = []
        for stage in stages:
            if stage not in self.conditions:
                break
            found.append(stage)
        return found


def _least(one: int | None, other: int | None) -> int | None:
    return one if other is None or (one is not None and one < other) else other


def _insert(ordered: list[Any], item: Any) -> None:
    place = bisect_left(ordered, item)
    if place == len(ordered) or ordered[place] != item:
        ordered.insert(place, item)


def loudest(claims: set[Claim]) -> list[Claim]:
    """Reduce a job's conflicting status reports to at most eight, sorted.

    The greatest of each phase is preferred, so that no terminal phase is displaced.
    """
    first = {max(claim for claim in claims if claim[1] == phase) for phase in {claim[1] for claim in claims}}
    chosen = sorted(first, reverse=True)[:RIVALS]
    chosen += sorted(claims - first, reverse=True)[: RIVALS - len(chosen)]
    return sorted(chosen)

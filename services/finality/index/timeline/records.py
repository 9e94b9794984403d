"""The facts from which the timeline decides. All times are ns UTC, and 0 means unknown."""

from __future__ import annotations

from itertools import pairwise
from typing import Literal, NamedTuple

import msgspec

from finality.index.series_members import SILENCE, SILENT_SLOTS, Member

# An attempt is `waiting` if it has failed, and an action may still undo that. It is `not_judged` if it missed only
# because an outage may have lost a report. Both affect the status, but neither counts as missed.
Result = Literal["met", "missed", "not_judged", "waiting", "cancelled", "open"]
Category = Literal["met", "repaired", "missed", "not_judged", "cancelled", "open"]
MET = ("met", "repaired")


class Attempt(NamedTuple):
    """One attempt of a job. `at` is its end, or the limit or slot that it missed. Finality starts a rerun."""

    number: int
    result: Result
    started: int
    at: int
    is_rerun: bool = False


class EmptySlot(NamedTuple):
    """A slot that was reported as missed. A run between `since` and `closes` may have been on time for it.

    The rule `make-up` means that only a make-up run is left of the slot, because a failover lost its job. If
    `is_of_member` is false, any series of the contract can fill the slot. A run that reports no start is also in
    time until `ending_closes`.
    """

    rule: Literal["calendar", "every", "successEvery", "make-up"]
    since: int
    closes: int
    is_of_member: bool
    ending_closes: int = 0

    @property
    def is_interval(self) -> bool:
        """Whether the slot is the end of a rolling interval."""
        return self.rule in ("every", "successEvery")


class HostSlots(NamedTuple):
    """The tag of a run's host, and when the slots begin in which that host is compared with others.

    The last of the `bounds` is the end of the run's own slot. Without fixed slots, they are those of intervals.
    `is_ping` says that the slots are not fixed and that a ping named the host.
    """

    host: str
    bounds: tuple[int, ...]
    is_ping: bool = False

    @property
    def aged_at(self) -> int:
        """When the host stops counting, if it never runs again."""
        longest = max(later - earlier for earlier, later in pairwise(self.bounds))
        return self.bounds[-2] + max(SILENCE, SILENT_SLOTS * longest)


class Execution(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What one job has done under its key, with its attempts in order. A key that is used again has several."""

    job: str
    contract: tuple[str, str]  # its name and version
    series: str
    member: Member
    attempts: tuple[Attempt, ...]
    first_start: int  # If `has_started` is false, it is the job's creation.
    has_started: bool
    has_ended: bool
    has_outcome: bool
    reported: int  # the log time of its latest entry
    slot: int = 0
    trigger: str = ""
    was_corrected: bool = False  # It has been a miss or has been rerun.
    is_in_gap: bool = False
    request: str = ""  # The action request that started it, if no other job lists it as a rerun.
    empty_slot: EmptySlot | None = None
    needs_scheduler: bool = False  # It is a missed slot that a push can neither fill nor recover.
    is_start_reported: bool = False  # `first_start` is a reported start, and no substitute for one.
    host: str = ""  # the tag of its host, if that matters under its contract
    host_slots: HostSlots | None = None
    silent_since: int = 0  # For an interval's placeholder, no run from this time on was known when it was made.
    interval: int = 0  # the length of that interval
    own_starts: tuple[int, int] | None = (
        None  # For a placeholder, a run that starts outside this time has another slot.
    )
    successes: tuple[int, ...] = ()  # when it ended in its target phase, whatever else it has missed
    is_accepted_skip: bool = False

    def is_punctual_for(self, slot: EmptySlot) -> bool:
        """Whether the run was in time for a missed slot that it belongs to. An accepted skip had nothing to start."""
        closes = slot.closes if self.is_start_reported else max(slot.closes, slot.ending_closes)
        return self.first_start <= closes or self.is_accepted_skip


class MissFacts(NamedTuple):
    """What decides whether a job's miss stands.

    `member` is None if any run of the contract can recover it. `began` and `attempt` identify the attempt for an
    excuse. `partner` is the other job of the same run, and `is_slot` says that this job is the missed slot of the two.
    While the slot's run is undecided, `open_run` has that run's member and the time from which it was known.
    `host_tag` is known even where `host` is not. `was_separate` says that the host was once found to be separate.
    """

    job: str
    member: Member | None
    at: int
    began: int
    attempt: int
    slot: int = 0
    needs_scheduler: bool = False
    partner: str = ""
    is_slot: bool = False
    open_run: tuple[Member, int] | None = None
    host: HostSlots | None = None
    host_tag: str = ""
    was_separate: bool = False


class Success(NamedTuple):
    """What decides which misses a job's success recovers.

    With `only_ages`, it ends a miss only because the miss' host has stopped counting. `repeats` is set for a further
    attempt, and is its run's slot or else its first start.
    """

    job: str
    member: Member
    started: int
    ended: int
    slot: int
    trigger: str
    is_rerun: bool
    host: str = ""
    repeats: int = 0
    only_ages: bool = False

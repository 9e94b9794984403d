"""What a schedule knows about a run, and whose run it is."""

from __future__ import annotations

from typing import NamedTuple

from finality.core.series_aliases import Aliases
from finality.index.slot_keys import owner_suffix

MAX_OWNERS = 1_000


class Owner(NamedTuple):
    """What must run in each slot under `per: series`: a series with its values of the `splitBy` labels.

    `name` is a job name of that series, which the placeholder of a missed run needs in order to be selected.
    """

    series: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    name: str = ""

    @property
    def key(self) -> tuple[str, tuple[tuple[str, str], ...]]:
        """The series (or else the job name) and the `splitBy` labels, which together identify what must run."""
        return self.series or self.name, self.labels

    @property
    def suffix(self) -> str:
        """A short hash of the series and labels, which is appended to the job keys of their missed slots."""
        return owner_suffix(*self.key)

    def named(self, name: str) -> Owner:
        """Return the owner under another name of its series."""
        return Owner(self.series and name, self.labels, name if self.name == self.key[0] else self.name)


class OwnerNote(NamedTuple):
    """The stored state of one series, with its `splitBy` values, that a timetable follows separately.

    `last` is the start of its last run, and `since` the time from which its rolling intervals count, in ms UTC. For
    `Companions`, they are its last slot, and the slot from which it is expected or 0.
    """

    owner: Owner
    last: int
    since: int = 0


class StartedRun(NamedTuple):
    """A job that has started.

    - `at`: when it started, in ns UTC.
    - `slot`: the slot that it specifies itself, or 0.
    - `is_scheduled`: its scheduler started it for that slot.
    - `series`: its series, if it has one.
    - `is_unscheduled`: it is a manual run or a backfill.
    - `is_repeat`: an earlier event already gave it the same `at`.
    - `is_ending`: no start was reported, so `at` is its end.
    - `labels`: its values of the `splitBy` labels.
    - `seen`: when its first event was stored.
    - `has_other_cause`: its trigger is another cause, such as a push; see `unscheduled_triggers.py`.
    - `created`: for a run without a reported start, the time after which it started, or 0.
    - `is_success`: its contract has `successEvery`, so `at` is the time of its success, if it has one.
    - `lacks_success`: under `successEvery`, it has not succeeded, and only shows that its series is in use.
    - `has_start_time`: one of its events has the field `start`.
    - `end`: when it ended, or 0.
    - `open_since`: for a run without a reported start, since when the job index has it as open, or 0.
    - `reported`: when the event that gave it `at` was stored.
    - `cannot_be_early`: it retries a failure, or reported only its end and may belong to a slot that was not judged.
    - `links`: the jobs that it says it continues, unless it is marked as scheduled.
    - `certified_start`: a start between `at` and the end of the ending that gave `at`, or 0. The fold shows that one.
    - `is_history`: the sender has marked the event as imported.
    - `has_succeeded`: it has ended in the contract's target phase.
    - `given_slot`: the slot that the job index has for it, if it names none itself, or 0.
    - `change`: the run before and after a report that corrected its start or trigger, from the input alone.
    """

    job: str
    at: int
    slot: int = 0
    is_scheduled: bool = False
    series: str = ""
    is_unscheduled: bool = False
    is_repeat: bool = False
    is_ending: bool = False
    is_cancelled: bool = False
    is_skipped: bool = False
    name: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    seen: int = 0
    has_other_cause: bool = False
    created: int = 0
    is_success: bool = False
    has_start_time: bool = False
    end: int = 0
    open_since: int = 0
    reported: int = 0
    cannot_be_early: bool = False
    links: tuple[str, ...] = ()
    lacks_success: bool = False
    certified_start: int = 0
    is_history: bool = False
    has_succeeded: bool = False
    given_slot: int = 0
    change: tuple[StartedRun, StartedRun] | None = None

    @property
    def owner(self) -> Owner:
        """The run's series and `splitBy` labels, which select its timetable under `per: series`."""
        return Owner(self.series, self.labels, self.name)

    def under(self, aliases: Aliases, tenant: str) -> StartedRun:
        """Return the run under the current name of its series."""
        if (current := aliases.former.get((tenant, self.series or self.name))) is None:
            return self
        owner = self.owner.named(current)
        return self._replace(series=owner.series, name=owner.name)

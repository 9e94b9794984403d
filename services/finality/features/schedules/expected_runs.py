"""Lists the upcoming and the missed runs of contracts with a schedule.

The schedule checker stores its progress in the notes topic, so any machine can compute these lists.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, NamedTuple

import msgspec

from finality.calendar.compiled import is_rolling, schedule_of
from finality.calendar.days_off import NEVER
from finality.core.contracts.contract import Contract
from finality.core.contracts.document import Expect
from finality.core.names import Names
from finality.core.note_collections import Collection, Expiry
from finality.core.notes import Notes
from finality.features.schedules.reported_starts import Reporting
from finality.features.schedules.run_facts import OwnerNote
from finality.features.schedules.validation_and_slots import fault_of, next_slots, slots_outside
from finality.features.series.overview import named_series
from finality.features.series.settings_lookup import Registry
from finality.settings import Context

TIMETABLE = "timetable"  # The note kind. There is one note for each contract.


class GapSlot(NamedTuple):
    """An unjudged slot, in ms UTC. `owner` is the `Owner.suffix` under `per: series`, and otherwise ""."""

    slot: int
    owner: str = ""


class Unjudged(NamedTuple):
    """A period of slots whose reports could not arrive, or expired unread.

    `first` and `last` are in ms UTC, and `slots` is their number.
    """

    first: int
    last: int
    slots: int

    def without(self, slot: int, others: Iterable[int]) -> Unjudged:
        """Return the period without `slot`, which a late report has filled.

        `others` are the latest slots still not judged.
        """
        if not self.first <= slot <= self.last:
            return self
        left = {other for other in others if self.first <= other <= self.last}
        is_whole = left and len(left) == self.slots - 1
        return Unjudged(min(left), max(left), len(left)) if is_whole else self._replace(slots=self.slots - 1)


class Decided(msgspec.Struct, frozen=True):
    """The stored progress of a contract's schedule. Times are in ms UTC.

    - `upto`: how far slots were decided.
    - `missed`: the latest slots that no run has filled, newest first, each with the key of its placeholder.
    - `unjudged`: the latest periods that could not be judged, newest first.
    - `since`: when the current silence began, if the schedule counts from the previous run.
    - `owners`: the series that must each run.
    - `lacks_starts`: the last run reported no start.
    - `reporting`: see `ReportedStarts`.
    - `gap_slots`: the unjudged slots that a late report can fill.
    - `gap`: the last gap in the reports.
    - `earlier`: `upto` and `since` of a schedule that was replaced while it had open slots.
    - `observed_starts`: see `ObservedStarts`.
    - `reopens_from`: under `per: series`, a series' first run has no slot judged up to this time, or up to `upto`.
    """

    tenant: str
    contract: str
    upto: int
    missed: tuple[tuple[int, str], ...] = ()
    unjudged: tuple[Unjudged, ...] = ()
    since: int = 0
    owners: tuple[OwnerNote, ...] = ()
    lacks_starts: bool = False
    gap_slots: tuple[GapSlot, ...] = ()
    gap: tuple[int, int] | None = None
    earlier: tuple[int, int] | None = None
    observed_starts: dict[str, tuple[int, int]] = {}
    reopens_from: int = 0
    reporting: Reporting = "unknown"


# A forced failover removes all contracts for a moment, which must not lose their progress.
RETIRED_NS = 600 * 10**9
TIMETABLES = Collection(
    TIMETABLE,
    Decided,
    key="TENANT/CONTRACT",
    about="How far a contract's schedule has been checked",
    expiry=Expiry(f"Until {RETIRED_NS // (60 * 10**9)} minutes after its contract is removed"),
)


class Outlook(NamedTuple):
    """The upcoming and missed slots of a contract. Times are in ns UTC.

    `missed` has the latest empty slots, newest first, with their jobs. `is_minded` means that a validator has checked
    the schedule. `unjudged` is as in `Decided`.
    """

    tenant: str
    contract: str
    next: list[int]
    missed: list[tuple[int, str]]
    is_minded: bool
    unjudged: tuple[Unjudged, ...] = ()

    def document(self) -> dict[str, Any]:
        """Return the upcoming and missed slots as a JSON document. It has `unjudged` only if there is such a period."""
        periods = [
            {"first": moment(first * 10**6), "last": moment(last * 10**6), "slots": count}
            for first, last, count in self.unjudged
        ]
        return {
            "tenant": self.tenant,
            "contract": self.contract,
            "next": [moment(at) for at in self.next],
            "missed": [{"slot": moment(at), "job": job} for at, job in self.missed],
            "is_minded": self.is_minded,
            **({"unjudged": periods} if periods else {}),
        }


def timetable_id(tenant: str, contract: str) -> str:
    """Return the key under which a contract's schedule progress is stored in the notes topic."""
    return f"{tenant}/{contract}"


@lru_cache(16_384)
def moment(slot: int) -> str:
    """Format a time in ns UTC to the minute."""
    return datetime.fromtimestamp(slot // 10**9, UTC).strftime("%Y-%m-%dT%H:%MZ")


def decided_in(notes: Notes, now_ns: int) -> dict[str, Decided]:
    """Return the stored progress of all schedules."""
    return TIMETABLES.all(notes, now_ns)


def missed_runs(context: Context) -> dict[str, Decided]:
    """Read the stored progress of all schedules from every site. Raises `DependencyError` if no site can be read."""
    from finality.kafka.client.connection import KafkaSettings
    from finality.kafka.notes_topic import read_notes

    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    return decided_in(read_notes(clusters, Names.of(context.namespace))[0], time.time_ns())


class _Upcoming:
    """The next slots of a schedule. They are computed again only when the first one has passed."""

    def __init__(self, expect: Expect, count: int) -> None:
        self._expect = expect
        self._count = count
        self._known: tuple[int, list[int]] = (NEVER, [])

    def after(self, now_ns: int) -> list[int]:
        since, slots = self._known
        if not (slots and since <= now_ns < slots[0]):
            slots = next_slots(self._expect, now_ns, self._count)
            self._known = now_ns, slots
        return list(slots)


_upcoming = lru_cache(16_384)(_Upcoming)


def outlook(
    contracts: Iterable[Contract],
    decided: Mapping[str, Decided],
    now_ns: int,
    count: int = 3,
    registry: Registry | None = None,
) -> list[Outlook]:
    """Return the next `count` slots and the missed ones of each contract with a schedule.

    `registry` has the pauses, which apply if a contract selects exactly one series.
    """
    found = []
    for contract in contracts:
        if contract.expect is not None:
            known = decided.get(timetable_id(contract.tenant, contract.name))
            missed = [(at * 10**6, job) for at, job in known.missed] if known is not None else []
            coming = _upcoming(contract.expect, count).after(now_ns)
            if known is not None and known.since and is_rolling(contract.expect) and not fault_of(contract.expect)[0]:
                starts_ms = {owner.since for owner in known.owners if owner.since} or {known.since}
                due = min(schedule_of(contract.expect).due_after(at * 10**6, known.upto * 10**6) for at in starts_ms)
                coming = [due] if due < NEVER else []
            for period in registry.breaks(contract.tenant, named_series(contract))[-1:] if registry else ():
                if period.outlasts(now_ns // 10**6):
                    coming = next_slots(contract.expect, period.until * 10**6, count) if period.until else []
            pause = registry.repeating_pause(contract.tenant, named_series(contract)) if registry else None
            if pause is not None and coming and not is_rolling(contract.expect):
                coming = slots_outside(pause, contract.expect, coming[0] - 1, count)
            unjudged = known.unjudged if known is not None else ()
            found.append(Outlook(contract.tenant, contract.name, coming, missed, known is not None, unjudged))
    return found

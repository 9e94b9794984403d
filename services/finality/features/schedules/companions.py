"""The timetable of a schedule on a pattern that does not state `per`.

Any one run fills a slot. But series that have filled two slots in a row together are companions, and each of them is
then expected in every slot that another series fills. A new series takes the place of the missing one with the most
similar name, so that a version in a name causes no miss. A series is dropped after 7 days and three slots
without a run. One that is replaced after it has missed a slot is kept until then too, so that its alert ends. A late
report makes the last slots count as if it had been punctual.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable
from difflib import get_close_matches
from itertools import islice

from finality.calendar.compiled import is_rolling
from finality.calendar.days_off import NEVER
from finality.clock import NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.features.schedules.run_facts import MAX_OWNERS, Owner, OwnerNote, StartedRun
from finality.features.schedules.slot_assignment import Claim, Rank, assign
from finality.features.schedules.timetable import Placed, Timetable
from finality.index.series_members import SILENCE, SILENT_SLOTS

_MAX_NAME_BYTES = 400_000  # The names of a contract's series are stored in one record.
_MAX_REVISED = 10  # A late report can change this many decided slots.
_NEIGHBOURS = 10  # A new name is compared with this many on each side in sorted order, to bound the cost.


def expects_companions(contract: Contract) -> bool:
    """Whether a contract has fixed slots and a pattern with a wildcard, and does not state `per`."""
    pattern = contract.series or contract.names
    if contract.expect is None or contract.expect.per is not None or is_rolling(contract.expect) or pattern is None:
        return False
    return not pattern.name


class Companions(Timetable):
    """Adds the missing companions of a filled slot to the misses. `owners` is what `notes` has returned.

    Only slots from the time `counts_from` on make companions.
    """

    def __init__(self, contract: Contract, upto: int, owners: Iterable[OwnerNote] = ()) -> None:
        super().__init__(contract, upto)
        self._known = {note.owner.key[0]: note for note in owners if not note.owner.labels}
        self._present: defaultdict[int, dict[str, Owner]] = defaultdict(dict)  # by slot, after `_settled`
        self._held: dict[str, dict[int, Claim]] = {}  # by series, the runs that make it present in those slots
        self._settled = (upto, self._known)  # the last slot that cannot change, and the series that were known then
        self._decided: dict[int, dict[str, OwnerNote]] = {}  # the series that were known after each later slot
        self._reported: defaultdict[int, set[str]] = defaultdict(set)
        self._has_late_report = False
        self._aged: list[str] = []
        self.counts_from = 0

    def notes(self) -> tuple[OwnerNote, ...]:
        """Return the expected series, and those of the last filled slot, for the checkpoint."""
        return tuple(self._known.values())

    def retire(self, owner: Owner) -> None:
        """Stop expecting runs of a series, even if a late report has the last slots checked again."""
        for names in (self._known, self._settled[1], *self._decided.values()):
            names.pop(owner.key[0], None)
        for present in self._present.values():
            present.pop(owner.key[0], None)
        self._held.pop(owner.key[0], None)
        self.is_changed = True

    def take_aged(self) -> list[str]:
        """Return and forget the series that were dropped for their silence."""
        aged = self._aged
        self._aged = []
        return aged

    def began(self, run: StartedRun) -> int | None:
        """See `Timetable`. Each run makes its series present in one slot, as if the series had its own schedule."""
        slot = super().began(run)
        claim = self._runs[run.job][1] if run.job in self._runs else self._claim(run)
        if run.owner.key[0] and not run.is_unscheduled and claim.rank != Rank.ENDED_LATE:
            self._note_presence(run.owner._replace(labels=()), claim)
        return slot

    def _note_presence(self, owner: Owner, claim: Claim) -> None:
        name = owner.key[0]
        before = self._held.pop(name, {})
        claims = {one.job: one for one in (*before.values(), claim)}
        held = {
            slot: one
            for slot, one in assign(claims.values(), {}).items()
            if slot > self._settled[0] and (slot in before or len(self._present[slot]) < MAX_OWNERS)
        }
        for slot in before.keys() - held.keys():
            self._present[slot].pop(name, None)
        for slot in held:
            self._present[slot][name] = owner
        self._has_late_report |= any(slot <= self.upto for slot in held.keys() ^ before.keys())
        if held:
            self._held[name] = held

    def misses(self, log_time: int, blind_until: int = 0) -> list[tuple[int, Owner | None]]:
        """See `Timetable`. A slot without any run is one miss of the whole contract."""
        found = super().misses(log_time, blind_until)
        if self._has_late_report:
            self._has_late_report = False
            self._known = self._settled[1]
            self._decided = {}
        for slot in sorted(slot for slot in self._present.keys() - self._decided.keys() if slot <= self.upto):
            reported = self._reported[slot]
            present = self._present[slot]
            absent = self._missing(slot, present) if present and slot >= self.counts_from else []
            missing = [owner for owner in absent if owner.key[0] not in reported]
            found += [(slot, owner) for owner in missing if slot - self.grace > blind_until]
            reported.update(owner.key[0] for owner in missing)
            self._decided[slot] = self._known
        for slot in list(self._decided)[:-_MAX_REVISED]:
            self._settled = (slot, self._decided.pop(slot))
            for name in self._present.pop(slot):
                del self._held[name][slot]
                if not self._held[name]:
                    del self._held[name]
            self._reported.pop(slot, None)
        return sorted(found, key=lambda miss: miss[0])

    def wake_time(self) -> int:
        """See `Timetable`. After a late report, the decided slots are checked again at once."""
        return self.upto if self._has_late_report else super().wake_time()

    def _placed(self, run: StartedRun, claim: Claim) -> Placed:
        """A late report shares its slot with another series' run, because it may have a placeholder of its own."""
        placed = super()._placed(run, claim)
        if placed.slot or not claim.slots or claim.rank == Rank.ENDED_LATE:
            return placed
        slot = claim.slots[0]
        holder = self._runs.get(self._filled[slot].job) if slot in self._filled else None
        is_shared = holder is None or holder[0].owner.key[0] != run.owner.key[0]
        return Placed(run, slot) if is_shared and run.reported >= self.closes_at(slot) else placed

    def _missing(self, slot: int, present: dict[str, Owner]) -> list[Owner]:
        known = self._known
        absent = {name: note for name, note in known.items() if name not in present}
        expected = sorted(name for name, note in absent.items() if note.since)
        for name in sorted(present.keys() - known.keys()):
            at = bisect_left(expected, name)
            for replaced in get_close_matches(name, expected[max(at - _NEIGHBOURS, 0) : at + _NEIGHBOURS], 1, 0.0):
                expected.remove(replaced)
                absent[replaced] = absent[replaced]._replace(since=0)
        previous = max((note.last for note in known.values()), default=0)
        absent = {name: note for name, note in absent.items() if note.since or note.last < previous}
        aged = [name for name, note in absent.items() if self._has_aged(note, slot)]
        self._aged += aged
        absent = {name: note for name, note in absent.items() if name not in aged}
        together = Counter(known[name].last for name in present if name in known)
        slot_ms = slot // NS_PER_MS
        self._known = dict(absent)
        room = _MAX_NAME_BYTES - sum(len(ascii(note.owner)) for note in absent.values())
        for name, owner in present.items():
            before = known.get(name)
            is_expected = before is not None and (before.since or together[before.last] > 1)
            if (room := room - len(ascii(owner))) > 0:
                self._known[name] = OwnerNote(owner, slot_ms, (before and before.since) or slot_ms * bool(is_expected))
        self.is_changed = True
        return [note.owner for note in absent.values() if note.since]

    def _has_aged(self, note: OwnerNote, slot: int) -> bool:
        last = note.last * NS_PER_MS
        return slot > max(last + SILENCE, next(islice(self.schedule.slots(last), SILENT_SLOTS - 1, None), NEVER))

"""Finds the missed slots and the jobs of a contract that are close enough in time to be one run."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from finality.calendar.compiled import is_rolling, schedule_of
from finality.calendar.pattern import ScheduleError
from finality.index.counting_rules import counts_as_release_1_2
from finality.index.database import Database, sql_list
from finality.index.runs import LATEST
from finality.index.series_members import DAY
from finality.index.slot_keys import owner_suffix, request_ids, slot_key
from finality.index.timeline.adapter.executions import ContractOf
from finality.index.timeline.intervals import MAX_MOVE, Rolling
from finality.index.timeline.records import Execution
from finality.index.timeline.slots import is_attempt_of, slot_of
from finality.index.verdict_table import decode_verdict

_LONGEST_DELAY = 7 * DAY  # between a miss and its rerun
_MAX_MISSES = 1_000  # An unlisted rerun is compared with this many of its contract's latest misses.
_MAX_LISTED = 200  # A list of missed slots comes from this many of the latest placeholders.
_OWN = "where tenant = ? and contract = ?"
_JOBS = "select jobs.id, series, at, counted from kinds indexed by kinds_by_contract cross join jobs indexed by"
_NEAR = (
    f"{_JOBS} jobs_by_period on kind = kinds.id {_OWN} and counted between ? and ? "
    f"union {_JOBS} jobs_by_kind_time on kind = kinds.id {_OWN} and at between ? and ? "
    f"union select job, series, at, counted from verdicts {_OWN} and counted between ? and ?"
)
_Place = tuple[str, str]  # the tenant and the name of a contract
_Times = tuple[int, int | None, int, int]  # a job's ID and series, its start, and its time in reports


def jobs_near(base: Database, place: _Place, runs: Sequence[tuple[int | None, Execution]]) -> Iterator[_Times]:
    """Yield the jobs that may belong to the missed slots among these runs, each of which comes with its series."""
    slots = [(run.empty_slot, series) for series, run in runs if run.empty_slot is not None]
    is_any_series = not all(slot.is_of_member for slot, _ in slots)
    wanted = {series for _, series in slots}
    spans: list[list[int]] = []
    for since, until in sorted((slot.since, slot.closes) for slot, _ in slots):
        if spans and since <= spans[-1][1]:
            spans[-1][1] = max(until, spans[-1][1])
        else:
            spans.append([since, until])
    for found in base.execute_each(_NEAR, [(*place, *span) * 3 for span in spans]):
        yield from (row for row in found if is_any_series or row[1] in wanted)


def span_of(slot: Execution) -> tuple[int, int] | tuple[None, None]:
    """Return the time in which another job can change the verdict on a missed slot."""
    if (empty := slot.empty_slot) is None:
        return None, None
    return slot.silent_since or empty.since, min(empty.closes + MAX_MOVE * slot.interval, LATEST)


def jobs_in_silence(base: Database, place: _Place, series: int | None, slot: Execution) -> set[int]:
    """Return the jobs that can move an interval's placeholder or make it void. Earlier placeholders cannot."""
    assert slot.empty_slot is not None
    since, until = span_of(slot)
    is_other = "and (state != 'missed' or counted >= ?)"
    if slot.empty_slot.is_of_member:
        sql = f"select id from jobs indexed by jobs_by_series where series = ? and at between ? and ? {is_other}"
        # Under `successEvery`, a run can start before the silence in which it succeeds.
        earliest = (since or 0) - max(slot.interval, slot.slot - slot.empty_slot.since)
        return {job for (job,) in base.execute(sql, (series, earliest, until, slot.slot))}
    jobs = "select jobs.id from kinds indexed by kinds_by_contract cross join jobs indexed by"
    sql = (
        f"{jobs} jobs_by_period on kind = kinds.id {_OWN} and counted between ? and ? {is_other} "
        f"union {jobs} jobs_by_kind_time on kind = kinds.id {_OWN} and at between ? and ? {is_other}"
    )
    return {job for (job,) in base.execute(sql, (*place, since, until, slot.slot) * 2)}


def rolling_schedule(slot: Execution, contract_of: ContractOf) -> Rolling:
    """Return the schedule of an interval's placeholder. After an edit, only its interval and grace period are known."""
    assert slot.empty_slot is not None
    plain = _PlainIntervals(slot.interval, slot.empty_slot.closes - slot.slot)
    contract = contract_of(slot.contract[1])
    if contract is not None and contract.expect is not None and is_rolling(contract.expect):
        with suppress(ScheduleError):
            schedule = schedule_of(contract.expect)
            if (schedule.interval, schedule.grace) == (plain.interval, plain.grace):
                return schedule
    return plain


@dataclass
class _PlainIntervals:
    interval: int
    grace: int

    def due_after(self, previous: int, after: int = 0) -> int:
        return previous + (max(0, after - previous) // self.interval + 1) * self.interval


def derived_slots(base: Database, place: _Place) -> dict[str, int]:
    """Return the slot that each of a contract's latest placeholders stands for, or 0 if a run was on time for it."""
    sql = f"select job, verdict from verdicts {_OWN} and until is not null order by until desc limit {_MAX_LISTED}"
    rows = base.execute(sql, place).fetchall()
    followers = base.execute(f"select verdict from verdicts where lead in ({sql_list(job for job, _ in rows)})")
    runs = {late.partner: late.execution for late in (decode_verdict(text) for (text,) in followers)}
    found = {}
    for verdict in (decode_verdict(text) for _, text in rows):
        own = verdict.execution
        if own.empty_slot is not None and not own.request:
            is_filled = verdict.is_void or (own.job in runs and runs[own.job].is_punctual_for(own.empty_slot))
            found[own.job] = 0 if is_filled else verdict.moved_slot or own.slot
    return found


def void_slots(base: Database, place: _Place, run: Execution) -> list[str]:
    """Return the keys of the slots that a run may have made void."""
    sql = f"select verdict from verdicts {_OWN} and until >= ? and since <= ? and missed is null"
    found = base.execute(sql, (*place, run.first_start, max(run.first_start, run.attempts[-1].at)))
    return [verdict.execution.job for (text,) in found if (verdict := decode_verdict(text)).is_void]


class MissedSlots:
    """The missed slots and unlisted reruns of a contract around the times of some of its jobs.

    `intervals` has the placeholders of rolling schedules that those jobs may have moved.
    """

    def __init__(self, base: Database, place: _Place, jobs: Sequence[_Times], contract_of: ContractOf) -> None:
        self.place = place
        self._base = base
        self._jobs = jobs
        self._contract_of = contract_of
        self._reruns: list[int] = []
        self._by_series = defaultdict[int | None, list[tuple[int, int, int, Execution]]](list)
        self._longest = 0
        self._loaded: set[int] = set()
        self.intervals: list[int] = []
        changed_series = {job[1] for job in jobs}
        first = min(min(job[2:]) for job in jobs)
        last = max(max(job[2:]) for job in jobs)
        sql = f"select since, job, series, verdict from verdicts {_OWN} and until >= ? and since <= ?"
        for since, job, series, text in base.execute(sql, (*place, first, min(last + _LONGEST_DELAY, LATEST))):
            if since > last and '"make-up"' not in text:
                continue
            slot = decode_verdict(text).execution
            empty = slot.empty_slot
            assert empty is not None
            self._by_series[series if empty.is_of_member else None].append((empty.closes, empty.since, job, slot))
            self._longest = max(self._longest, empty.closes - empty.since)
            self._loaded.add(job)
            self._reruns += [job] * bool(slot.request)
            if empty.is_interval and (series in changed_series or not empty.is_of_member):
                self.intervals.append(job)
        for slots in self._by_series.values():
            slots.sort(key=lambda row: row[:3])

    def candidates(self, followers: Container[int]) -> list[int]:
        """Return the jobs whose lead may have changed. Those in `followers` have one already."""
        if not self._by_series:
            return []
        near = {
            job
            for job, series, *times in self._jobs
            if job in followers or any(other != job for other, _ in self._near(series, times))
        }
        return sorted(near.union(self._reruns))

    def may_replace(self, lead: int | None) -> bool:
        """Whether `lead_of` considers a run's current slot. An unchanged run can be near a slot other than its own."""
        return lead is None or lead in self._loaded

    def lead_of(self, run: Execution, series: int | None, times: Sequence[int]) -> int | None:
        """Return the ID of the missed slot that a run belongs to, or of the miss for which it is an unlisted rerun."""
        if run.request:
            found = self._originals.get(run.request)
            if found is None or not is_attempt_of(run, found[1]):
                return None
            counts_alone = run.has_ended and not found[1].is_in_gap and counts_as_release_1_2(self._base)
            return None if counts_alone else found[0]
        slots = dict(self._near(series, times))
        requests: list[str] = []
        contract = self._contract_of(run.contract[1]) if any(slot.request for slot in slots.values()) else None
        if contract is not None and contract.expect is not None and run.slot:
            declared = tuple(label for label in run.member.labels if label[0] in contract.split_by)
            suffix = f"~{owner_suffix(run.series, declared)}" if contract.expect.per == "series" else ""
            requests = request_ids(slot_key(contract, run.slot) + suffix, contract)
        chosen = slot_of(run, slots.values(), requests)
        return next((job for job, slot in slots.items() if slot is chosen), None)

    def _near(self, series: int | None, times: Sequence[int]) -> Iterator[tuple[int, Execution]]:
        for slots in (self._by_series.get(key, []) for key in {None, series}):
            for time in times:
                first = bisect_left(slots, (time,))
                last = bisect_left(slots, (time + self._longest + 1,))
                yield from ((job, slot) for _, since, job, slot in slots[first:last] if since <= time)

    @cached_property
    def _originals(self) -> dict[str, tuple[int, Execution]]:
        """The contract's latest misses, by the IDs of the requests that its compensations can make for them."""
        found: dict[str, tuple[int, Execution]] = {}
        sql = f"select job, verdict from verdicts {_OWN} and missed is not null order by counted desc limit ?"
        for job, text in self._base.execute(sql, (*self.place, _MAX_MISSES)).fetchall():
            miss = decode_verdict(text).execution
            if (contract := self._contract_of(miss.contract[1])) is not None:
                found |= dict.fromkeys(request_ids(miss.job, contract), (job, miss))
        return found

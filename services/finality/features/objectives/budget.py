"""The error budget of an objective, and how fast recent runs use it.

The budget of a contract with a schedule is sized by the number of its slots.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fractions import Fraction
from functools import lru_cache
from itertools import pairwise, takewhile
from typing import NamedTuple

from msgspec.structs import replace

from finality.calendar.compiled import schedule_of
from finality.calendar.days_off import local_time
from finality.clock import rfc3339
from finality.core.contracts.contract import Contract
from finality.core.contracts.document import Expect, Objective
from finality.core.contracts.quantity import format_duration, parse_duration
from finality.features.objectives.documents import Burn, ObjectiveStatus
from finality.features.schedules.validation_and_slots import fault_of, slots
from finality.index.count_outcomes import Counted
from finality.index.read_index import IndexReader
from finality.index.report_queries import PeriodJobs
from finality.index.series_members import DAY

# The parts into which the objective's window is divided, and the share of the budget whose use in one part alerts.
# For 30 days, these are 2 % in an hour, 5 % in six hours and 10 % in three days.
_WINDOWS = ((720, Fraction(2, 100)), (120, Fraction(5, 100)), (10, Fraction(10, 100)))
_SHORT = 12  # The alert ends when the last twelfth of a window has recovered.
_SECOND = 10**9


class Tally(NamedTuple):
    """The numbers of runs that met and missed a contract, for its objective."""

    met: int
    missed: int

    @classmethod
    def of(cls, counts: Mapping[Counted, int]) -> Tally:
        """Build a tally from the job index's run counts by outcome."""
        missed = sum(count for kind, count in counts.items() if kind.is_miss)
        return cls(counts.get(Counted("SATISFIED", False), 0), missed)

    @property
    def attained(self) -> float | None:
        """The percentage of runs that met the contract, rounded down so that a miss never shows as 100."""
        return 10**6 * self.met // sum(self) / 10**4 if sum(self) else None

    def budget(self, target: Fraction) -> Fraction:
        """How many of these runs may miss."""
        return (1 - target) * sum(self)

    def rate(self, target: Fraction) -> Fraction | None:
        """The burn rate: the number of misses divided by the error budget, or None without runs."""
        return self.missed / self.budget(target) if sum(self) else None


def target_of(objective: Objective) -> Fraction:
    """The share of runs that should meet the contract."""
    return Fraction(objective.met[:-1]) / 100


def status_of(jobs: IndexReader, contract: Contract, now: int, ignored: Sequence[int] = ()) -> ObjectiveStatus:
    """The state of a contract's objective at a time. Raises `Retry` if the index is busy.

    `ignored` has the times of misses that the burn rates leave out.
    """
    assert contract.objective is not None
    target = target_of(contract.objective)
    over = parse_duration(contract.objective.over)
    lengths = [over // parts // _SECOND * _SECOND for parts, _ in _WINDOWS]
    starts = [now - length for length in (over, *lengths, *(length // _SHORT for length in lengths))]
    whole, *recent = map(Tally.of, jobs.outcomes_since((contract.tenant, contract.name), starts, now + 1))
    recent = [
        Tally(met, max(0, missed - sum(time >= start for time in ignored)))
        for start, (met, missed) in zip(starts[1:], recent, strict=True)
    ]
    expected = _expected_runs(jobs, contract, now, over)
    budget = (1 - target) * max(sum(whole), expected or 0)
    burns = []
    for (parts, share), length, long, short in zip(_WINDOWS, lengths, recent, recent[len(lengths) :], strict=False):
        threshold = min(share * parts, 1 / (1 - target))  # A lenient objective cannot burn faster than that.
        rate = long.rate(target)
        is_much = long.missed >= share * budget  # One miss in a quiet hour is a high rate, but not much.
        firing = rate is not None and rate >= threshold and is_much
        if firing and (lately := short.rate(target)) is not None:
            firing = lately >= threshold
        elif firing:  # A rare job's alert must not return when its last success leaves the short window.
            firing = not _has_met_since_last_miss(jobs, contract, (now - length, now + 1))
        burns.append(
            Burn(
                window=format_duration(length),
                met=long.met,
                missed=long.missed,
                rate=None if rate is None else round(float(rate), 2),
                threshold=round(float(threshold), 2),
                firing=firing,
            )
        )
    return ObjectiveStatus(
        tenant=contract.tenant,
        contract=contract.name,
        target=float(target * 100),
        over=contract.objective.over,
        met=whole.met,
        missed=whole.missed,
        attained=whole.attained,
        budget=round(float(budget), 4),
        remaining=round(float(1 - whole.missed / budget), 4) if sum(whole) else None,
        burns=burns,
        expected=expected,
        since=_exact_time(starts[0]),
        until=_exact_time(now + 1),
    )


def _exact_time(time_ns: int) -> str:
    """Format a time to the nanosecond, so that a list of the window's runs has exactly those that were counted."""
    seconds, fraction = divmod(max(0, time_ns), _SECOND)
    return f"{rfc3339(seconds * _SECOND).removesuffix('Z')}.{fraction:09}Z"


def _has_met_since_last_miss(jobs: IndexReader, contract: Contract, span: tuple[int, int]) -> bool:
    place = (contract.tenant, contract.name)
    missed_at = max((time for time, _ in jobs.misses(place, span, 1)), default=0)
    return Tally.of(jobs.outcomes_since(place, [max(span[0], missed_at + 1)], span[1])[0]).met > 0


def _expected_runs(jobs: IndexReader, contract: Contract, now: int, over: int) -> int | None:
    if contract.expect is None:
        return None
    until = now - now % (3_600 * _SECOND)  # The count can then be reused for an hour.
    slots = budget_slots(contract.expect, max(1, until - over), until)
    place = (contract.tenant, contract.name)
    if contract.expect.per != "series":
        return slots
    return slots * max(1, len(jobs.ask(lambda base: PeriodJobs(base, (now - over, now + 1)).series(place))))


def budget_slots(expect: Expect, since: int, until: int) -> int:
    """The slots of a whole period, as if the schedule had also applied before its `startAt`."""
    start = min(max(since, _start_of(expect)), until)
    return count_slots(replace(expect, start_at=None), since, start) + count_slots(expect, start, until)


def due_slots(expect: Expect, since: int, until: int, now: int) -> int:
    """The slots of a period whose grace period has ended."""
    if fault_of(expect)[0]:
        return 0
    return count_slots(expect, max(since, _start_of(expect)), min(until, now - schedule_of(expect).grace))


def _start_of(expect: Expect) -> int:
    if not expect.start_at or fault_of(expect)[0]:
        return 0
    return local_time(expect.start_at, schedule_of(expect).zone, "startAt")


@lru_cache(4_096)
def count_slots(expect: Expect, since: int, until: int) -> int:
    """The slots from `since` until before `until`. A schedule that this machine cannot evaluate has none."""
    if until <= since or fault_of(expect)[0]:
        return 0
    if (schedule := schedule_of(expect)).is_rolling:
        return (until - since) // schedule.interval
    bounds = (since, *range(since - since % DAY + DAY, until, DAY), until)
    return sum(_count_day(expect, *day) for day in pairwise(bounds))


@lru_cache(32_768)  # A rolling window shares its whole days with the previous one.
def _count_day(expect: Expect, since: int, until: int) -> int:
    return sum(1 for _ in takewhile(lambda slot: slot < until, slots(expect, since - 1)))

"""The SQL that counts a contract's runs by their verdicts, at the time at which they ended.

An open run counts only if it is a miss, and then at the time at which it exceeded its limit.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from finality.index.database import Database, sql_list
from finality.index.job_query import MISS, OPEN, CountedRuns
from finality.index.places import place_of
from finality.index.rows import Row, kept_rows
from finality.index.runs import LATEST
from finality.index.verdict_table import IS_PLAIN

_SKEW = 3_600 * 10**9  # `count_since` skips the runs that were certified this long before its first start.
_OWN = "where tenant = ? and contract = ?"
_VERDICTS = f"from verdicts {_OWN} and counted >= ? and counted < ?"
_RUNS = (
    f"from (select jobs.id as job, 0 as number, outcome, (flags & {MISS}) > 0 as miss, ended as time "
    f"from kinds indexed by kinds_by_contract cross join jobs indexed by jobs_by_kind on kind = kinds.id {_OWN} "
    f"and outcome != '' and place >= ? and ended >= ? and ended < ? and {IS_PLAIN} "
    f"union all select job, number, outcome, category = 'missed', counted {_VERDICTS} "
    "and category not in ('', 'open')) as runs"
)


class Counted(NamedTuple):
    """The key by which runs are counted. An open run has the outcome OPEN."""

    outcome: str
    is_miss: bool


def count_since(base: Database, contract: tuple[str, str], starts: Sequence[int], until: int) -> list[Counter[Counted]]:
    """Count the runs from each of `starts` up to `until`. `contract` is the tenant and the name."""
    sums = ", ".join(f"count(*) filter (where time >= {start:d})" for start in starts)
    rows = base.execute(f"select outcome, miss, {sums} {_RUNS} group by 1, 2", _values(contract, min(starts), until))
    counts = {Counted(outcome or OPEN, bool(miss)): numbers for outcome, miss, *numbers in rows}
    return [Counter({kind: numbers[at] for kind, numbers in counts.items()}) for at in range(len(starts))]


def find_misses(base: Database, contract: tuple[str, str], span: tuple[int, int], limit: int) -> list[tuple[int, Row]]:
    """Return the time and the last entry of the missed runs that count in a span, newest first."""
    sql = f"select counted, job, number {_VERDICTS} and category = 'missed' order by counted desc, job limit ?"
    found = base.execute(sql, (*contract, max(0, span[0]), min(span[1], LATEST), limit)).fetchall()
    return [(time, row) for time, job, number in found for row in kept_rows(base, job) if row.number == number]


def counted_sql(wanted: CountedRuns, columns: str = "job") -> tuple[str, tuple[object, ...]]:
    """Return the SQL and the values that select the runs which `count_since` counts as met or as missed."""
    condition = "miss" if wanted.is_miss else "outcome = 'SATISFIED' and not miss"
    return f"select {columns} {_RUNS} where {condition}", _values(wanted.contract, *wanted.span)


def counted_entries(base: Database, wanted: CountedRuns, jobs: Sequence[int]) -> dict[int, list[int]]:
    """Return the last entry's number of each counted run of these jobs, except for plain jobs.

    A key that was used again has several runs, and its latest one may not be among those that are counted.
    """
    sql, values = counted_sql(wanted, "job, number")
    found: dict[int, list[int]] = {}
    for job, number in base.execute(f"{sql} and number > 0 and job in ({sql_list(jobs)})", values):
        found.setdefault(job, []).append(number)
    return found


def counted_rows(base: Database, wanted: CountedRuns, rows: Sequence[Row]) -> list[Row]:
    """Replace the latest entry of each job with the last entries of its counted runs, newest first."""
    numbers = counted_entries(base, wanted, [row.id for row in rows])
    found: list[Row] = []
    for row in rows:
        own = numbers.get(row.id, [row.number])
        found += [row] if own == [row.number] else [one for one in kept_rows(base, row.id)[::-1] if one.number in own]
    return found


def _values(contract: tuple[str, str], since: int, until: int) -> tuple[object, ...]:
    span = (max(0, since), min(until, LATEST))
    return *contract, place_of((span[0] - _SKEW) // 10**6, 0), *span, *contract, *span

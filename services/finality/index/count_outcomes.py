"""The SQL that counts and lists a contract's outcomes by the time at which the runs ended.

An amendment replaces a job's row, so these counts follow corrections. The queries read only the contract's own jobs.
An open run counts only if it is a miss, and then at the time at which it exceeded its limit.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Literal, NamedTuple

from finality.index.database import Database, Rows
from finality.index.job_query import MISS, OPEN
from finality.index.tables import place_of

__all__ = ["Counted", "Group", "count_since", "find_ended"]

_SKEW = 3_600 * 10**9  # `count_since` skips the runs that were certified this long before its first start.
_LATEST = 2**63 - 1
_OWN = "from kinds cross join jobs indexed by jobs_by_kind on kind = kinds.id where tenant = ? and contract = ?"
_RUNS = (
    f"from (select jobs.id as id, outcome, (flags & {MISS}) > 0 as miss, ended as time {_OWN} "
    "and outcome != '' and place >= ? "
    f"union all select jobs.id, '{OPEN}', true, missed {_OWN} and outcome = '' and (flags & {MISS}) > 0) as runs "
    "where time >= ? and time < ?"
)
Group = Literal["all", "met", "missed", "cancelled"]
_GROUPS = {
    "all": "true",
    "met": "outcome = 'SATISFIED'",
    "missed": "miss",
    "cancelled": "outcome != 'SATISFIED' and not miss",
}


class Counted(NamedTuple):
    """The key by which runs are counted. An open run has the outcome OPEN."""

    outcome: str
    is_miss: bool


def count_since(base: Database, contract: tuple[str, str], starts: Sequence[int], until: int) -> list[Counter[Counted]]:
    """Count the runs from each of `starts` up to `until`. `contract` is the tenant and the name."""
    sums = ", ".join(f"count(*) filter (where time >= {start:d})" for start in starts)
    values = _values(contract, min(starts), until, min(starts) - _SKEW)
    rows = base.execute(f"select outcome, miss, {sums} {_RUNS} group by 1, 2", values)
    counts = {Counted(outcome, bool(miss)): numbers for outcome, miss, *numbers in rows}
    return [Counter({kind: numbers[at] for kind, numbers in counts.items()}) for at in range(len(starts))]


def find_ended(base: Database, contract: tuple[str, str], span: tuple[int, int], group: Group, limit: int) -> Rows:
    """Return the rows of a group of the counted runs, newest first. A `limit` of -1 returns all."""
    sql = f"select id {_RUNS} and {_GROUPS[group]} order by time desc, id limit ?"
    return base.execute(sql, (*_values(contract, *span), _LATEST if limit < 0 else limit))


def _values(contract: tuple[str, str], since: int, until: int, certified: int = 0) -> tuple[object, ...]:
    return (*contract, place_of(certified // 10**6, 0), *contract, max(0, since), min(until, _LATEST))

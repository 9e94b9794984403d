"""Counts runs and misses by the value of one label and by time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from heapq import nsmallest
from itertools import compress

from finality.features.causes.documents import HeatMap, HeatRow, iso_time
from finality.features.causes.host_lists import is_host_label, members_of
from finality.features.causes.run_table import NO_TIME, RunTable

__all__ = ["heat_map"]

_ROWS, _COLUMNS = 20, 36
_STEPS_S = (1, 5, 15, 60, 300, 900, 1_800, 3_600, 2 * 3_600, 6 * 3_600, 12 * 3_600, 86_400, 7 * 86_400)


def _counts(values: Iterable[str | None], members: Callable[[str], tuple[str, ...]]) -> Counter[str]:
    found = Counter[str]()
    for value, count in Counter(values).items():
        for member in () if value is None else members(value):
            found[member] += count
    return found


def heat_map(table: RunTable, label: str) -> HeatMap:
    """Count runs and misses over time for the label's values with the most misses.

    Runs without an end time are left out.
    """
    times = [time for time in table.ended if time != NO_TIME]
    if not times:
        return HeatMap(label=label, times=[], rows=[], more=0)
    least, most = min(times), max(times)
    wanted = (most - least) // (_COLUMNS - 1) // 10**9 + 1
    step = 10**9 * next((step for step in _STEPS_S if step >= wanted), -(-wanted // 86_400) * 86_400)
    first = least // step * step
    columns = (most - first) // step + 1
    values = table.values_of(label)
    members = members_of if is_host_label(label) else lambda value: (value,)
    jobs, missed = _counts(values, members), _counts(compress(values, table.missed), members)
    shown = nsmallest(_ROWS, jobs, key=lambda value: (-missed[value], -jobs[value], value))
    rows = {value: HeatRow(value=value, jobs=[0] * columns, missed=[0] * columns) for value in shown}
    for value, time, flag in zip(values, table.ended, table.missed, strict=True):
        for member in members(value) if value is not None and time != NO_TIME else ():
            if member in rows:
                rows[member].jobs[(time - first) // step] += 1
                rows[member].missed[(time - first) // step] += flag
    bounds = [iso_time(first + column * step) for column in range(columns + 1)]
    return HeatMap(label=label, times=bounds, rows=list(rows.values()), more=len(jobs) - len(shown))

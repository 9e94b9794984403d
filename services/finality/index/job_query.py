"""The filters and the cursor of a query for a list of jobs."""

from __future__ import annotations

import re
from typing import Literal, NamedTuple
from urllib.parse import quote

from finality.core.errors import UsageError
from finality.core.jobs.outcome import OUTCOMES

OPEN = "OPEN"  # the outcome filter for jobs without an outcome
RERUNS = "(rerun)"  # replaces the contract in the `Kind` of a rerun; no contract can have this name
# The flags of a `Kind`: its jobs are open with an overdue requirement, or they are misses.
DUE = 1
MISS = 2
_ENCODED = re.compile(r"%[0-9A-Fa-f]{2}")
_IN_KEYS = "-._~:@!$'()*+,;=/"
CURSOR = "^[0-7][0-9a-f]{15}-[0-9a-f]{1,12}$"
_CURSOR = re.compile(CURSOR)


class Cursor(NamedTuple):
    """The last job of a page.

    `place` is its position in the order of changes, or its event time if the page is sorted by that. `row` breaks ties.
    """

    place: int
    row: int


class CountedRuns(NamedTuple):
    """The runs that an objective counts as met or as missed. `span` is in ns, and excludes its end."""

    contract: tuple[str, str]  # the tenant and the name
    span: tuple[int, int]
    is_miss: bool


class JobQuery(NamedTuple):
    """The filters of a job list. A job must match all of them. A filter that is "" or None is not applied.

    - `tenants`: the tenants that the caller may see, or None for all.
    - `outcome`: one of the five outcomes, or `OPEN`.
    - `owing`: the job is open and has an overdue requirement (its delta is due).
    - `since`, `until`: bounds on the time when it ended, in ns UTC. `until` is excluded.
    - `text`: any part of its key.
    - `phrase`: the same search as `searchable` text, which may instead be part of its name, series or message.
    - `series`: see `StoredRun.group`. `ungrouped` selects the jobs that are in no series.
    - `labels`: each as `name=value`.
    - `parent`: the key of its parent job.
    - `unmet`: it is a miss or overdue.
    - `order`: by latest change, or by event time (`StoredRun.began`).
    - `hidden`: the tenant and name of each series whose runs are left out. Counts ignore it.
    - `state`: as in `StoredRun.state`, except that the open jobs in `succeeded` have that state.
    - `ids`: the rows of the only jobs that can match.
    - `text_ids`, `text_labels`: these jobs, and those that have all of these labels, match the text too.
    """

    tenants: frozenset[str] | None = None
    tenant: str = ""
    source: str = ""
    contract: str = ""
    outcome: str = ""
    owing: bool | None = None
    since: int | None = None
    until: int | None = None
    text: str = ""
    phrase: str = ""
    series: str = ""
    ungrouped: bool = False
    labels: tuple[str, ...] = ()
    parent: str = ""
    unmet: bool = False
    order: Literal["change", "time"] = "change"
    hidden: frozenset[tuple[str, str]] = frozenset()
    state: str = ""
    succeeded: frozenset[int] = frozenset()
    counted: CountedRuns | None = None
    ids: frozenset[int] | None = None
    text_ids: frozenset[int] = frozenset()
    text_labels: tuple[str, ...] = ()

    def alternatives(self) -> list[JobQuery]:
        """Return queries without `text_ids` and `text_labels` that together match the same jobs as this one."""
        plain = self._replace(text_ids=frozenset(), text_labels=())
        textless = plain._replace(text="", phrase="")
        found = [plain]
        if self.text_ids:
            found.append(textless._replace(ids=self.text_ids if self.ids is None else self.text_ids & self.ids))
        if self.text_labels:
            found.append(textless._replace(labels=self.labels + self.text_labels))
        return found


def text_of(typed: str) -> str:
    """Percent-encode search text as job keys are encoded. Text that already contains an escape keeps its `%`."""
    return quote(typed, safe=_IN_KEYS + "%" if _ENCODED.search(typed) else _IN_KEYS, errors="replace")


def encode_cursor(cursor: Cursor) -> str:
    """Encode a cursor for use in a URL."""
    return f"{cursor.place:016x}-{cursor.row:x}"


def decode_cursor(text: str) -> Cursor:
    """Parse a cursor. Raises `UsageError` if it is malformed."""
    if _CURSOR.fullmatch(text) is None:
        raise UsageError("the cursor is not valid; use the value of 'next' from the previous page")
    place, row = text.split("-")
    return Cursor(int(place, 16), int(row, 16))


assert OPEN not in OUTCOMES

"""What somebody asks of the list of jobs."""

from __future__ import annotations

import re
from typing import Literal, NamedTuple
from urllib.parse import quote

from finality.core.errors import UsageError
from finality.core.jobs.outcome import OUTCOMES

__all__ = ["CURSOR", "DUE", "MISS", "OPEN", "RERUNS", "Cursor", "JobQuery", "decode_cursor", "encode_cursor", "text_of"]

OPEN = "OPEN"  # stands for jobs without an outcome
RERUNS = "(rerun)"  # takes the place of the contract in the kind of a rerun; no contract can have this name
DUE, MISS = 1, 2  # The flags of a kind say that its jobs are open with a due delta, and that they are misses.
_ENCODED = re.compile(r"%[0-9A-Fa-f]{2}")
_IN_KEYS = "-._~:@!$'()*+,;=/"
CURSOR = "^[0-7][0-9a-f]{15}-[0-9a-f]{1,12}$"
_CURSOR = re.compile(CURSOR)


class Cursor(NamedTuple):
    """The last job of a page: its place (or its event time, in that order), and its row to break ties."""

    place: int
    row: int


class JobQuery(NamedTuple):
    """Conditions that a job must meet, all of them; "" and None ask for nothing.

    tenants: those whose jobs exist for who asks, None = everybody's. outcome: one of the five, or OPEN. owing: it is
    open and its delta is due. since, until: when it ended, ns UTC, the latter excluded. text: any part of its key.
    phrase: the same search as `searchable` text, which may instead be part of its name, series or message.
    series: see `Run.group`. ungrouped: it is in no series. labels: each as `name=value`. parent: a job's key.
    unmet: it is a miss or overdue. order: by latest change, or by event time (`Run.began`).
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


def text_of(typed: str) -> str:
    """Text as it stands in keys, which are percent-encoded; so it may be a piece of one already."""
    return quote(typed, safe=_IN_KEYS + "%" if _ENCODED.search(typed) else _IN_KEYS, errors="replace")


def encode_cursor(cursor: Cursor) -> str:
    """As it stands in addresses."""
    return f"{cursor.place:016x}-{cursor.row:x}"


def decode_cursor(text: str) -> Cursor:
    """Raises `UsageError` for what no page gave."""
    if _CURSOR.fullmatch(text) is None:
        raise UsageError("the cursor is not valid; use the value of 'next' from the previous page")
    place, row = text.split("-")
    return Cursor(int(place, 16), int(row, 16))


assert OPEN not in OUTCOMES

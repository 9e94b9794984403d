"""Maps API pages and lists of objects one entry at a time, so that an invalid entry does not affect the others."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

import msgspec

from finality.core.errors import Rejected
from finality.core.event import Event
from finality.sources.base import NOTHING, Mapped
from finality.sources.reading.top_level_fields import Members, members

_page = msgspec.json.Decoder(list[msgspec.Raw])


def first_members(value: bytes) -> Members:
    """Return the top-level fields of a record or of a list's first entry. The result is empty for other input."""
    while value[:64].lstrip()[:1] == b"[":
        try:
            value = bytes(_page.decode(value)[0])
        except msgspec.DecodeError, RecursionError, UnicodeDecodeError, IndexError:
            break
    return members(value)


def _flat(items: Iterable[Any]) -> Iterator[Any]:
    """Yield the entries of a page, or of a list of pages."""
    for item in items:
        if type(item) is list:
            yield from item
        else:
            yield item


def map_items(items: Iterable[Any], one: Callable[[dict[str, Any]], Mapped], whole: Mapped = NOTHING) -> Mapped:
    """Map each entry and append the results to `whole`. An invalid entry is reported as `item:CODE`.

    Raises `Rejected` if an entry is invalid and there are no events at all.
    """
    events: list[Event] = list(whole.events)
    unknown: list[str] = list(whole.unknown)
    refused: Rejected | None = None
    for item in _flat(items):
        try:
            if type(item) is not dict:
                raise Rejected("NOT_AN_OBJECT", "an entry of the list is no object")
            mapped = one(item)
        except Rejected as error:
            refused = error
            unknown.append(f"item:{error.code}")
        else:
            events.extend(mapped.events)
            unknown.extend(mapped.unknown)
    if refused is not None and not events:
        raise refused
    return Mapped(tuple(events), tuple(unknown))


def rows_of(box: dict[str, Any], name: str) -> list[dict[str, Any]]:
    """Return the objects in the list field `name`, or [] if the field is missing or is not a list."""
    rows = box.get(name)
    return [row for row in rows if type(row) is dict] if type(rows) is list else []

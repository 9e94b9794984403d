"""The source for Finality's own event format, for programs that report directly.

A record is the JSON of `finality.core.event.Event`. One in exactly that form is used as it is, and `canonical_parsing/`
reads the more lenient forms. The event then gets the same checks as in the state machine, and must fit into an input
record, so that a mistake becomes a dead letter here.

The rejection codes are those of `payload`, BAD_FIELD (an unknown field or a wrong type) and BAD_EVENT (an invalid
value). Each names the field, the value that was found, and what was expected.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from finality.core.errors import Rejected
from finality.core.event import MAX_EVENT_BYTES, Event, Precision, check_event, encode_event
from finality.core.job_key import MAX_KEY_BYTES
from finality.sources.base import Headers, Mapped, Reading, SourceSettings
from finality.sources.canonical_parsing.fields import event_fields
from finality.sources.canonical_parsing.key import PARTS, shown
from finality.sources.canonical_parsing.times import NANOSECONDS, Times
from finality.sources.reading.limits import MAX_ENTRIES
from finality.sources.reading.payload import clip, json_object, read_json
from finality.sources.reading.times import zone_of
from finality.sources.reading.top_level_fields import members

_KEY = re.compile(r"[A-Za-z0-9._~:@!$'()*+,;=-]+(?:/[A-Za-z0-9._~:@!$'()*+,;=-]+){4}", re.ASCII)
_ANY_SIZE = MAX_EVENT_BYTES + 1
_PRECISIONS = frozenset(("", *(word.value for word in Precision)))


class Canonical:
    """Reads events in Finality's own JSON format."""

    name = "canonical"
    takes = "Finality's own event JSON (schemas: event), one document a record"
    order = "revision where given, else attempt, time and phase"
    identity = "the field job: tenant/source/instance/kind/id"

    def __init__(self, settings: SourceSettings) -> None:
        """Create the adapter with the default tenant and instance of its jobs.

        Raises `UsageError` for an unknown zone.
        """
        self._home = (settings.tenant, self.name, settings.instance, "job")
        self._zone = zone_of(settings.zone)

    def looks_like(self, value: bytes, headers: Headers) -> bool:
        """Whether the record is a JSON object whose `job` is a five-part key or an object with the key's parts."""
        if b'"job"' not in value:
            return False
        top = members(value)
        if top.text("job").count("/") == 4:
            return True
        job = top.inner("job")
        return "id" in job and job.among(PARTS)

    def map(self, value: bytes, headers: Headers) -> Mapped:
        """Return the record's event. Raises `Rejected`."""
        return self.of(json_object(value), plain_size(value))

    def of(self, document: dict[str, Any], size: int = _ANY_SIZE) -> Mapped:
        """Return the event in a parsed document. `size` is the `plain_size` of its record. Raises `Rejected`."""
        event = _as_it_stands(document, size)
        if event is not None:
            return Mapped((event,))
        times = Times(self._zone)
        fields = event_fields(document, times, self._home)
        try:
            event = msgspec.convert(fields, Event)
            check_event(event)
        except msgspec.ValidationError as error:
            wanted, _, path = str(error).partition(" - at `$.")
            raise _wrong("BAD_FIELD", path.rstrip("`"), fields, wanted) from None
        except Rejected as error:
            field, _, wanted = error.detail.partition(" ")
            raise _wrong(error.code, field, fields, f"it {wanted}") from None
        _check_sizes(event)
        return Mapped((event,), tuple(times.unknown))

    def read(self, path: Path) -> Iterator[Reading]:
        """Read JSON lines or a JSON array."""
        return read_json(path)


def plain_size(value: bytes) -> int:
    """Return the size of an ASCII-only record, or else a size that forces the event to be encoded and measured."""
    return len(value) if value.isascii() and b"\\u" not in value else _ANY_SIZE


def _as_it_stands(document: dict[str, Any], size: int) -> Event | None:
    """The fast path: return the event if the document is already in canonical form, and otherwise None."""
    try:
        event = msgspec.convert(document, Event)
        if not _is_plain(event):
            return None
        check_event(event, key_is_known=True)
        _check_sizes(event, size)
    except msgspec.ValidationError, Rejected, UnicodeEncodeError:
        return None  # The slow path reads it field by field, and reports the error.
    return event


def _is_plain(event: Event) -> bool:
    """Whether every key is in canonical form, and every time is unambiguously in nanoseconds."""
    precision = event.precision
    if precision != "ns":
        for time in (event.at, event.start, event.end, event.created, event.slot):
            if time and len(time) != 19 and (not precision or len(time) not in NANOSECONDS):
                return False
    if (event.parent and not _is_key(event.parent)) or (event.root and not _is_key(event.root)):
        return False
    return len(event.job) <= MAX_KEY_BYTES and _KEY.fullmatch(event.job) is not None


def _is_key(key: str) -> bool:
    return len(key) <= MAX_KEY_BYTES and _KEY.fullmatch(key) is not None


def _wrong(code: str, field: str, fields: dict[str, Any], wanted: str) -> Rejected:
    """Build the rejection for a field that breaks the event rules. A nested field is written `outer.inner`."""
    outer, _, inner = field.partition(".")
    found = fields.get(outer)
    found = found.get(inner, found) if type(found) is dict else found
    return Rejected(code, field=clip(field, 60), found=shown(found), wanted=clip(wanted, 120))


def _check_sizes(event: Event, size: int = _ANY_SIZE) -> None:
    """Raise `Rejected` (BAD_EVENT, TOO_LARGE) if an event cannot become an input record.

    `size` comes from `plain_size`, and is an upper bound for the size of the encoded event.
    """
    if event.precision not in _PRECISIONS:
        raise Rejected(
            "BAD_EVENT", field="precision", found=shown(event.precision), wanted="it is s, ms, us, ns or none"
        )
    if event.labels or event.metrics or event.conditions or event.parts:
        _check_boxes(event)
    if size > MAX_EVENT_BYTES and len(encode_event(event)) > MAX_EVENT_BYTES:
        raise Rejected("TOO_LARGE", f"the event is over {MAX_EVENT_BYTES} bytes")


def _check_boxes(event: Event) -> None:
    for field in ("conditions", "labels", "metrics", "parts"):
        box = getattr(event, field)
        if not box:
            continue
        if len(box) > MAX_ENTRIES:
            raise Rejected("BAD_EVENT", field=field, found=f"{len(box)} entries", wanted=f"at most {MAX_ENTRIES}")
        if field != "parts" and not all(map(str.isascii, box)):
            name = next(name for name in box if not name.isascii())
            raise Rejected("BAD_EVENT", field=field, found=shown(name), wanted="names in it must be ASCII")

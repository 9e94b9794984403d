"""What a request holds, as the records that its producer would have sent to Kafka, each with the key of its job."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

import msgspec

from finality.api.visitor import Visitor
from finality.core.errors import Rejected, UsageError
from finality.core.event import Event
from finality.core.job_key import parse_job_key
from finality.core.records import Headers
from finality.sources.base import Source

__all__ = ["JSON", "LINES", "Foreign", "Sent", "records_in"]

JSON = ("application/json", "application/cloudevents+json")
LINES = ("application/x-ndjson", "application/ndjson", "application/jsonl")
_GITHUB_EVENT = "X-GitHub-Event"


class Foreign(UsageError):
    """An event is about a tenant that its sender may not speak for."""


class Sent(NamedTuple):
    """One record. key: decides its partition, so that a job's records stay in order. tenants: of each event."""

    key: bytes
    value: bytes
    headers: Headers
    tenants: tuple[str, ...] = ()


def records_in(
    source: Source, media: str, headers: Mapping[str, str], body: bytes, sender: Visitor | None
) -> list[Sent]:
    """The records of a request. media: one of `JSON` or `LINES`. sender: whoever is bound to tenants; None: a webhook,
    of which all is passed on, so that what cannot be read becomes a dead letter and is not lost.

    Raises `UsageError` for a body without records, and for one that a sender must correct; then none may be sent.
    """
    event = headers.get("x-github-event", "")
    carried = ((_GITHUB_EVENT, event.encode()),) if source.name == "github" and event else ()
    found = []
    for number, value in enumerate(_values(source, media, body), 1):
        try:
            events = source.map(value, carried).events
        except Rejected as error:
            if sender is not None:
                raise UsageError(f"event {number}: {error}") from None
            events = ()
        if sender is not None and not all(_is_of(sender, one) for one in events):
            raise Foreign(f"event {number}: {sender.name} does not have permission to send events for this tenant")
        tenants = tuple([one.job.partition("/")[0] for one in events])
        found.append(Sent(events[0].job.encode() if events else value[:64], value, carried, tenants))
    if not found:
        raise UsageError("the request body contains no events")
    return found


def _values(source: Source, media: str, body: bytes) -> Iterator[bytes]:
    """Lines, the entries of an array of our own events, or the body as it is."""
    if media in LINES:
        yield from (line for line in body.splitlines() if line.strip())
    elif source.name == "canonical" and body.lstrip().startswith(b"["):
        try:
            yield from map(bytes, msgspec.json.decode(body, type=list[msgspec.Raw]))
        except msgspec.DecodeError as error:
            raise UsageError(f"the request body is not valid JSON: {error}") from None
    elif body.strip():
        yield body


def _is_of(sender: Visitor, event: Event) -> bool:
    """Also those that it names above it: what becomes of them may depend on it."""
    return all(sender.sees(parse_job_key(key).tenant) for key in (event.job, event.parent, event.root) if key)

"""Internal. HTTP intake for applied Sources. The API maps each record once and forwards canonical events."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from time import time_ns

import msgspec

from finality.api.intake.records import LINES, Foreign, Sent
from finality.api.visitor import Visitor
from finality.core.errors import Rejected, UsageError
from finality.core.event import encode_event
from finality.core.log.genesis import FOLD_VERSIONS
from finality.settings import Context
from finality.sources.declared.mapping import Declared
from finality.topics.catalog import Catalog
from finality.topics.mapper import Mapper

__all__ = ["DeclaredIntake"]

_PRIVATE_HEADERS = ("authorization", "cookie", "proxy-authorization")
MAX_EVENTS = 50_000  # of one request


class DeclaredIntake:
    """catalog: gives the latest catalog."""

    def __init__(self, context: Context, catalog: Callable[[], Catalog]) -> None:
        self._catalog = catalog
        self._mapper = Mapper(context, lambda: max(FOLD_VERSIONS))  # Ingest removes what the site does not know.

    def find(self, name: str, tenant: str, sender: Visitor) -> Declared | None:
        """The Source of this name among the sender's tenants. Raises `UsageError` if there are several."""
        found = [
            row
            for row in self._catalog().current()
            if row.version.name == name and tenant in ("", row.version.tenant) and sender.sees(row.version.tenant)
        ]
        if len(found) > 1:
            raise UsageError(f"several tenants have a source {name}; add ?tenant={found[0].version.tenant} to the URL")
        return self._mapper.source(found[0]) if found else None

    def records(self, source: Declared, media: str, headers: Mapping[str, str], body: bytes) -> list[Sent]:
        """The canonical records of a request. Raises `UsageError` if any record is invalid; none may be sent then."""
        carried = [(name, text.encode()) for name, text in headers.items() if name not in _PRIVATE_HEADERS]
        tenant, now = source.document.metadata.tenant, time_ns() // 10**6
        found: list[Sent] = []
        number = 0
        for number, value in enumerate(_values(media, body), 1):
            try:
                events = source.map_record(value, carried, None, now).events
            except Rejected as error:
                raise UsageError(f"event {number}: {error}") from None
            if any(not event.job.startswith(f"{tenant}/") for event in events):
                raise Foreign(f"event {number}: source {source.name} accepts only jobs of the tenant {tenant}")
            found += [Sent(event.job.encode(), encode_event(event), (), (tenant,)) for event in events]
            if len(found) > MAX_EVENTS:
                raise UsageError(f"the request holds more than {MAX_EVENTS} events; split it")
        if not number:
            raise UsageError("the request body contains no events")
        return found


def _values(media: str, body: bytes) -> Iterable[bytes]:
    if media in LINES:
        return [line for line in body.splitlines() if line.strip()]
    if not body.lstrip().startswith(b"["):
        return [body] if body.strip() else []
    try:
        return map(bytes, msgspec.json.decode(body, type=list[msgspec.Raw]))
    except (msgspec.DecodeError, RecursionError) as error:
        raise UsageError(f"the request body is not valid JSON: {error}") from None

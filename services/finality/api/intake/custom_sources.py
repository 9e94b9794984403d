"""HTTP intake for applied Sources. The API maps each record once and forwards canonical events."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from time import time_ns

from finality.api.caller_identity import Visitor
from finality.api.intake.bodies import MAX_EVENTS, cloudevent_headers
from finality.api.intake.request_to_records import BATCH, Foreign, Sent, values_in
from finality.core.errors import Rejected, UsageError
from finality.core.event import encode_event
from finality.core.log.genesis import FOLD_VERSIONS
from finality.features.topics.mapper import Mapper
from finality.features.topics.source_versions import Catalog
from finality.settings import Context
from finality.sources.declared.mapping import Declared

__all__ = ["DeclaredIntake"]

_PRIVATE_HEADERS = ("authorization", "cookie", "proxy-authorization")


class DeclaredIntake:
    """Maps requests with applied Sources. `catalog` returns the latest catalog."""

    def __init__(self, context: Context, catalog: Callable[[], Catalog]) -> None:
        self._catalog = catalog
        # Ingest removes the fields that the site's fold version does not support.
        self._mapper = Mapper(context, lambda: max(FOLD_VERSIONS))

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
        carried += [pair for pair in cloudevent_headers(media, headers) if pair[0].startswith("ce_")]
        tenant, now = source.document.metadata.tenant, time_ns() // 10**6
        found: list[Sent] = []
        number = 0
        for number, value in enumerate(values_in(media, body, has_arrays=True), 1):
            try:
                events = source.map_record(value, carried, None, now).events
            except Rejected as error:
                raise UsageError(f"event {number}: {error}") from None
            if any(not event.job.startswith(f"{tenant}/") for event in events):
                raise Foreign(f"event {number}: source {source.name} accepts only jobs of the tenant {tenant}")
            found += [Sent(event.job.encode(), encode_event(event), (), (tenant,)) for event in events]
            if len(found) > MAX_EVENTS:
                raise UsageError(f"the request holds more than {MAX_EVENTS} events; split it")
        if not number and media != BATCH:
            raise UsageError("the request body contains no events")
        return found

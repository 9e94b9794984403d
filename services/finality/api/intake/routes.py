"""`POST /api/v1/events/{source}`: webhooks of GitHub and GitLab by their secrets, everybody else by a token."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, ParamSpec, TypeVar

import msgspec
from litestar import Request, Router, post
from litestar.concurrency import sync_to_thread
from litestar.exceptions import (
    ClientException,
    HTTPException,
    NotAuthorizedException,
    NotFoundException,
    PermissionDeniedException,
    TooManyRequestsException,
)
from litestar.openapi.datastructures import ResponseSpec
from litestar.openapi.spec import OpenAPIMediaType, OpenAPIType, Operation, RequestBody, Schema
from litestar.params import FromPath, FromQuery

from finality.api.access.gate import Gate
from finality.api.documents import Problem
from finality.api.http.limits import Rate
from finality.api.http.problems import PROBLEM, may_answer
from finality.api.http.ways_in import SENDERS
from finality.api.intake.declared import DeclaredIntake
from finality.api.intake.outbox import Outbox
from finality.api.intake.rate_buckets import RateBuckets
from finality.api.intake.records import JSON, LINES, Foreign, Sent, records_in
from finality.api.intake.signed import is_signed
from finality.clock import SystemClock
from finality.core.errors import DependencyError, Rejected, UsageError
from finality.core.names import Names
from finality.core.records import ADMITTED
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.other_sites import KafkaOtherSites
from finality.settings import Context
from finality.sources.base import SourceSettings
from finality.sources.registry import build, pin

__all__ = ["BODY", "Accepted", "intake_routes"]

BODY = 8_000_000  # bytes of a request
_UNREAD = ResponseSpec(
    Problem, generate_examples=False, description="The content type is not supported. Send JSON.", media_type=PROBLEM
)
_P = ParamSpec("_P")
_T = TypeVar("_T")
_BEARER = {"WWW-Authenticate": "Bearer"}


class Accepted(msgspec.Struct):
    """records: how many Kafka has now."""

    records: int


class UnsupportedMedia(HTTPException):
    """415."""

    status_code = 415


@dataclass
class _WithEvents(Operation):
    """Says what the body is. Litestar cannot tell: the handler takes bytes, since signatures are of those."""

    def __post_init__(self) -> None:
        one = Schema(type=OpenAPIType.OBJECT)
        some = Schema(one_of=[one, Schema(type=OpenAPIType.ARRAY, items=one, min_items=1)])
        example = {"job": "acme/canonical/prod/nightly/7", "phase": "SUCCEEDED"}
        lines = Schema(type=OpenAPIType.STRING, description="One JSON object per line.")
        self.request_body = RequestBody(
            {JSON[0]: OpenAPIMediaType(some, example), LINES[0]: OpenAPIMediaType(lines)},
            "Events in the source's own format. Only `canonical` accepts an array.",
            required=True,
        )


def intake_routes(
    context: Context, gate: Gate, outbox: Outbox | None = None, buckets: RateBuckets | None = None
) -> Router:
    """The address, to be mounted beside the others; it has its own rule of who may come in. outbox: default the raw
    topics of the site that leads."""
    options = context.sources
    known = build({name: SourceSettings(row.tenant, row.instance, row.zone) for name, row in options.items()})
    sources = pin(known, {name: row.topics for name, row in options.items()})
    box = outbox if outbox is not None else _to_the_leader(context)
    secrets, rate, limits = context.api.webhooks, Rate(), buckets or RateBuckets(context.tenants)
    declared = DeclaredIntake(context, lambda: gate.noted.sources)

    @post(
        "/{source:str}",
        status_code=202,
        summary="Send events",
        responses=may_answer(403, 404, 413) | {415: _UNREAD},
        request_max_body_size=BODY,
        security=SENDERS,
        operation_class=_WithEvents,
    )
    async def take(request: Request[Any, Any, Any], source: FromPath[str], tenant: FromQuery[str] = "") -> Accepted:
        """Answered when Kafka has them. A repeated delivery changes nothing. `source` is a built-in source or an
        applied Source, and `tenant` chooses between Sources of the same name."""
        sender = gate.sender(request.headers)
        address = request.client.host if request.client else ""
        if not rate.takes(f"sender {sender.name}" if sender is not None else f"address {address}"):
            raise TooManyRequestsException(
                "rate limit exceeded; send more events in each request", headers={"Retry-After": "1"}
            )
        if sender is None and source not in secrets:
            raise _unknown(gate, request.headers)
        media = _media_of(request.headers)
        body = await request.body()
        found = sources.get(source)
        if sender is None and not (found and is_signed(found.name, secrets.get(source, ()), request.headers, body)):
            raise _unknown(gate, request.headers)
        if found is not None:
            records = await sync_to_thread(_refusing, records_in, found, media, dict(request.headers), body, sender)
        elif sender is not None and (own := _refusing(declared.find, source, tenant, sender)) is not None:
            records = await sync_to_thread(_refusing, declared.records, own, media, dict(request.headers), body)
            source = "canonical"
        else:
            raise NotFoundException(f"source {source!r} does not exist; run 'finality sources list' or 'sources show'")
        try:
            await (box.send(source, records) if sender is None else _send_limited(box, limits, source, records))
        except Rejected as error:
            raise HTTPException(error.detail, status_code=413) from None
        return Accepted(len(records))

    return Router("/api/v1/events", route_handlers=[take], tags=["events"])


async def _send_limited(box: Outbox, limits: RateBuckets, source: str, records: list[Sent]) -> None:
    """Signed webhooks do not come here, because GitHub and GitLab never retry. Ingest limits them with dead letters."""
    counts = Counter(tenant for record in records for tenant in record.tenants)
    if not limits.covers(counts):
        await box.send(source, records)
        return
    if (refusal := limits.take(counts)) is not None:
        raise TooManyRequestsException(
            f"tenant {refusal[0]} exceeded its events_per_second; no event was stored, so send them all again later",
            headers={"Retry-After": str(refusal[1])},
        )
    try:
        await box.send(source, [row._replace(headers=(*row.headers, (ADMITTED, b"api"))) for row in records])
    except DependencyError:
        limits.settle(counts, is_stored=False)
        raise
    limits.settle(counts, is_stored=True)


def _to_the_leader(context: Context) -> Outbox:
    names = Names.of(context.namespace)
    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    controls = KafkaOtherSites(clusters, names, SystemClock())

    def leader() -> str:
        found = controls.newest()
        return found.site if found is not None else ""

    return Outbox(clusters, names, leader)


def _media_of(headers: Mapping[str, str]) -> str:
    media = headers.get("content-type", "").partition(";")[0].strip().lower()
    if media not in JSON + LINES:
        raise UnsupportedMedia(
            f"set Content-Type to {JSON[0]} or {LINES[0]}; for a webhook, change the content type in its settings"
        )
    if headers.get("content-encoding", "identity") != "identity":
        raise UnsupportedMedia("compressed requests are not supported; send the body without Content-Encoding")
    return media


def _unknown(gate: Gate, headers: Mapping[str, str]) -> HTTPException:
    """What is said to who may not send. A webhook is not told what is wrong with its proof."""
    if gate.visitor(headers, {}) is not None:
        return PermissionDeniedException("this request requires a token with the role producer or operator")
    return NotAuthorizedException(
        "authentication is required; send a token or a configured webhook secret", headers=_BEARER
    )


def _refusing(read: Callable[_P, _T], *given: _P.args, **named: _P.kwargs) -> _T:
    try:
        return read(*given, **named)
    except Foreign as error:
        raise PermissionDeniedException(str(error)) from None
    except UsageError as error:
        raise ClientException(str(error)) from None

"""Serves `schemas/validator.proto` over gRPC, on its own event loop and thread.

A stream first fixes its position, then sends the filter if that was requested, and then sends the changes. No outcome
can therefore fall between the filter and the changes. As with the HTTP API, local callers need no token while none
exists.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import aclosing
from typing import Any, NamedTuple

import grpc
import msgspec

from finality.api.access.proxy_detection import VIA, is_service_account, owner_of
from finality.api.caller_identity import Access, Visitor
from finality.api.documents import Job
from finality.api.http.change_stream import Changes, news_of
from finality.api.http.job_responses import job_of
from finality.api.http.limits import STREAMS
from finality.api.http.stream_catch_up import MissedJobs
from finality.api.stream.outcome_bloom_filter import HASHES, OutcomeFilter
from finality.core.errors import DependencyError, FinalityError
from finality.index.read_index import IndexReader
from finality.runtime.certificates import check_certificate
from finality.runtime.serve_grpc import GrpcServer, messages_of
from finality.runtime.telemetry.http_endpoints import Address

__all__ = ["SERVICE", "StreamServer", "Streamed", "message", "message_of"]

SERVICE = "finality.v1.Validator"
message = messages_of("validator", "finality.v1")
_SHARED = ("key", "phase", "outcome", "contract", "expected", "actual", "delta", "due", "marks", "ended", "changed")
_NAMES = ("display_name", "series", "labels", "message", "url")
_Job = message("Job")
_PART = 256 * 1024  # bytes of the filter in one message
_REACHED_S = 120.0  # How long a resumed stream waits for the index to reach its position.
_job = msgspec.json.Decoder(Job)
_Update, _FilterPart = message("Update"), message("FilterPart")


class Streamed(NamedTuple):
    """The data that the server streams. A job must be added to `outcomes` before it is published to `changes`."""

    jobs: IndexReader
    changes: Changes
    outcomes: OutcomeFilter


class StreamServer(GrpcServer):
    """The gRPC server. `cert` and `key` are PEM files, and are empty without TLS.

    Raises `UsageError` for an address or a certificate that cannot be used.
    """

    def __init__(self, given: Streamed, access: Access, address: Address, cert: str = "", key: str = "") -> None:
        check_certificate(cert, key)
        self._given = given
        self._access = access
        one, many = grpc.unary_unary_rpc_method_handler, grpc.unary_stream_rpc_method_handler
        methods = {
            "Watch": many(self._watch, message("WatchRequest").FromString, _Update.SerializeToString),
            "GetJob": one(self._get_job, message("JobRequest").FromString, message("Job").SerializeToString),
        }
        super().__init__(SERVICE, methods, address, cert, key, given.changes.attach)

    async def _visitor(self, context: Any) -> tuple[Visitor, Mapping[str, str]]:
        headers = {str(name): value for name, value in context.invocation_metadata() if isinstance(value, str)}
        headers["host"] = "localhost"  # Web pages cannot use gRPC, so the host needs no cross-site check.
        if "authorization" not in headers and await asyncio.to_thread(self._is_proxy, context.peer()):
            headers["via"] = VIA
        try:
            found = self._access.visitor(headers, {})
        except FinalityError as error:
            await context.abort(grpc.StatusCode.UNAVAILABLE, str(error))
        if found is None:
            await context.abort(
                grpc.StatusCode.UNAUTHENTICATED, "send a token as metadata: authorization: Bearer finality_…"
            )
        assert found is not None
        return found, headers

    def _is_proxy(self, peer: str) -> bool:
        port = peer.rpartition(":")[2]
        return port.isdecimal() and is_service_account(owner_of(int(port), self.address.port))

    async def _get_job(self, request: Any, context: Any) -> Any:
        visitor, _ = await self._visitor(context)
        catching_up = self._given.jobs.catching_up
        try:
            row = await asyncio.to_thread(self._given.jobs.job, request.key)
        except FinalityError as error:
            await context.abort(grpc.StatusCode.UNAVAILABLE, str(error))
        job = job_of(row) if row is not None else None
        if job is None or not visitor.sees(job.tenant):
            if catching_up:
                await context.abort(grpc.StatusCode.UNAVAILABLE, f"{catching_up}; retry in a moment")
            await context.abort(grpc.StatusCode.NOT_FOUND, "there is no such job")
        assert job is not None
        return message_of(job)

    async def _watch(self, request: Any, context: Any) -> AsyncGenerator[Any]:
        visitor, headers = await self._visitor(context)
        changes = self._given.changes
        if changes.streams >= STREAMS and not changes.slots.has_room(visitor.tenants):
            await context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "too many streams are open; retry later")

        def counts() -> bool:
            try:
                return self._access.visitor(headers, {}) == visitor
            except DependencyError:  # The credentials cannot be checked at the moment.
                return True

        if request.outcomes and request.resume and not await changes.reaches(request.resume, _REACHED_S):
            await context.abort(
                grpc.StatusCode.UNAVAILABLE,
                "the certified log has not reached this stream's position; retry, or omit 'resume'",
            )
        is_filtered = not request.outcomes
        async with aclosing(news_of(changes, visitor, request.resume, MissedJobs(self._given.jobs), counts)) as parts:
            async for news in parts:
                if not is_filtered:
                    is_filtered = True
                    for part in _parts(self._given.outcomes, visitor):
                        yield _Update(filter=[part])
                if news:
                    jobs = [message_of(_job.decode(row.job)) for row in news if row.job is not None]
                    yield _Update(jobs=jobs, resume=news[-1].place)


def _parts(outcomes: OutcomeFilter, visitor: Visitor) -> Iterator[Any]:
    for tenant, number, layer in outcomes.layers():
        if not visitor.sees(tenant):
            continue
        for offset in range(0, len(layer.content), _PART):
            content = bytes(layer.content[offset : offset + _PART])
            if not offset or any(content):
                yield _FilterPart(
                    tenant=tenant, layer=number, size=layer.size, hashes=HASHES, offset=offset, content=content
                )


def message_of(job: Job) -> Any:
    """Convert a job to its protobuf message."""
    return _Job(partition=job.partition, index=job.index, **{name: getattr(job, name) for name in _SHARED + _NAMES})

"""Streams all jobs that match a query as one file, from a snapshot taken at the start of the export."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any

import msgspec
from litestar import Request, get
from litestar.exceptions import TooManyRequestsException
from litestar.handlers import HTTPRouteHandler
from litestar.openapi.datastructures import ResponseSpec
from litestar.response import Stream

from finality.api.backend.server_backend import ServedBackend
from finality.api.documents import Job
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.job_search import JobFilters, JobSearch
from finality.api.http.limits import EXPORT_S, EXPORTS
from finality.api.http.tenant_concurrency_limit import SharedSlots
from finality.api.routes.job import require_current
from finality.api.routes.jobs import FILTERS, Filters
from finality.formats.spreadsheet import csv_rows

_Request = Request[Any, Any, Any]
_COLUMNS = tuple(name for name in Job.__struct_fields__ if name != "unmet_wording")
_CSV = "text/csv; charset=utf-8"
_LINES = "application/x-ndjson"
_WAIT = {"Retry-After": "10"}


def export_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the export routes `/api/v1/jobs.csv` and `/api/v1/jobs.ndjson`, which take the filters of
    `/api/v1/jobs`.
    """
    free = SharedSlots(EXPORTS)

    def parts(
        tenants: frozenset[str] | None, search: JobSearch, shape: Callable[[Iterable[Job]], bytes]
    ) -> Iterator[bytes]:
        try:
            yield b""
            for rows in backend.runs.index.every(search.query, EXPORT_S):
                yield shape(map(search.document, rows))
        finally:
            free.release(tenants)

    def export(
        request: _Request,
        filters: JobFilters,
        shape: Callable[[Iterable[Job]], bytes],
        head: bytes,
        kind: str,
        name: str,
    ) -> Stream:
        tenants = authenticated_principal(request).tenants
        require_current(backend.runs.index.catching_up)  # A saved file would not show that it is incomplete.
        search = JobSearch(backend, filters)
        if not free.acquire(tenants):
            raise TooManyRequestsException("too many exports are in progress; retry later", headers=_WAIT)
        body = parts(tenants, search, shape)
        next(body)  # Start the generator, so that closing or dropping it releases the slot.
        return Stream(
            chain((head,), body),
            media_type=kind,
            headers={"Content-Disposition": f'attachment; filename="{name}"', "Cache-Control": "no-store"},
        )

    shared: dict[str, Any] = {"dependencies": FILTERS, "sync_to_thread": True}

    @get("/jobs.csv", summary="Export as CSV", responses=_responses(_CSV), media_type=_CSV, **shared)
    def as_csv(request: _Request, filters: Filters) -> Stream:
        """Exports all matching jobs as CSV. A cell that looks like a formula is prefixed with an apostrophe."""
        return export(request, filters, _table, csv_rows([_COLUMNS]), _CSV, "jobs.csv")

    @get("/jobs.ndjson", summary="Export as NDJSON", responses=_responses(_LINES), media_type=_LINES, **shared)
    def as_lines(request: _Request, filters: Filters) -> Stream:
        """Exports all matching jobs, one JSON document per line."""
        return export(request, filters, _documents, b"", _LINES, "jobs.ndjson")

    return [as_csv, as_lines]


def _responses(kind: str) -> dict[int, Any]:
    return {**may_answer(), 200: _as(kind)}


def _as(kind: str) -> ResponseSpec:
    return ResponseSpec(str, generate_examples=False, description="One row for each job.", media_type=kind)


def _documents(jobs: Iterable[Job]) -> bytes:
    return msgspec.json.Encoder().encode_lines(list(jobs))


def _table(jobs: Iterable[Job]) -> bytes:
    return csv_rows(map(_cells, jobs))


def _cells(job: Job) -> Iterable[object]:
    """Return the values of a job's columns. Its attempts and its excuse are JSON."""
    cells = {name: getattr(job, name) for name in _COLUMNS}
    for name in ("attempt_history", "excuse"):
        cells[name] = msgspec.json.encode(cells[name]).decode() if cells[name] else ""
    return cells.values()

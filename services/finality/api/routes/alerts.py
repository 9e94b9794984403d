"""Alerts on jobs, and silences, for those who see their tenants."""

from __future__ import annotations

import time
from typing import Any

import msgspec
from litestar import Request, Router, get

from finality.alerting.listing import Listing, alert_row, silence_row
from finality.alerting.silences import Silence
from finality.api.documents import JobAlert, SilenceRow
from finality.api.http.problems import may_answer
from finality.api.http.visitors import doorkeeper, visitor_of
from finality.api.visitor import Access, Visitor

__all__ = ["alert_routes"]

Ask = Request[Any, Any, Any]


def alert_routes(access: Access, listing: Listing) -> Router:
    """`/api/v1/job-alerts` and `/api/v1/silences`."""

    @get("/job-alerts", summary="List job alerts", responses=may_answer(), sync_to_thread=False)
    def job_alerts(request: Ask) -> list[JobAlert]:
        """Lists open job alerts, newest first."""
        visitor = visitor_of(request)
        rows = [row for row in listing.alerts(_now()) if visitor.sees(row.alert.tenant)]
        return msgspec.convert(list(map(alert_row, rows)), list[JobAlert])

    @get("/silences", summary="List silences", responses=may_answer(), sync_to_thread=False)
    def silences(request: Ask) -> list[SilenceRow]:
        """Lists current and future silences of job alerts."""
        found = []
        for ident, row in sorted(listing.silences.items(), key=lambda item: (item[1].begins, item[0])):
            if tenant := _tenant_for(visitor_of(request), row):
                found.append({**silence_row(ident, row, _now()), "tenant": tenant})
        return msgspec.convert(found, list[SilenceRow])

    return Router("/api/v1", route_handlers=[job_alerts, silences], guards=[doorkeeper(access)])


def _tenant_for(visitor: Visitor, row: Silence) -> str:
    """The pattern for who sees everybody; for others their own tenants that it covers, "" where it covers none."""
    if visitor.tenants is None:
        return row.tenant
    return ", ".join(name for name in sorted(visitor.tenants) if row.covers_tenant(name))


def _now() -> int:
    return time.time_ns() // 10**6

"""The routes for claims, past placements and quotas."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Annotated, Any

import msgspec
from litestar import Request, delete, get, post
from litestar.exceptions import HTTPException, NotFoundException, PermissionDeniedException
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody, Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.http.auth_guard import authenticated_principal, must_be
from finality.api.http.error_responses import may_answer
from finality.api.http.options_method import with_options
from finality.api.routes.jobs import Word
from finality.core.errors import Failed
from finality.features.placement.claim_documents import CLAIM_ID, ClaimAsked, ClaimGranted
from finality.features.placement.decision_documents import Placement, Rebalancing, TenantQuota, ZoneUse, status_in

Ask = Request[Any, Any, Any]
_Id = Annotated[str, Parameter(description="The claim's ID.", pattern=CLAIM_ID)]
_Limit = Annotated[int, Parameter(description="The most decisions to return.", ge=1, le=500)]


class QuotaReport(msgspec.Struct, kw_only=True):
    """What the placer last reported. at is null if no placer has reported in seven days. Callers who are limited to
    some tenants get only their quotas, and no zones, fragmentation or rebalancings."""

    at: str | None = None
    advise: bool = False
    trouble: str = ""
    quotas: list[TenantQuota] = []
    zones: list[ZoneUse] = []
    fragmentation: float | None = None
    rebalancings: list[Rebalancing] = []


def operator_of(request: Ask, tenant: str) -> str:
    """The name of the caller. Raises 403 unless the caller is an operator of the tenant."""
    must_be(principal := authenticated_principal(request), "operator")
    if not principal.sees(tenant):
        raise PermissionDeniedException(f"{principal.name} does not have permission for tenant {tenant[:63]}")
    return principal.name


def placement_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/claims`, `/api/v1/placements` and `/api/v1/quotas`."""

    @get("/placements", summary="List placement decisions", responses=may_answer(), sync_to_thread=True)
    def placements(request: Ask, tenant: Word = "", limit: _Limit = 50) -> list[Placement]:
        """Lists the caller's decisions among the latest 2,000, newest first."""
        principal = authenticated_principal(request)
        found = backend.placer.recent() if backend.placer is not None else []
        return [row for row in found if principal.sees(row.tenant) and tenant in ("", row.tenant)][:limit]

    @get("/quotas", summary="Get quotas and their use", responses=may_answer(), sync_to_thread=False)
    def quotas(request: Ask) -> QuotaReport:
        """Returns each tenant's quota and use, and the use of each zone."""
        principal = authenticated_principal(request)
        status = status_in(backend.notes.records, time.time_ns())
        if status is None:
            return QuotaReport()
        own = [row for row in status.quotas if principal.sees(row.tenant)]
        found = QuotaReport(at=status.at, advise=status.advise, trouble=status.trouble, quotas=own)
        if principal.tenants is None:
            found.zones = status.zones
            found.fragmentation = status.fragmentation
            found.rebalancings = status.rebalancings
        return found

    return [placements, quotas, *_claim_routes(backend)]


def _claim_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    def ask[T](path: str, body: object, form: type[T]) -> T:
        if backend.placer is None:
            raise NotFoundException("placement is not enabled; add [placement] with enabled = true, and run the placer")
        try:
            return backend.placer.ask(path, body, form)
        except Failed as error:
            raise HTTPException(str(error), status_code=409) from None

    @get("/claims", summary="List claims", responses=may_answer(404), sync_to_thread=True)
    def claims(request: Ask) -> list[ClaimGranted]:
        """Lists the caller's first 1,000 current claims, ordered by tenant and ID."""
        return ask("/claims/list", {"tenants": authenticated_principal(request).tenants}, list[ClaimGranted])

    @post(
        "/claims",
        summary="Claim capacity",
        responses=may_answer(403, 404, 409, 413),
        status_code=200,
        sync_to_thread=True,
    )
    def claim(request: Ask, data: JSONBody[ClaimAsked]) -> ClaimGranted:
        """Chooses a node and commits capacity on it, or renews the claim with this ID. Answers 409 if no node can
        take it now. Requires the operator role."""
        operator_of(request, data.tenant)
        return ask("/claims", data, ClaimGranted)

    @delete("/claims/{claim_id:str}", summary="Release a claim", responses=may_answer(403, 404), sync_to_thread=True)
    def release_claim(request: Ask, claim_id: _Id, tenant: Word = "default") -> None:
        """Releases a claim. It also succeeds if the claim does not exist. Requires the operator role."""
        operator_of(request, tenant)
        ask("/claims/release", {"tenant": tenant, "id": claim_id}, type(None))

    return [*with_options(claims, claim), release_claim]

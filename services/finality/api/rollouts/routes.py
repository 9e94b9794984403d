"""Internal. Lists rollouts, and lets operators promote and abort them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any

from litestar import Request, get, post
from litestar.exceptions import NotFoundException
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.http.given import Given
from finality.api.http.problems import may_answer
from finality.api.http.visitors import acting_for, must_be, visitor_of
from finality.features.rollouts.commands import Build, abort, advance
from finality.features.rollouts.documents import RolloutStatus
from finality.features.rollouts.status import status_of

__all__ = ["rollout_routes"]

Ask = Request[Any, Any, Any]
Name = Annotated[str, Parameter(max_length=253)]


def rollout_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """The addresses under `/api/v1/rollouts`."""
    path, answers = "/rollouts/{tenant:str}/{name:str}", may_answer(403, 404)

    def send(request: Ask, place: tuple[str, str], build: Build) -> None:
        visitor = visitor_of(request)
        must_be(visitor, "operator")
        if not visitor.sees(place[0]) or place not in given.standing().running:
            raise NotFoundException("this contract has no running rollout")
        with acting_for(visitor):
            given.change_rollout(build)

    @get("/rollouts", summary="List rollouts", responses=may_answer(), sync_to_thread=True)
    def rollouts(request: Ask) -> RolloutStatus:
        """Lists the running and the latest rollouts of contracts, and the revision that each bundle consumer runs."""
        return status_of(given.standing(), given.noted.rollouts, visitor_of(request).sees)

    @post(f"{path}/promote", summary="Promote a rollout", responses=answers, status_code=204, sync_to_thread=True)
    def promote_rollout(request: Ask, tenant: Name, name: Name) -> None:
        """Ends the current step. After the last step, the new version is applied. Requires the operator role."""
        send(request, (tenant, name), advance((tenant, name), "an operator promoted its rollout"))

    @post(f"{path}/abort", summary="Abort a rollout", responses=answers, status_code=204, sync_to_thread=True)
    def abort_rollout(request: Ask, tenant: Name, name: Name) -> None:
        """Ends a rollout, and keeps the stable version. Requires the operator role."""
        send(request, (tenant, name), abort((tenant, name), "an operator aborted it"))

    return [rollouts, promote_rollout, abort_rollout]

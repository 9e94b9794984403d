"""Dispatches an action request to the module for its target type, and returns the result."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from finality.features.actions.action_file import (
    Action,
    Airflow,
    Argo,
    Dbt,
    GitHub,
    HttpRequest,
    Kubernetes,
    LocalCommand,
    PluginCall,
    Slurm,
)
from finality.features.actions.http_client import Away, Refused
from finality.features.actions.namespace_owners import NamespaceOwners
from finality.features.actions.permitted_values import check_values
from finality.features.actions.placeholders import missing_names
from finality.features.actions.targets.airflow import airflow
from finality.features.actions.targets.argo_and_github import argo, github
from finality.features.actions.targets.command_and_dbt import dbt, local_command
from finality.features.actions.targets.execution_context import ExecutionContext
from finality.features.actions.targets.kubernetes import kubernetes
from finality.features.actions.targets.plugin import plugin
from finality.features.actions.targets.slurm import slurm
from finality.settings.scrubbing import scrub, secret_scope

__all__ = ["ExecutionContext", "Result", "carry_out", "may_repeat"]


class Result(NamedTuple):
    """The result of a request. `ok` means that the target accepted it.

    `request` is what was sent, without secrets, and `answer` is the response.
    """

    ok: bool
    request: str
    answer: str


def _http(target: HttpRequest, means: ExecutionContext) -> str:
    headers = {name: means.text(text) for name, text in target.headers.items()}
    headers |= {"Idempotency-Key": means.order.id, **means.bearer(target.token)}
    body = None if target.json is None else means.tree(target.json)
    see_other = () if target.method == "GET" else (303,)  # It points to the result of a request that was carried out.
    return means.http().change(target.method, means.part(target.url), headers, body, see_other).text


_TARGETS: dict[type, Callable[[Any, ExecutionContext], str]] = {
    Airflow: airflow,
    Argo: argo,
    Dbt: dbt,
    GitHub: github,
    HttpRequest: _http,
    Kubernetes: kubernetes,
    LocalCommand: local_command,
    PluginCall: plugin,
    Slurm: slurm,
}


def may_repeat(action: Action) -> bool:
    """Whether it is safe to resend a request that may already have been executed."""
    target = action.target
    if isinstance(target, Dbt):  # dbt cannot tell whether it has already run for this request.
        return False
    return target.idempotent if isinstance(target, HttpRequest | LocalCommand | PluginCall) else True


@secret_scope()
def carry_out(action: Action, means: ExecutionContext, owners: NamespaceOwners | None = None) -> Result:
    """Execute an action. Raises `Away` if the target is unreachable, in which case a retry can help."""
    target = action.target
    if missing := missing_names(action.texts, means.values):
        reason = f"the job has no value for ${{{missing[0]}}}; its source must report one"
        return Result(False, "", reason)
    try:
        check_values(action, means.values, owners or NamespaceOwners())
        answer = _TARGETS[type(target)](target, means)
    except Away as away:
        away.is_unsure |= len(means.told) > 1  # An earlier step has already changed something.
        away.args = (scrub(str(away)),)
        raise
    except Refused as refusal:
        return Result(False, scrub("; ".join(means.told)), scrub(str(refusal)))
    return Result(True, scrub("; ".join(means.told)), scrub(answer))

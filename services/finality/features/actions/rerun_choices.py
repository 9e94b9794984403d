"""Decides which of a tenant's actions would rerun a given run, so that a person is offered no other."""

from __future__ import annotations

from finality.features.actions.action_request import Order
from finality.features.actions.known_actions import KnownAction
from finality.features.actions.permitted_values import outside_scope
from finality.features.actions.placeholders import fill, values_of
from finality.features.actions.same_work import is_same_work
from finality.index.runs import StoredRun

_OF_REQUEST = ("attempt", "order")  # These values exist only once an action has been requested.


def would_rerun(name: str, action: KnownAction, run: StoredRun) -> bool:
    """Whether the executor would accept a request of this action for the run, and start its next attempt."""
    order = Order(name, 1, run.contract, "0", "", run.job, "0", run.labels, run.name, series=run.series, slot=run.slot)
    values = values_of(order)
    scope = {variable: patterns for variable, patterns in action.scope.items() if variable not in _OF_REQUEST}
    if not action.rerun or outside_scope(scope, values) or not all(map(values.get, action.needs)):
        return False
    work = action.work_names if action.work_templates is None else [fill(one, values) for one in action.work_templates]
    return work is None or is_same_work(work, values["kind"], (values["name"], values["series"]))

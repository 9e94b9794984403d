"""Raises the alert AT_RISK for the open jobs that are likely to be late."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable

from finality.core.contracts.contract import Contract
from finality.features.alerts.problem import Problem
from finality.features.alerts.service import Alerting
from finality.features.forecast.at_risk import Forecast
from finality.features.forecast.documents import AtRisk
from finality.index.read_index import Row
from finality.runtime.failed_items import SetAside
from finality.runtime.tenant_queue import in_turns

__all__ = ["warn_of_risks"]


def warn_of_risks(
    forecast: Forecast,
    contracts: Iterable[Contract],
    alerting: Alerting,
    problem: Callable[[str, Row, str], Problem],
    failed: SetAside | None = None,
) -> Generator[None, None, int]:
    """Bring the alerts of the contracts with `alerts.atRisk` up to date, and return the number of jobs in them.

    It yields after each contract.
    """
    failed = failed or SetAside("the forecast of contract")
    found: set[str] = set()
    unknown: set[tuple[str, str]] = set()
    watched = in_turns((one for one in contracts if one.alerts and one.alerts.at_risk), lambda one: one.tenant)
    for contract, risks in forecast.by_contract(watched):
        with failed.guard(key := f"{contract.tenant}/{contract.name}"):
            for row, risk in risks:
                if alerting.registry.dismissal(row.run):
                    continue
                alerting.broken(_with_forecast(problem("AT_RISK", row, _reason(risk)), risk))
                found.add(risk.key)
        if key in failed:
            unknown.add((contract.tenant, contract.name))
        yield
    alerting.only("AT_RISK", found, unknown)
    return len(found)


def _with_forecast(problem: Problem, risk: AtRisk) -> Problem:
    expected = f"by {_minute(risk.due)}" if risk.due and not risk.item.startswith("after.") else "met"
    forecast = f"a forecast of {_minute(risk.expected_finish)}" if risk.expected_finish else "no forecast"
    owed = {risk.item: expected}
    return problem._replace(owed=owed, got={risk.item: forecast}, what="is at risk", state="", miss=_forecast(risk))


def _forecast(risk: AtRisk) -> str:
    if not risk.due or risk.item.startswith("after."):
        return "its upstream job has failed" if risk.reason == "upstream failed" else "its upstream job is late"
    deadline = f"its {risk.due[11:16]} UTC deadline"
    if risk.expected_finish[:16] > risk.due[:16]:
        return f"it is likely to end at {risk.expected_finish[11:16]} UTC, after {deadline}"
    return f"it is likely to miss {deadline}"


def _minute(moment: str) -> str:
    return f"{moment[:10]} {moment[11:16]} UTC"


def _reason(risk: AtRisk) -> str:
    if risk.reason.startswith("upstream"):
        return f"{risk.reason}: {risk.upstream.rpartition('/')[2] or 'no run yet'}"
    return "runs like this one usually end too late" if risk.reason == "slow" else "80% of its time has passed"

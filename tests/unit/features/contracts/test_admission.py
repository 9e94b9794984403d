"""Contracts that are sound alone, and impossible or without effect beside the others."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.contracts.contract import Contract
from finality.core.contracts.read_yaml import load_contract
from finality.features.contracts.admission import MAX_TENANT_CONTRACTS, faults_alone, faults_beside

NIGHT = {"cron": "0 5 * * *", "zone": "Europe/Zurich", "grace": "1h"}


def made(name: str, selector: dict[str, Any], tenant: str = "acme", **spec: Any) -> Contract:
    document = {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": "StatefulJob",
        "metadata": {"name": name, "tenant": tenant},
        "spec": {"selector": selector, "targetState": {"phase": "SUCCEEDED"}, **spec},
    }
    contract, faults = load_contract(json.dumps(document), "contract")
    assert contract is not None, faults
    return contract


def told(contract: Contract, *others: Contract) -> list[tuple[str, bool]]:
    """Path and weight of each fault."""
    faults = [*faults_alone(contract), *faults_beside(contract, others)]
    assert all(fault.reason and fault.suggestion for fault in faults)
    return [(fault.path, fault.warning) for fault in faults]


def test_a_satisfiable_contract_is_admitted() -> None:
    contract = made("a", {"job": "nightly"}, expect=NIGHT, deadline="4h", limits={"latency": "3h", "runTime": "2h"})
    assert told(contract, made("b", {"job": "weekly"}), made("c", {})) == []


@pytest.mark.parametrize(
    ("spec", "path", "warning"),
    [
        ({"expect": {"cron": "0 25 * * *"}}, "spec.expect.cron", False),
        ({"expect": {"cron": "0 5 * * *", "zone": "Europe/Zurych"}}, "spec.expect.zone", False),
        ({"expect": {"cron": "0 5 30 2 *"}}, "spec.expect.cron", False),
        ({"expect": NIGHT, "deadline": "1h"}, "spec.expect.grace", False),
        ({"deadline": "1h", "limits": {"latency": "2h"}}, "spec.limits.latency", True),
        ({"deadline": "1h", "limits": {"runTime": "61m"}}, "spec.limits.runTime", True),
    ],
)
def test_an_unsatisfiable_requirement_is_reported_with_its_path(spec: dict[str, Any], path: str, warning: bool) -> None:
    assert told(made("a", {"job": "nightly"}, **spec)) == [(path, warning)]


def test_a_schedule_needs_a_selector_that_names_the_job() -> None:
    assert ("spec.expect", False) in told(made("a", {"source": "airflow"}, expect=NIGHT))


def test_identical_selectors_get_a_warning_that_shows_which_contract_applies() -> None:
    older = made("b", {"job": "nightly"})
    (fault,) = faults_beside(made("a", {"job": "nightly"}), [older, made("a", {"job": "nightly"}, "umbra")])
    assert fault.warning
    assert "'a' would apply to all jobs and 'b' to none" in fault.reason
    assert faults_beside(made("b", {"job": "nightly"}), [older]) == [], "its own next version"


def test_a_schedule_shadowed_by_a_more_specific_contract_is_rejected() -> None:
    other = made("strict", {"job": "nightly", "source": "canonical", "kind": "run"})
    (fault,) = faults_beside(made("a", {"job": "nightly"}, expect=NIGHT), [other])
    assert not fault.warning
    assert "'strict'" in fault.reason


def test_the_number_of_contracts_per_tenant_is_limited() -> None:
    others = [made(f"c{number}", {"job": f"j{number}"}) for number in range(MAX_TENANT_CONTRACTS)]
    assert told(made("c0", {"job": "j0"}), *others) == [], "a new version is no further one"
    assert told(made("more", {"job": "x"}), *others) == [("metadata.name", False)]
    assert told(made("more", {"job": "x"}, "umbra"), *others) == []

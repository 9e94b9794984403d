"""The API shows a chain once, and lets only operators of its tenant rerun a job or decide about a request."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import pytest

from finality.index.job_query import JobQuery
from support.api.rerun_chain import CHAIN, WAITING, RerunChain

Ask = Callable[..., Any]


@pytest.fixture(scope="module")
def chain(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RerunChain]:
    with closing(RerunChain(tmp_path_factory.mktemp("chain"))) as made:
        made.case.principal = made.gate.gate.principal  # type: ignore[method-assign]
        yield made


@pytest.fixture(scope="module")
def ask(chain: RerunChain) -> Iterator[Ask]:
    def request(method: str, path: str, body: object = None, role: str = "operator", tenant: str = "acme") -> Any:
        headers = {"authorization": f"Bearer {chain.gate.add(role, [tenant]).text}"}
        return client.request(method, f"/api/v1{path}", json=body, headers=headers)

    with chain.case.client() as client:
        yield request


def test_the_original_job_shows_its_chain(chain: RerunChain, ask: Ask) -> None:
    state = ask("get", f"/jobs/{CHAIN}/contract-state").json()
    assert state["outcome"] == "SATISFIED"
    assert state["attempts"] == 3
    assert state["reruns"] == chain.reruns
    assert [job["state"] for job in ask("get", f"/jobs/{CHAIN}/reruns").json()] == ["failed", "succeeded"]


def test_lists_series_and_statistics_count_the_chain_once(chain: RerunChain, ask: Ask) -> None:
    assert {job["key"] for job in ask("get", "/jobs").json()["jobs"]} == {CHAIN, WAITING}
    assert [job["key"] for job in ask("get", "/jobs?text=a001").json()["jobs"]] == chain.reruns[:1]
    assert +chain.case.jobs.counts(JobQuery(tenant="acme")) == {"SATISFIED": 1, "": 1}
    assert list(chain.case.jobs.achieved(0, 2**40).values()) == [(1, 0)]
    (series,) = ask("get", "/series").json()["series"]
    assert len(series["runs"]) == 2


def test_an_operator_of_the_tenant_reruns_a_job(chain: RerunChain, ask: Ask) -> None:
    path = f"/jobs/{CHAIN}/rerun"
    refused = [ask("post", path, {}, "reader"), ask("post", path, {}, tenant="x"), ask("post", path, {"action": "y"})]
    assert [answer.status_code for answer in refused] == [403, 404, 400]
    assert chain.asked == []
    assert ask("get", "/actions", tenant="x").json() == []
    assert ask("post", path, {}).status_code == 204
    assert [(command.job, command.name) for command in chain.asked] == [(CHAIN, "rerun-job\noperator of ('acme',)")]


def test_an_operator_of_the_tenant_decides_once(chain: RerunChain, ask: Ask) -> None:
    path = f"/approvals/{chain.request}"
    body = {"decision": "approved", "comment": "fine"}
    assert [row["job"] for row in ask("get", "/approvals", role="reader").json()] == [WAITING]
    assert ask("get", "/approvals", tenant="x").json() == []
    assert [ask("put", path, body, "reader").status_code, ask("put", path, body, tenant="x").status_code] == [403, 404]
    assert ask("put", path, body).status_code == 200
    assert "has already approved" in ask("put", path, {"decision": "rejected"}).json()["detail"]
    (order,) = ask("get", f"/jobs/{WAITING}/orders").json()
    assert order["approval"]["by"] == "operator of ('acme',)"
    assert order["approval"]["comment"] == "fine"
    assert ask("get", "/approvals").json() == []

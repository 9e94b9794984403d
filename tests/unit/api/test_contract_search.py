"""The search for contracts, and the features that the navigation shows."""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from finality.api.backend.notes import NoteStore
from finality.core.results.node_reports import NODES, NodeReport
from finality.options import FleetOptions
from support.api.gate_case import GateCase
from support.api.many_contracts import many_contracts


@pytest.fixture(scope="module")
def get(tmp_path_factory):
    gate = GateCase()
    with closing(many_contracts(tmp_path_factory.mktemp("index"), 30)) as case, case.client() as client:
        case.principal = gate.gate.principal

        def request(path="contracts/search", role="reader", tenants=None, **params):
            headers = {"authorization": f"Bearer {gate.add(role, tenants).text}"} if role else {}
            return client.get(f"/api/v1/{path}", params=params, headers=headers)

        yield request


def names(response):
    return [row["name"] for row in response.json()["contracts"]]


def test_the_pages_have_every_contract_once(get):
    pages = [get(limit=10, cursor=cursor) for cursor in (0, 10, 20, 30)]
    assert [page.json()["next"] for page in pages] == ["10", "20", None, None]
    expected = [*(f"load-{number:04}" for number in range(1, 30)), "nightly-models"]
    assert [name for page in pages for name in names(page)] == expected
    assert pages[0].json()["counts"] == {"all": 30, "scheduled": 9, "objective": 1, "unused": 29}


def test_every_word_must_match_a_value(get):
    assert names(get(text="TABLE_0007")) == ["load-0007"]
    assert names(get(text="team-0 acme")) == ["load-0014", "load-0028"]
    assert names(get(text="team-0", only="scheduled")) == ["load-0021"]
    assert names(get(text="selector")) == names(get(text=".*")) == names(get(name="load")) == []


def test_a_contract_comes_with_its_schedule_and_its_budget(get):
    (scheduled,), (used,) = (get(name=name).json()["contracts"] for name in ("load-0003", "nightly-models"))
    assert scheduled["expected"]["next"][0][-6:] == "02:03Z"
    assert scheduled["last_selected"] == ""
    assert [used["objective"]] == get("objectives").json()
    assert used["last_selected"]


@pytest.mark.parametrize("role", ["reader", "operator", "admin"])
def test_a_caller_learns_nothing_about_other_tenants(get, role):
    own = get(role=role, tenants=["umbra"])
    assert own.json()["counts"] == {"all": 15, "scheduled": 5, "objective": 0, "unused": 15}
    assert "acme" not in own.text
    assert names(get(role=role, tenants=["umbra"], tenant="acme", name="nightly-models")) == []
    assert get("features", role, ["umbra"]).json() == ["settings"] * (role != "reader")


def test_unknown_callers_and_bad_parameters_are_rejected(get):
    assert {get(path, role).status_code for path in ("contracts/search", "features") for role in ("", "producer")} == {
        401
    }
    for params in ({"limit": 201}, {"limit": 0}, {"cursor": "-1"}, {"text": "x" * 513}, {"only": "all"}):
        assert get(**params).status_code == 400


def test_a_feature_is_listed_once_the_site_uses_it(tmp_path):
    used = {"fleets": {"trainers": FleetOptions()}, "placer": object(), "drills": lambda: [{}], "noted": NoteStore()}
    NODES.put(used["noted"].records, "node-1", NodeReport(node="node-1", at=time.time_ns() // 10**6), time.time_ns())
    with closing(many_contracts(tmp_path, 1, **used)) as case, case.client() as client:
        assert client.get("/api/v1/features").json() == ["fleets", "nodes", "placement", "drills", "settings"]

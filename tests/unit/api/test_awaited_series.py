"""A series that has a schedule is listed before its first run, and its contract is checked for a time limit."""

import json
from contextlib import closing

import pytest

from finality.api.backend.freshness import Freshness
from finality.api.caller_identity import Principal
from finality.core.contracts.contract_set import ContractSet
from finality.core.contracts.read_yaml import load_contract
from finality.features.contracts.apply import Applied
from support.api.api_case import ApiCase
from support.api.given_backend import _Contracts
from support.histories.borg_history import EncodedEvent

DAILY = {"cron": "0 3 * * *"}


def document(name, tenant="acme", **spec):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name, "tenant": tenant}}
    return json.dumps(head | {"spec": {"selector": {"series": name}, **spec}})


@pytest.fixture
def client(tmp_path):
    texts = [
        document("backup", expect=DAILY, owner="ops"),
        document("load", expect=DAILY),
        document("unscheduled"),
        document("export", "umbra", expect=DAILY),
    ]
    contracts = [Applied(load_contract(text, "contract")[0], 1) for text in texts]
    key = "acme/canonical/prod/run/1"
    event = {"at": "1772000000000000000", "job": key, "phase": "SUCCEEDED", "series": "load"}
    case = ApiCase(tmp_path, [EncodedEvent(key.encode(), json.dumps(event).encode())], 1, contracts=lambda: contracts)
    case.principals["umbra"] = Principal("u", "reader", frozenset({"umbra"}))
    with closing(case), case.client() as client:
        case.read()
        yield client


@pytest.mark.parametrize(
    ("query", "who", "names"),
    [
        ("", "", ["backup", "export"]),
        ("", "umbra", ["export"]),
        ("tenant=acme", "umbra", []),
        ("text=BACK", "", ["backup"]),
        ("owner=ops", "", ["backup"]),
        ("label=team=data", "", []),
        ("status=failing", "", []),
        ("cursor=1", "", []),
    ],
)
def test_the_list_has_the_matching_series_without_a_run(client, query, who, names):
    awaited = client.get(f"/api/v1/series?{query}", headers={"x-who": who}).json()["awaited"]
    assert [row["name"] for row in awaited] == names
    assert all("T03:00:00" in row["next_expected"] for row in awaited)


def test_a_command_sees_the_contracts_that_were_applied_a_moment_ago(client, monkeypatch):
    """The API's cache lacks them until a request asks for the latest ones."""
    cached = [ContractSet({})]
    read = _Contracts.as_set

    def as_set(store, freshness=Freshness.RECENT, timeout_s=0):
        if freshness is not Freshness.RECENT:
            cached[0] = read(store)
        return cached[0]

    monkeypatch.setattr(_Contracts, "as_set", as_set)
    assert not client.get("/api/v1/series").json()["awaited"]
    assert client.get("/api/v1/series?latest=true").json()["awaited"]
    cached[0] = ContractSet({})
    shown = client.post("/api/v1/series/show", json={"tenant": "acme", "name": "backup"}).json()
    assert shown["owner"] == "ops"

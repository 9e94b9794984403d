"""The placer's parts that need no server: the journal's rules, Pods' sizes, the settings, and the API's routes."""

from __future__ import annotations

import time
from contextlib import closing

import msgspec
import pytest
from typer.testing import CliRunner

from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.cli import decisions
from finality.cli.main import command_line
from finality.core.errors import Retry, UsageError
from finality.core.notes import Notes, note_key
from finality.features.placement.capacity_ledger import Claim
from finality.features.placer.claims_journal import Entry, Replay
from finality.features.placer.parse_nodes_and_pods import size_of
from finality.features.placer.server import PlacerServer
from finality.features.placer.shared_state import PlacerState
from finality.features.scaling.decisions import DECISION, Decision
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import load_context
from finality.settings.placement_table import PlacementOptions, bytes_of, millicores_of
from finality.site.audit.stored_changes import noted_changes
from support.api.api_case import ApiCase
from support.placement.served_placer import InMemoryJournal, served_placer

SITE = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\nredis = {url = "redis://127.0.0.1:1"}\n'
POLICY = {"policy_id": "p", "scope": ["namespace:shop"], "constraints": {"max_end_to_end_delay_ms": 42}}


def test_records_of_a_replaced_writer_and_records_after_a_gap_do_not_count():
    replay = Replay()
    for writer, number, ident in (("a", 7, "1"), ("b", 0, ""), ("a", 8, "2"), ("b", 1, "3"), ("b", 3, "4")):
        replay.read(Entry(writer, number, Claim("t", ident, "c", "n", 1, 1) if ident else None))
    replay.read(Entry("a", 9, release="t/1"))
    assert list(replay.claims) == ["t/1", "t/3"]
    assert replay.numbers == {"a": 7, "b": 1}


def test_quantities_and_the_size_of_a_pod_follow_kubernetes():
    assert [millicores_of(text) for text in ("1.5", "250m", "100u", 2, 0.1, "1e-2")] == [1_500, 250, 1, 2_000, 100, 10]
    assert [bytes_of(text) for text in ("1Gi", "1G", "1.5Ki", "12e3", 1e9)] == [2**30, 10**9, 1_536, 12_000, 10**9]

    def asks(cpu, **more):
        return {"resources": {"requests": {"cpu": cpu}}, **more}

    spec = {"containers": [asks("1"), asks("1"), {}], "overhead": {"cpu": "100m", "memory": "1Ki"}}
    sidecar = asks("1", restartPolicy="Always")
    assert size_of({"spec": spec | {"initContainers": [asks("2500m"), sidecar]}}) == (3_100, 1_024)
    assert size_of({"spec": spec | {"initContainers": [sidecar, asks("2500m")]}}) == (3_600, 1_024)
    assert size_of({"spec": spec | asks("5")}) == (5_100, 1_024)


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ('max_lease = "2h"', "max_lease: write a duration from 2s to 1h"),
        ('url = "http://placer:8092"', "url: write http://127.0.0.1:PORT"),
        ('cert_file = "a"', "set all of"),
        ('zones.a.cpu = "lots"', "zones.a: 'lots' is not a usable quantity"),
        ('tenants.a = "platinum"', "platinum"),
        ('pools.p = {workers = 1, fleets = ["x"]}', "'x' must name a table"),
    ],
)
def test_invalid_settings_are_named(tmp_path, line, error):
    (tmp_path / "f.toml").write_text(f"{SITE}[placement]\n{line}\n")
    with pytest.raises(UsageError, match=error):
        load_context(str(tmp_path / "f.toml"))


def test_relative_paths_start_at_the_configurations_folder(tmp_path):
    (tmp_path / "f.toml").write_text(f'{SITE}[placement]\nclusters.a.kubeconfig = "a.conf"\n')
    assert load_context(str(tmp_path / "f.toml")).placement.clusters["a"].kubeconfig == str(tmp_path / "a.conf")


def test_the_port_is_not_opened_to_other_machines_without_certificates():
    with pytest.raises(UsageError, match="other machines could reach it"):
        PlacerServer(Address("0.0.0.0", 0), PlacementOptions(), {})


def test_decisions_show_prints_scaling_decisions(tmp_path, monkeypatch):
    notes = Notes()
    decision = Decision(mode="STEADY", before=1, after=2, rules=())
    notes.put_note(note_key(DECISION, "primary/etl/1000"), msgspec.to_builtins(decision), 1)
    monkeypatch.setattr(decisions, "read_notes", lambda *_: (notes, {}))
    (tmp_path / "f.toml").write_text(SITE)
    done = CliRunner().invoke(command_line(), ["--config", str(tmp_path / "f.toml"), "decisions", "show"])
    assert done.stdout.splitlines()[:3] == ["1970-01-01 00:00:01Z  primary/etl  STEADY", "├ seen: nothing", "└ 1 → 2"]


@pytest.fixture
def api(tmp_path):
    notes = Notes()
    noted = NoteStore()

    def say(kind, ident, says, ends):
        notes.put_note(note_key(kind, ident), says, time.time_ns(), ends)
        noted.take(notes, time.time_ns())

    with served_placer(say) as placer, closing(ApiCase(tmp_path, (), noted=noted, say=say, placer=placer)) as case:
        case.principals |= {
            who: Principal(who, role, frozenset(["shop"])) for who, role in (("op", "operator"), ("r", "reader"))
        }
        with case.client() as client:
            yield (
                lambda who, method, path, body=None: client.request(method, path, json=body, headers={"x-who": who}),
                notes,
            )


def test_claims_quotas_and_decisions_stay_within_the_callers_tenants(api):
    ask, _ = api
    claim = {"id": "new", "tenant": "shop", "cpu": "500m"}
    assert ask("r", "POST", "/api/v1/claims", claim).status_code == 403
    assert ask("op", "POST", "/api/v1/claims", claim | {"tenant": "lab"}).status_code == 403
    assert ask("op", "DELETE", "/api/v1/claims/train-1?tenant=lab").status_code == 403
    assert ask("op", "POST", "/api/v1/claims", claim).json()["cpu"] == 0.5
    for path in ("claims", "placements"):
        assert {row["tenant"] for row in ask("r", "GET", f"/api/v1/{path}").json()} == {"shop"}
        assert {row["tenant"] for row in ask("", "GET", f"/api/v1/{path}").json()} > {"shop"}
    quotas = ask("r", "GET", "/api/v1/quotas").json()
    assert [row["tenant"] for row in quotas["quotas"]] == ["shop"]
    assert quotas["zones"] == []
    assert quotas["rebalancings"] == []
    for change, status, words in (
        ({"cpu": 1}, 409, "exists with another size"),
        ({"id": "x", "cpu": "lots"}, 400, "not a usable quantity"),
        ({"id": "x", "cpu": 99}, 409, "no node can take this claim now"),
        ({"id": "x", "nodes": []}, 409, "no such nodes"),
        ({"id": "x", "job": "lab/a/b/c/d"}, 400, "job key of tenant shop"),
        ({"id": "x", "clusters": ["moon"]}, 400, "'moon' is not configured"),
        ({"id": "x", "lease_seconds": 121}, 400, "max_lease"),
        ({"id": "pod:1"}, 400, "belong to the claims of Pods"),
    ):
        answer = ask("op", "POST", "/api/v1/claims", claim | change)
        assert (answer.status_code, words in answer.json()["detail"]) == (status, True), answer.text
    assert ask("op", "DELETE", "/api/v1/claims/new?tenant=shop").status_code == 204
    assert "new" not in [row["id"] for row in ask("op", "GET", "/api/v1/claims").json()]


def test_an_operator_applies_and_removes_policies_of_its_own_tenant_only(api):
    (ask, notes) = api
    path = "/v1/policy/elastic"
    assert ask("nobody", "POST", path, POLICY).status_code == 401
    assert ask("r", "POST", path, POLICY).status_code == 403
    assert ask("op", "POST", path, POLICY | {"scope": ["namespace:lab"]}).status_code == 403
    assert ask("op", "POST", path, POLICY | {"scope": ["namespace:shop", "tenant:lab"]}).status_code == 400
    assert ask("op", "POST", path, POLICY | {"constraint": {}}).status_code == 400
    impossible = ask("op", "POST", path, POLICY | {"constraints": {"max_end_to_end_delay_ms": 1}})
    assert impossible.status_code == 400
    assert "declares a delay of 30 ms" in impossible.text
    assert ask("", "GET", path).json() == []
    assert ask("op", "POST", path, POLICY).json() == POLICY | {"tenant": "shop", "actions": [], "warnings": []}
    assert ask("", "POST", path, POLICY | {"scope": ["tenant:lab"]}).is_success
    assert [row["tenant"] for row in ask("r", "GET", path).json()] == ["shop"]
    assert ask("op", "DELETE", f"{path}/p?tenant=lab").status_code == 403
    assert [ask("op", "DELETE", f"{path}/p?tenant=shop").status_code for _ in range(2)] == [204, 404]
    changes = noted_changes(notes, time.time_ns())
    assert [(row.by, row.kind, row.name) for row in changes if row.tenant == "shop"] == [("op", "policy", "p")] * 2


def test_a_site_that_is_not_backed_grants_no_claim():
    desk = PlacerState(PlacementOptions())
    desk.journal = InMemoryJournal()
    assert desk.writer() is desk.journal
    desk.is_backed = lambda: False
    with pytest.raises(Retry, match="not backed"):
        desk.writer()

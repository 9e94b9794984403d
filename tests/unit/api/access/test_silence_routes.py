"""Operators silence and acknowledge the alerts of their own tenants, and of no others."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing
from typing import Any, NamedTuple

import msgspec
import pytest
from litestar.testing import TestClient

from finality.features.alerts.alert_state import ALERT, StoredAlert
from finality.features.alerts.outbox.conditions import add_job
from finality.features.alerts.silences import SILENCE, Silence
from support.api.alert_case import HOUR, problem
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase

ASKED = {"tenant": "acme", "contract": "nightly", "reason": "new disks", "minutes": 60}


class Desk(NamedTuple):
    gate: GateCase
    client: TestClient[Any]

    def ask(self, method: str, path: str, body: Any = None, tenant: str = "acme") -> Any:
        """As an operator of one tenant."""
        headers = {"authorization": f"Bearer {self.gate.add('operator', [tenant]).text}"}
        return self.client.request(method, f"/api/v1/{path}", json=body, headers=headers)

    def open_alert(self, **changed: Any) -> StoredAlert:
        """Write an open alert of acme."""
        alert = StoredAlert("acme", "nightly", "VIOLATED")
        now = self.gate.now // 10**6
        add_job(alert, problem(1, now), now, HOUR)
        self.gate.gate.put_note(ALERT, "1", {**msgspec.to_builtins(alert), **changed})
        return alert


@pytest.fixture(scope="module")
def desk(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Desk]:
    gate = GateCase()
    gate.now = time.time_ns()
    routes = alert_routes(gate.gate, gate.gate.notes)
    with closing(ApiCase(tmp_path_factory.mktemp("desk"), (), more=[routes])) as case, case.client() as client:
        yield Desk(gate, client)


def test_a_silence_covers_the_alert_until_it_is_ended(desk: Desk) -> None:
    desk.open_alert()
    assert desk.ask("post", "silences", ASKED, "other").status_code == 403
    made = desk.ask("post", "silences", ASKED).json()
    assert (made["owner"], made["is_on"]) == ("operator of ('acme',)", True)
    assert desk.ask("get", "job-alerts").json()[0]["silence"] == made["id"]
    assert desk.ask("delete", f"silences/{made['id']}", tenant="other").status_code == 404
    assert desk.ask("delete", f"silences/{made['id']}").status_code == 204
    assert desk.ask("get", "job-alerts").json()[0]["silence"] == ""


@pytest.mark.parametrize(("tenant", "change"), [("a*", {"tenant": "a*"}), ("acme", {"contract": "*"})])
def test_a_name_is_never_a_pattern(desk: Desk, tenant: str, change: dict[str, str]) -> None:
    desk.open_alert()
    made = desk.ask("post", "silences", ASKED | change, tenant).json()
    assert desk.ask("get", "job-alerts").json()[0]["silence"] == ""
    assert desk.ask("delete", f"silences/{made['id']}", tenant=tenant).status_code == 204


def test_silencing_one_series_leaves_other_alerts_alone(desk: Desk) -> None:
    desk.open_alert()
    made = desk.ask("post", "silences", ASKED | {"contract": "", "series": "sync"}).json()
    assert desk.ask("get", "job-alerts").json()[0]["silence"] == ""
    desk.open_alert(series="sync")
    assert desk.ask("get", "job-alerts").json()[0]["silence"] == made["id"]
    covering = [desk.ask("get", f"silences?tenant=acme&contract=c&series={name}").json() for name in ("sync", "other")]
    assert covering == [[made], []]


def test_a_silence_of_all_tenants_is_not_ended_by_one_of_them(desk: Desk) -> None:
    desk.gate.gate.put_note(SILENCE, "wide", msgspec.to_builtins(Silence("*", "weekly", "move", "admin", 1)))
    assert desk.ask("delete", "silences/wide").status_code == 403


@pytest.mark.parametrize("change", [{"contract": ""}, {"minutes": 0}, {"reason": "a\nb"}, {"owner": "boss"}])
def test_an_invalid_silence_is_rejected(desk: Desk, change: dict[str, Any]) -> None:
    assert desk.ask("post", "silences", ASKED | change).status_code == 400


def test_an_acknowledgement_lasts_until_it_is_withdrawn_or_the_alert_opens_again(desk: Desk) -> None:
    def acknowledged() -> Any:
        return desk.ask("get", "job-alerts").json()[0]["acknowledged"]

    alert = desk.open_alert()
    path = f"job-alerts/{alert.id}/acknowledgement"
    assert desk.ask("put", path, {}, "other").status_code == 404
    assert acknowledged() is None
    desk.ask("put", path, {"comment": "on it"})
    assert acknowledged()["comment"] == "on it"
    assert desk.ask("delete", path, tenant="other").status_code == 404
    assert desk.ask("delete", path).status_code == 204
    assert acknowledged() is None
    assert desk.ask("put", path, {}).json()["acknowledged"]["owner"] == "operator of ('acme',)"
    desk.open_alert(opened=alert.opened + 1)
    assert acknowledged() is None


def test_an_incident_is_silenced_and_closed_as_a_whole_by_its_own_tenant(desk: Desk) -> None:
    desk.open_alert(id="drift", cause="DRIFT")
    assert "silence it instead" in desk.ask("POST", "job-alerts/drift/close", {}).json()["detail"]
    desk.open_alert(id="incident", contract="import", has_misses=True)
    asked = {"tenant": "other", "alert": "incident", "reason": "known", "minutes": 5}
    assert desk.ask("POST", "silences", asked, "other").status_code == 404
    assert desk.ask("POST", "job-alerts/incident/close", {}, "other").status_code == 404
    silence = desk.ask("POST", "silences", asked | {"tenant": "acme"}).json()
    assert silence["alert"] == "incident"
    assert bool(desk.ask("GET", "job-alerts").json()[0]["silence"])
    desk.ask("DELETE", f"silences/{silence['id']}")
    assert desk.ask("POST", "job-alerts/incident/close", {"comment": "retired"}).status_code == 202
    assert desk.ask("GET", "job-alerts").json() == []


def test_only_its_tenant_sees_an_alert_that_has_ended(desk: Desk) -> None:
    alert = desk.open_alert(turn=2, ended=desk.gate.now // 10**6, why="closed")
    assert desk.ask("GET", "job-alerts").json() == []
    (row,) = desk.ask("GET", "job-alerts?ended=true").json()
    assert row["id"] == alert.id
    assert row["why"] == "closed"
    assert bool(row["ended"])
    assert desk.ask("GET", "job-alerts?ended=true&alert=another").json() == []
    assert desk.ask("GET", f"job-alerts?ended=true&alert={alert.id}", tenant="other").json() == []

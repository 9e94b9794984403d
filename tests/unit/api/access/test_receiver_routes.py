"""A tenant sees and tests the receivers that it can route to, and learns none of their secrets."""

from __future__ import annotations

from contextlib import closing

import pytest
from litestar import Litestar
from litestar.testing import TestClient
from msgspec.structs import replace

from finality.api.http.error_responses import HANDLERS
from finality.api.routes.receivers import receiver_routes
from finality.core.errors import UsageError
from finality.features.alerts.try_receivers import try_receivers
from finality.options import AlertOptions, ReceiverOptions
from finality.site.audit.stored_changes import noted_changes
from support.api.alert_case import AlertCase, problem
from support.api.gate_case import GateCase
from support.web.alert_receivers import SECRET, Fault, RequestRejected


class Site(GateCase):
    def __init__(self, alerts):
        super().__init__()
        self.alerts, self.server, hook = alerts, alerts.servers["webhook"], alerts.receivers["webhook"]
        self.kept.notes, self.now = alerts.kept.notes, alerts.wall_ns()
        self.receivers = {
            "webhook": hook,
            "own": replace(hook, tenants=("acme",), contracts=("load-*",)),
            "joint": replace(
                hook, tenants=("acme", "umbra"), contracts=("umbra-*",), owners=("umbra",), labels={"of": "umbra"}
            ),
            "system": replace(hook, causes=("SYSTEM", "CHANGE")),
        }

    def ask(self, receiver="", role="admin", tenants=("acme",)):
        """Each request goes to a new API process."""
        routes = receiver_routes(self.gate, lambda: AlertOptions(receivers=self.receivers))
        client = TestClient(Litestar([routes], exception_handlers=HANDLERS, logging_config=None))
        headers = {"authorization": f"Bearer {self.add(role, tenants).text}"} if role else {}
        if receiver:
            answer = client.post("/api/v1/receivers/test", json={"receiver": receiver}, headers=headers)
        else:
            answer = client.get("/api/v1/receivers", headers=headers)
        assert not [secret for secret in (SECRET, "127.0.0.1", "/hook") if secret in answer.text]
        return answer

    def rows(self, **caller):
        return {row["name"]: row for row in self.ask(**caller).json()["receivers"]}


@pytest.fixture
def site():
    with closing(AlertCase("webhook")) as alerts:
        alerts.servers["webhook"].take = lambda body, headers: None
        yield Site(alerts)


def test_a_receiver_that_only_serves_destinations_is_listed_by_what_the_tenant_may_choose(site):
    site.receivers = {
        "bot": ReceiverOptions(kind="slack", allow={"acme": ("#data",), "umbra": ("#secret",)}),
        "mail": ReceiverOptions(kind="email", allow={"acme": ("example.com",)}),
    }
    listing = site.ask().json()
    assert listing["receivers"] == []
    assert listing["allowed_destinations"] == ["#data", "@example.com"]
    allowed = {row["name"]: row["allowed"] for row in listing["destination_receivers"]}
    assert allowed == {"bot": {"acme": ["#data"]}, "mail": {"acme": ["@example.com"]}}


def test_operators_list_and_only_administrators_test(site):
    for role, statuses in {
        "": [401, 401],
        "producer": [401, 401],
        "reader": [403, 403],
        "operator": [200, 403],
    }.items():
        assert [site.ask(name, role).status_code for name in ("", "own")] == statuses
    assert site.server.requests == 0


def test_other_tenants_and_their_receivers_stay_hidden(site):
    contracts = {name: row["contracts"] for name, row in site.rows().items()}
    assert contracts == {"webhook": [], "own": ["load-*"], "joint": None}
    assert "umbra" not in site.ask().text
    assert list(site.rows(tenants=None)) == list(site.receivers)
    assert [site.ask(name, tenants=["umbra"]).status_code for name in ("own", "system", "absent")] == [404] * 3
    assert site.server.requests == 0


@pytest.mark.parametrize(("status", "accepted", "undelivered"), [(0, True, 0), (400, False, 1), (503, False, 1)])
def test_the_last_delivery_is_that_of_the_callers_tenant(site, status, accepted, undelivered):
    site.alerts.restart(kind="slack", key="")  # A webhook is retried after any status, so it never rejects a message.
    site.kept.notes = site.alerts.kept.notes
    site.server.faults.extend([Fault(status)] * bool(status))
    site.alerts.alerting.broken(problem(1, site.alerts.now))
    site.alerts.settle()
    own = site.rows()["webhook"]
    foreign = site.rows(tenants=["umbra"])["webhook"]
    assert (own["last_delivery"] or {}).get("accepted") == accepted
    assert own["undelivered"] == undelivered
    assert foreign["last_delivery"] is None
    assert foreign["undelivered"] == 0


def test_a_tenant_tests_a_receiver_once_a_minute_and_is_audited(site):
    assert [row["is_taken"] for row in site.ask("joint").json()["answers"]] == [True, True]
    (change,) = noted_changes(site.kept.notes, site.now)
    assert change.by == "admin of ('acme',)"
    assert change.kind == "receiver-test"
    assert change.subject == "acme/joint"
    site.now += 59 * 10**9
    again = site.ask("joint")
    assert again.status_code == 429
    assert again.headers["retry-after"] == "1"
    assert site.server.requests == 2
    assert site.rows()["joint"]["last_test"]["accepted"]
    assert site.rows(tenants=["umbra"])["joint"]["last_test"] is None
    assert site.ask("joint", tenants=["umbra"]).status_code == 200
    site.now += 10**9
    assert site.ask("joint").status_code == 200


def test_a_failed_test_shows_neither_the_response_nor_a_file_name(site, tmp_path):
    def echo(body, headers):
        raise RequestRejected(404, f"Cannot POST {site.server.url}/hook")

    site.server.take = echo
    assert [row["answer"] for row in site.ask("own").json()["answers"]] == ["404", "404"]
    site.receivers["joint"] = replace(site.receivers["joint"], key_file=str(tmp_path / "hook"))
    assert "cannot use the receiver's key" in site.ask("joint").text
    assert [site.rows()[name]["last_test"]["accepted"] for name in ("own", "joint")] == [False, False]


@pytest.mark.parametrize("name", ["absent", "bot"])
def test_the_route_and_the_command_refuse_a_test_in_the_same_words(site, name):
    site.receivers["bot"] = ReceiverOptions("slack", site.server.url, "xoxb-1", allow={"acme": ("#data",)})
    with pytest.raises(UsageError) as direct:
        list(try_receivers(AlertOptions(receivers=site.receivers), name))
    answer = site.ask(name, tenants=None)
    assert answer.status_code == 404
    assert answer.json()["detail"] == str(direct.value)
    assert ("finality alerts test '#data' --tenant acme" in answer.json()["detail"]) == (name == "bot")
    assert "#data" not in site.ask(name, tenants=["umbra"]).text

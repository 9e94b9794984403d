"""Before the first token ends anonymous access, the API and the command list the series that depend on it."""

import json
import re
import subprocess
import sys
from contextlib import closing

import msgspec
import pytest
from litestar.testing import TestClient

from finality.api.access.anonymous_series import MAX_ANONYMOUS_SERIES
from finality.api.access.token_routes import token_routes
from finality.api.documents.settings import TokenRequest
from finality.api.http.serve import Server
from finality.runtime.telemetry.http_endpoints import Address
from support.api.gate_case import DAY_NS
from support.api.intake_case import IntakeCase
from support.command import faults_of, finality
from support.terminal import Terminal

TOKENS = "/api/v1/tokens"
FIRST = {"name": "viewer", "role": "reader", "tenants": ["acme"]}
ADD = ("api", "token", "add", "--name=viewer", "--role=reader", "--tenant=acme")
SECRET = "finality_[0-9a-f]{12}_[0-9a-f]{64}"


class Site(IntakeCase):
    def __init__(self):
        super().__init__(is_local=True)
        self.routes = self.app()
        self.routes.register(token_routes(self.access.gate))
        self.client = TestClient(self.routes, base_url="http://127.0.0.1")

    def report(self, *series, tenant="acme"):
        events = [{"job": f"{tenant}/canonical/prod/run/1", "series": name, "phase": "RUNNING"} for name in series]
        assert self.client.post("/api/v1/events/canonical", json=events).status_code == 202
        self.access.keeper.step()

    def listed(self):
        self.access.keeper.step()
        return [(row["tenant"], row["name"]) for row in self.client.get(TOKENS).json()["anonymous_series"]]

    def tokens(self):
        return sorted((one.name, one.role, one.tenants) for one in self.access.keeper.register.tokens.values())


@pytest.fixture
def site():
    with closing(Site()) as made:
        yield made


@pytest.fixture
def url(site):
    site.report("load\x1b[2J")
    with closing(Server(site.routes, Address("127.0.0.1", 0))) as server:
        yield f"http://{server.address}"


def test_every_way_of_reporting_is_listed_once_it_was_stored(site):
    lineage = {"eventType": "START", "eventTime": "2026-11-30T21:15:25Z", "job": {"namespace": "n", "name": "model"}}
    site.client.post("/api/v1/lineage", json={**lineage, "run": {"runId": "0176a8c2-fe01-7439-87e6-56a1a1b4029f"}})
    site.client.get("/api/v1/ping/pinged/start")
    site.client.post("/api/v1/script-runs?tenant=beta", json=[{"name": "wrapped", "id": "1", "phase": "RUNNING"}])
    site.report("a/b", "")
    site.is_down = True
    assert site.client.get("/api/v1/ping/lost").status_code == 503
    assert site.listed() == [("acme", "a/b"), ("beta", "wrapped"), ("default", "n.model"), ("default", "pinged")]


def test_a_series_is_written_once_a_day_and_forgotten_after_100_days(site):
    site.report("load")
    changes = site.access.kept.notes.changes
    site.report("load")
    assert site.access.kept.notes.changes == changes
    site.report("old")
    site.access.now += 60 * DAY_NS
    site.report("load")
    site.access.now += 60 * DAY_NS
    assert site.listed() == [("acme", "load")]


def test_the_list_is_bounded_and_reports_beyond_it_are_accepted(site):
    for start in range(0, 3 * MAX_ANONYMOUS_SERIES, 500):
        site.report(*(f"series-{number}" for number in range(start, start + 500)))
    assert len(site.listed()) == MAX_ANONYMOUS_SERIES


@pytest.mark.parametrize("name", ["viewer", "jobs"])
def test_the_jobs_token_comes_with_the_first_token_and_keeps_each_tenant(site, name):
    site.report("load")
    made = site.client.post(TOKENS, json={**FIRST, "name": name, "expires": "1d", "with_job_token": True}).json()
    assert made["anonymous_series"] == [{"tenant": "acme", "name": "load"}]
    assert len({row[0] for row in site.tokens()}) == 2
    site.access.now += 1_000 * DAY_NS
    site.events.clear()
    for query in ("", "?tenant=beta"):
        assert site.client.get(f"/api/v1/ping/backup{query}", auth=("", made["job_token"])).text == "OK"
    assert [event.job.partition("/")[0] for event in site.events] == ["default", "beta"]


def test_after_the_first_token_nothing_is_listed_or_offered(site):
    site.report("load")
    admin = {"authorization": f"Bearer {site.access.add('admin', ['beta']).text}"}
    assert site.client.get(TOKENS, headers=admin).json()["anonymous_series"] is None
    answer = site.client.post(TOKENS, json={**FIRST, "tenants": ["beta"], "with_job_token": True}, headers=admin)
    assert answer.status_code == 400
    assert "already ended" in answer.text
    assert len(site.tokens()) == 1


def test_an_ordinary_request_has_no_field_that_an_earlier_api_rejects():
    assert msgspec.to_builtins(TokenRequest(**FIRST)) == FIRST


def test_without_a_terminal_the_command_lists_the_series_and_prints_only_its_token(site, url, tmp_path):
    words = ["sh", "-c", 'exec "$@" <&-', "sh", sys.executable, "-m", "finality", *ADD, "--api", url]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert re.fullmatch(f"{SECRET}\n", done.stdout)
    assert "  load\\x1b[2J (tenant acme)\n" in done.stderr
    assert "finality api token add --name NAME --role producer --tenant '*'" in done.stderr
    assert len(site.tokens()) == 1


def test_the_json_of_the_command_lists_the_series(url, tmp_path):
    made = json.loads(finality(*ADD, "--api", url, "--json", folder=tmp_path).out)
    assert faults_of("api-token-add", made) == []
    assert made["anonymous_series"] == [{"tenant": "acme", "name": "load\x1b[2J"}]


@pytest.mark.parametrize(("keys", "count"), [("\n", 2), ("n\n", 1), ("\x04", 0)])
def test_on_a_terminal_the_command_asks_before_anonymous_access_ends(site, url, tmp_path, keys, count):
    with closing(Terminal([sys.executable, "-m", "finality", *ADD, "--api", url], tmp_path)) as terminal:
        terminal.until("[Y/n]")
        assert "(tenant acme)" in terminal.output
        assert site.tokens() == []
        terminal.type(keys)
        assert (terminal.end() == 0) == bool(count)
    assert len(re.findall(SECRET, terminal.output)) == len(site.tokens()) == count
    assert (("jobs", "producer", None) in site.tokens()) == (count == 2)
    assert "Traceback" not in terminal.output


def test_a_script_that_captures_the_token_is_not_asked_on_a_terminal(site, url, tmp_path):
    words = ["sh", "-c", '"$@" > token', "sh", sys.executable, "-m", "finality", *ADD, "--api", url]
    with closing(Terminal(words, tmp_path)) as terminal:
        terminal.type("y\n")
        assert terminal.end() == 0
    assert "[Y/n]" not in terminal.output
    assert re.fullmatch(f"{SECRET}\n", (tmp_path / "token").read_text())

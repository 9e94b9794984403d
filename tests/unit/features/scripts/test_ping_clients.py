"""Clients of healthchecks.io need only a new base URL, and a key in a path stays out of the logs."""

from __future__ import annotations

import logging
import shutil
import subprocess

import httpx
import pytest

from support.api.intake_case import IntakeCase
from support.engine.installing import install_packages
from support.records.folded import folded
from support.servers.environments import clean_variables, programs_of

PYTHON_CLIENT = """
import sys
from healthchecks_io import Client
client = Client(ping_url=sys.argv[1], ping_key=sys.argv[2])
for ping in (client.start_ping, client.fail_ping, client.start_ping, client.success_ping):
    assert ping(slug="backup", data="the disk is full") == (True, "OK")
assert client.exit_code_ping(3, slug="backup")[0]
"""


@pytest.fixture
def case():
    made = IntakeCase()
    yield made
    made.close()


@pytest.fixture
def http(case):
    with httpx.Client(base_url=case.serve(), trust_env=False) as client:
        yield client


def phases(case):
    return [job.phase for job in folded(case.events).values()]


def run(*command):
    done = subprocess.run(command, env=clean_variables(), capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("method", ["GET", "HEAD", "POST", "PUT"])
def test_every_method_reports_with_a_key_and_log_changes_nothing(case, http, method):
    key = case.access.add("producer", ("acme",)).text
    for ending in ("/start?create=1", "/log", "/fail", "", "/0"):
        assert http.request(method, f"/hc/{key}/backup{ending}").status_code == 200
    assert phases(case) == ["FAILED", "SUCCEEDED", "SUCCEEDED"]
    assert {(event.job.split("/")[0], event.series) for event in case.events} == {("acme", "backup")}
    assert not [record for record in case.records if key in repr(record)]


@pytest.mark.parametrize("ending", ["", "/fail", "/log"])
@pytest.mark.parametrize("is_in_path", [True, False])
def test_put_checks_the_role_and_the_tenant(case, http, ending, is_in_path):
    def status(token, query="", **headers):
        path = f"/hc/{token}" if is_in_path else "/api/v1/ping"
        headers |= {} if is_in_path else {"authorization": f"Bearer {token}"}
        return http.put(f"{path}/backup{ending}{query}", headers=headers, content=b"the disk is full").status_code

    own, reader = (case.access.add(role, ("acme",)).text for role in ("producer", "reader"))
    assert [status("wrong"), status(reader), status(own, "?tenant=beta")] == [401, 403, 403]
    assert status(own, origin="https://example.com") == 403
    assert case.events == []
    assert status(own) == 200
    assert [event.message for event in case.events] == {"": [""], "/fail": ["the disk is full"], "/log": []}[ending]


def test_a_key_reaches_no_log_and_no_response(case, http, caplog, capfd, monkeypatch):
    key = case.access.add("producer", ("acme",)).text
    caplog.set_level(logging.DEBUG)
    answers = [http.get(f"/hc/{key}{rest}") for rest in ("", "/a", "/a b", "/a/999", "/a/b/c", "x/a")]
    answers.append(http.delete(f"/hc/{key}/a"))
    logged = []
    monkeypatch.setattr(
        "finality.api.http.error_responses.SERVICE_LOG.begins", lambda *words, **_: logged.append(words)
    )
    monkeypatch.setattr("finality.api.intake.script_routes._report_of", lambda *_: 1 / 0)
    answers.append(http.get(f"/hc/{key}/a"))
    assert [answer.status_code for answer in answers] == [404, 200, 400, 404, 404, 401, 405, 500]
    assert "/hc/{key}/{name}" in str(logged)
    served = [row.getMessage() for row in caplog.records if not row.name.startswith(("httpx", "httpcore"))]
    assert key not in str([logged, served, capfd.readouterr(), [(one.text, one.headers) for one in answers]])


@pytest.mark.release
def test_wget_sends_its_password_after_the_challenge(case):
    if not shutil.which("wget"):
        install_packages(["wget"])
    token = case.access.add("producer", ("acme",)).text
    url = case.serve()
    wget = ["wget", "--no-config", "--no-proxy", "-qO-"]
    assert run(*wget, "--user=cron", f"--password={token}", f"{url}/api/v1/ping/backup/start") == "OK"
    assert run(*wget, "--method=PUT", "--body-data=the disk is full", f"{url}/hc/{token}/backup/1") == "OK"
    assert phases(case) == ["FAILED"]
    assert case.events[-1].message == "the disk is full"


@pytest.mark.release
def test_the_python_package_works_with_a_ping_key(case):
    key = case.access.add("producer", ("acme",)).text
    run(programs_of("healthchecks") / "python", "-c", PYTHON_CLIENT, f"{case.serve()}/hc/", key)
    assert phases(case) == ["FAILED", "SUCCEEDED", "FAILED"]

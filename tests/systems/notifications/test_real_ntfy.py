"""Alerts through Apprise to a real ntfy server, which requires a login."""

import json
import subprocess
from contextlib import closing, suppress

import httpx
import pytest

from finality.lab.stack.tcp_ports import choose_ports
from finality.settings import ReceiverOptions
from support.api.alert_case import MINUTE
from support.api.team_case import TeamCase
from support.servers.environments import clean_variables, conda_programs
from support.systems.daemons import Daemons

LOGIN = ("finality", "made-up-password")


@pytest.fixture
def ntfy(tmp_path):
    """The server's address, and a function that runs one of its commands."""
    program = conda_programs("ntfy", "2.21.0") / "ntfy"
    address = f"127.0.0.1:{choose_ports(1)[0]}"
    variables = clean_variables() | {
        "NTFY_LISTEN_HTTP": address,
        "NTFY_AUTH_FILE": str(tmp_path / "users.db"),
        "NTFY_AUTH_DEFAULT_ACCESS": "deny-all",
        "NTFY_PASSWORD": LOGIN[1],
    }

    def is_ready():
        with suppress(httpx.TransportError):
            return httpx.get(f"http://{address}/v1/health", trust_env=False).is_success
        return False

    def command(*words):
        subprocess.run([program, *words], env=variables, check=True, capture_output=True)

    with closing(Daemons(tmp_path, variables)) as daemons:
        daemons.start("ntfy", [program, "serve"], is_ready)
        command("user", "add", LOGIN[0])
        yield address, command


def test_an_alert_waits_for_the_permission_and_then_arrives_with_its_recovery(ntfy):
    address, command = ntfy
    with closing(TeamCase()) as case:
        case.receivers = {"phone": ReceiverOptions("apprise", f"ntfy://{':'.join(LOGIN)}@{address}/jobs?mode=private")}
        case.restart()
        case.fail("Überweisung", message="OSError: <disk> *full*")
        case.run(10_000)
        assert case.alerting.receivers()[0].fault.startswith("403")
        command("access", LOGIN[0], "jobs", "read-write")
        case.run(MINUTE, 5_000)
        case.recover("Überweisung")
        case.run(10_000)
    lines = httpx.get(f"http://{address}/jobs/json?poll=1", auth=LOGIN, trust_env=False).text.splitlines()
    opened, recovered = map(json.loads, lines)
    assert "Überweisung" in opened["title"]
    assert opened["title"].replace("\u200b", "").endswith("failed: OSError: <disk> *full*")
    assert "https://finality.example.com/series?" in opened["message"]
    assert recovered["title"].startswith("Recovered")
    assert "icon" not in opened

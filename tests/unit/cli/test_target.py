"""How a command chooses between the API and Kafka, and how it reports the API's errors."""

from __future__ import annotations

import json

import pytest
from typer.testing import CliRunner

from finality.cli.main import command_line
from finality.core.errors import FinalityError
from finality.settings import CURRENT
from finality.settings.local_server import recording
from support.api.served_api import FixedResponseServer

CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly}
spec: {selector: {source: exec}}
"""


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FINALITY_CONFIG", raising=False)


def run(line, **environment):
    """The exit code, and the output with the error."""
    done = CliRunner().invoke(command_line(line.split()[0]), line, env=environment)
    if isinstance(done.exception, FinalityError):
        return done.exception.exit_code, done.output + str(done.exception)
    return done.exit_code, done.output


def problem(status, **fields):
    return FixedResponseServer(status, json.dumps({"title": "", "status": status, "detail": "no", **fields}).encode())


def test_url_variable_applies_only_without_a_site_and_api_option_always(tmp_path):
    with FixedResponseServer(200, b"[]") as api:
        variables = {"FINALITY_URL": api.url, "FINALITY_TOKEN": "one"}
        assert run("alerts list", **variables)[0] == 0
        assert "absent.toml" in run("--config absent.toml alerts list", **variables)[1]
        assert "absent.toml" in run("alerts list", **variables, FINALITY_CONFIG="absent.toml")[1]
        CURRENT.parent.mkdir(parents=True)
        CURRENT.write_text("not TOML")
        assert "current.toml" in run("alerts list", **variables)[1]
        (tmp_path / "token").write_text("two\n")
        assert run(f"alerts list --api {api.url} --token-file token", **variables)[0] == 0
    assert [headers["authorization"] for _, headers, _ in api.requests] == ["Bearer one", "Bearer two"]


@pytest.mark.parametrize(
    ("status", "line", "is_asked", "uses_kafka"),
    [
        (200, "alerts list", True, False),
        (401, "alerts list", True, True),
        (503, "alerts list", True, True),
        (200, "contracts list --site primary", False, True),
        (200, "site status", False, True),
        (200, "contracts remove nightly", False, True),
    ],
)
def test_a_daily_query_asks_the_site_in_its_folder_and_falls_back_to_kafka(status, line, is_asked, uses_kafka):
    CURRENT.parent.mkdir(parents=True)
    CURRENT.write_text("not TOML")
    with FixedResponseServer(status, b"[]") as api, recording() as record:
        record.update(url=api.url)
        assert ("current.toml" in run(line, FINALITY_TOKEN="of-one-tenant")[1]) == uses_kafka
    assert bool(api.requests) == is_asked
    assert not [headers for _, headers, _ in api.requests if "authorization" in headers]


@pytest.mark.parametrize(
    ("status", "fields", "code", "text"),
    [
        (401, {}, 2, "set FINALITY_TOKEN"),
        (403, {}, 2, "no"),
        (404, {}, 2, "upgrade it"),
        (409, {"exit_code": 4, "notes": ["first\x1b[2J"], "detail": "then\x1b"}, 4, "first\\x1b[2J\nthen\\x1b"),
        (503, {}, 3, "no"),
    ],
)
def test_an_error_has_its_exit_code_and_stays_text(status, fields, code, text):
    with problem(status, **fields) as api:
        found, output = run("alerts list", FINALITY_URL=api.url)
    assert found == code, output
    assert text in output, output


@pytest.mark.parametrize(
    "line",
    [
        "series list",
        "jobs explain default/exec/default/run/1",
        "causes",
        "report",
        "contracts dry-run contract.yaml --history 7d",
        "contracts suggest --history 7d",
        "rollouts start contract.yaml",
    ],
)
def test_a_rejected_token_exits_with_2(tmp_path, line):
    (tmp_path / "contract.yaml").write_text(CONTRACT)
    with problem(401) as api:
        code, output = run(f"{line} --api {api.url}")
    assert code == 2, output
    assert "set FINALITY_TOKEN" in output, output


def test_a_query_moves_to_the_next_site_but_a_change_is_not_repeated():
    with problem(503) as first, FixedResponseServer(200, b"[]") as second:
        urls = f"{first.url},{second.url}"
        assert [run(line, FINALITY_URL=urls)[0] for line in ("alerts list", "alerts close 1")] == [0, 3]
    assert [path for path, _, _ in second.requests if "operations" in path] == ["/api/v1/operations/alerts/list"]

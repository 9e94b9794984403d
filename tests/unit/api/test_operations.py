"""The limits of operations, what they hide from a tenant, and the client's requests for them."""

from __future__ import annotations

import inspect
from collections import Counter
from contextlib import ExitStack
from types import SimpleNamespace
from unittest.mock import MagicMock

import msgspec
import pytest
from litestar.exceptions import TooManyRequestsException

from finality.api.operations import routes, site
from finality.api.operations.alerts import create_silence
from finality.api.operations.scope import NotesScope
from finality.api.visitor import Visitor
from finality.client.operations import Operations
from finality.core.contracts.read_yaml import MAX_FILE
from finality.core.errors import UsageError
from finality.core.notes import Notes
from finality.features.alerts.silences import Silence
from finality.features.folders.documents import read_documents
from finality.features.topics.clusters import is_pattern_allowed
from finality.formats.document_files import folder_files

TEAM = Visitor("ci", "operator", frozenset({"acme"}))


def test_each_method_of_the_client_sends_a_valid_request(tmp_path):
    (tmp_path / "one.yaml").write_text("")
    known, client = {row.path: row for row in routes.all_operations()}, MagicMock()
    values = {"path": tmp_path / "one.yaml", "tenants": ["x"], "approve": True}
    for name, method in inspect.getmembers(Operations, inspect.isfunction):
        rows = list(inspect.signature(method).parameters.values())[1:]
        needed = [row for row in rows if row.default is row.empty and not row.kind.name.startswith("VAR")]
        arguments = {row.name: values.get(row.name, 1 if row.annotation == "int" else "x") for row in needed}
        method(client, **arguments, **({"series_owner": "x"} if name == "silence" else {}))
    for (path, fields, _), _ in client.call.call_args_list:
        msgspec.json.decode(msgspec.json.encode(fields), type=known.pop(path).request_type)
    # The methods jobs, changes, contract_state, apply, diff and preview_contracts cover these.
    others = "jobs/list jobs/follow jobs/show contracts/apply sources/apply contracts/diff contracts/tenant"
    assert set(known) == {f"/operations/{path}" for path in others.split()}


@pytest.mark.parametrize(("is_heavy", "most"), [(False, 8), (True, 2)])
def test_one_team_cannot_occupy_every_thread(is_heavy, most):
    running = Counter()
    with ExitStack() as stack:
        for _ in range(most):
            stack.enter_context(routes._admitted(running, TEAM.tenants, is_heavy))
        with pytest.raises(TooManyRequestsException):
            stack.enter_context(routes._admitted(running, TEAM.tenants, is_heavy))
        with pytest.raises(TooManyRequestsException):
            stack.enter_context(routes._admitted(running, TEAM.tenants | {"gamma"}, is_heavy))
        stack.enter_context(routes._admitted(running, frozenset({"beta"}), is_heavy))
    assert running.total() == 0


def test_a_long_file_is_rejected_and_not_cut_short(tmp_path):
    (tmp_path / "long.yaml").write_text("#" * (MAX_FILE + 10))
    assert "is longer than" in read_documents(folder_files([tmp_path])).errors[0]


@pytest.mark.parametrize(
    ("entry", "pattern", "is_allowed"),
    [
        ("acme.*", "acme.jobs-*", True),
        ("acme.[ab]", "acme.[ab]", True),
        ("acme.*", "a*", False),
        ("acme.?", "acme.*", False),
        ("*acme*", "[!acme]*", False),
        ("other:*", "*", False),
    ],
)
def test_a_teams_pattern_must_be_within_its_allow_list(entry, pattern, is_allowed):
    context = SimpleNamespace(sites={"primary"}, topics=SimpleNamespace(allow={"acme": [entry], "beta": ["*"]}))
    assert is_pattern_allowed(context, "acme", "primary", pattern) == is_allowed


@pytest.mark.parametrize("fields", [{"ends": 0}, {"ends": 10**18}, {"begins": -1}, {"zone": "x" * 201}])
def test_a_silence_that_the_command_line_cannot_make_is_rejected(fields):
    silence = msgspec.structs.replace(Silence("acme", "*", "disks", "", 1, 10**13), **fields)
    with pytest.raises(UsageError, match="silence"):
        create_silence(NotesScope(TEAM, Notes(), lambda *_: None), silence)


def test_a_team_learns_that_the_site_has_problems_but_not_their_texts(monkeypatch):
    alert = {"name": "QUARANTINED", **dict.fromkeys(("replica", "cause", "text"), "private")}
    lists = {name: ["private"] for name in ("unreachable", "problems", "processes", "drift", "added_later")}
    monkeypatch.setattr(site, "statuses_of", lambda *_: [{**dict.fromkeys(site._PUBLIC), **lists, "alerts": [alert]}])
    (status,) = site.show_site_status(MagicMock(caller=TEAM))
    assert "private" not in str(status)
    assert [len(status[name]) for name in ("alerts", "unreachable", "problems")] == [1, 1, 1]

"""The limits of operations, what they hide from a tenant, and the client's requests for them."""

from __future__ import annotations

import inspect
from collections import Counter
from contextlib import ExitStack
from pkgutil import resolve_name
from types import SimpleNamespace
from typing import get_type_hints
from unittest.mock import MagicMock

import msgspec
import pytest
from litestar.exceptions import TooManyRequestsException

from finality.api.backend.backend import Backend
from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.api.declarations.operation import all_operations
from finality.api.operations import site
from finality.api.operations.alerts import create_silence
from finality.api.operations.caller import Caller
from finality.api.routes import operations as routes
from finality.client.operations import Operations
from finality.core.contracts.read_yaml import MAX_FILE
from finality.core.errors import Forbidden, UsageError
from finality.features.alerts.silences import Silence
from finality.features.folders.read_documents import read_documents
from finality.features.topics.clusters import is_pattern_allowed
from finality.formats.document_files import folder_files

TEAM = Principal("ci", "operator", frozenset({"acme"}))


def test_each_method_of_the_client_sends_a_valid_request(tmp_path):
    (tmp_path / "one.yaml").write_text("")
    known = {row.path: row for row in all_operations()}
    client = MagicMock()
    values = {"path": tmp_path / "one.yaml", "tenants": ["x"], "approve": True}
    for name, method in inspect.getmembers(Operations, inspect.isfunction):
        rows = list(inspect.signature(method).parameters.values())[1:]
        needed = [row for row in rows if row.default is row.empty and not row.kind.name.startswith("VAR")]
        arguments = {row.name: values.get(row.name, 1 if row.annotation == "int" else "x") for row in needed}
        method(client, **arguments, **({"series_owner": "x"} if name == "silence" else {}))
    for (path, fields, _), _ in client.call.call_args_list:
        msgspec.json.decode(msgspec.json.encode(fields), type=known.pop(path).request_type)
    # The methods acknowledge, jobs, changes, contract_state, apply, diff and preview_contracts cover these.
    others = "jobs/list jobs/follow jobs/show contracts/apply sources/apply contracts/diff contracts/tenant"
    others += " alerts/acknowledge"
    assert set(known) == {f"/operations/{path}" for path in others.split()}


@pytest.mark.parametrize("operation", all_operations(), ids=lambda operation: operation.path)
def test_implementation_signature_matches_its_declaration(operation):
    function = resolve_name(operation.implementation)
    declared = inspect.signature(operation.declaration).parameters
    own = list(inspect.signature(function).parameters.values())[2:]
    shapes = [(row.name, row.kind, row.default) for row in declared.values()]
    assert [(row.name, row.kind, row.default) for row in own[: len(declared)]] == shapes
    assert all(row.kind is row.KEYWORD_ONLY and row.default is not row.empty for row in own[len(declared) :])
    assert get_type_hints(operation.declaration).items() <= get_type_hints(function).items()
    assert "dict[str, typing.Any]" not in str(operation.result_type)


@pytest.mark.parametrize("operation", all_operations(), ids=lambda operation: operation.path)
def test_an_implementation_rejects_a_role_below_its_declaration(operation):
    principal = MagicMock()
    principal.may.return_value = False
    with pytest.raises(Forbidden, match=f"requires the role {operation.role}"):
        resolve_name(operation.implementation)(Caller(principal), None)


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
    backend = Backend(dict)
    backend.notes = NoteStore(lambda *_: None)
    with pytest.raises(UsageError, match="silence"):
        create_silence(Caller(TEAM), backend, silence)


def test_a_team_learns_that_the_site_has_problems_but_not_their_texts():
    alert = {"name": "QUARANTINED", **dict.fromkeys(("replica", "cause", "text"), "private")}
    lists = {name: ["private"] for name in ("unreachable", "problems", "processes", "drift", "added_later")}
    backend = MagicMock()
    backend.status.sites.return_value = [{**dict.fromkeys(site._PUBLIC), **lists, "alerts": [alert]}]
    (status,) = site.show_site_status(Caller(TEAM), backend)
    assert "private" not in str(status)
    assert [len(status[name]) for name in ("alerts", "unreachable", "problems")] == [1, 1, 1]

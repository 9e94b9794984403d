"""The routes that manage series: who may call them, what they reject, and what they leave in the audit trail."""

import time
from contextlib import closing

import pytest

from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.core.event import Event
from finality.core.notes import note_key
from finality.features.series.records import BREAKS, EXCUSES
from finality.site.audit.stored_changes import noted_changes
from support.api.api_case import CONTRACT, ApiCase
from support.histories.borg_history import encoded_event

JOB = "acme/canonical/prod/run/1"
SERIES = {"tenant": "acme", "name": "a/b é"}
ROLES = ("reader", "operator", "admin")
LIKE_SERVICES = ("finality validator", " Finality  Validator", "site dr", "StatefulJob/a/b in cluster prod")
CHANGES = {
    "series/settings": ("operator", SERIES | {"owner": "payments"}),
    "series/pause": ("operator", SERIES | {"duration": "3d"}),
    "series/resume": ("operator", SERIES),
    "series/retire": ("operator", SERIES),
    "series/share": ("admin", SERIES | {"tenants": ["beta", "gamma"]}),
    "series/unshare": ("admin", SERIES | {"tenants": ["gamma"]}),
    "excuses": ("operator", {"job": JOB}),
    "excuses/withdraw": ("operator", {"job": JOB}),
}


@pytest.fixture
def api(tmp_path):
    noted = NoteStore()

    def say(kind, ident, fields, ends):
        noted.records.put_note(note_key(kind, ident), fields, time.time_ns(), ends)

    def ask(who, path, body=None):
        return client.request("POST" if body else "GET", f"/api/v1/{path}", json=body, headers={"x-who": who})

    events = [encoded_event(Event(job=JOB, phase="FAILED", series=SERIES["name"]))]
    case = ApiCase(tmp_path, events, 1, contract=CONTRACT, noted=noted, say=say)
    case.principals = {role: Principal(role, role, frozenset({"acme"})) for role in ROLES}
    case.principals |= {name: Principal(name, "admin", frozenset({name})) for name in ("beta", "gamma")}
    case.principals |= {name: Principal(name, "operator", frozenset({"acme"})) for name in LIKE_SERVICES}
    case.read()
    with closing(case), case.client() as client:
        yield ask, noted.records


def test_each_change_needs_its_role_and_tenant_and_is_audited(api):
    ask, notes = api
    for path, (role, fields) in CHANGES.items():
        refused = {"": 401, "beta": 404, **dict.fromkeys(ROLES[: ROLES.index(role)], 403)}
        before = notes.changes
        assert {who: ask(who, path, fields | {"reason": path}).status_code for who in refused} == refused
        assert notes.changes == before
        assert ask(role, path, fields | {"reason": path}).status_code == 200
        change = noted_changes(notes, 0)[-1]
        assert change.by == role
        assert change.tenant == "acme"
        assert change.comment == path
        assert bool(change.differences)
    assert {ask("admin", path, fields | {"reason": "r"}).status_code for path, (_, fields) in CHANGES.items()} == {200}
    assert [ask(who, "series/show", SERIES).status_code for who in ("", "beta", *ROLES)] == [401, 404, 200, 200, 200]
    assert ask("beta", "series/show", SERIES | {"tenant": ""}).status_code == 404
    assert ask("beta", "series/detail?tenant=acme&name=a/b é").status_code == 404
    assert ask("", "series/shared").status_code == 401
    assert ask("beta", "series/shared").json() == [SERIES | {"status": "retired"}]
    assert [ask(who, "series/shared").json() for who in ("gamma", *ROLES)] == [[]] * 4
    pages = [ask(who, "series?retired=true").json() for who in ("reader", "beta")]
    assert [(len(page["series"]), page["retired"], page["owners"]) for page in pages] == [
        (1, 1, ["payments"]),
        (0, 0, []),
    ]


def test_excuse_is_returned_with_the_unchanged_outcome(api):
    ask, _ = api
    before = ask("reader", f"jobs/{JOB}/contract-state").json()
    excuse = ask("operator", "excuses", {"job": JOB, "reason": "the bank was closed"}).json()
    assert ask("reader", f"jobs/{JOB}/contract-state").json() == before | {"excuse": excuse}
    assert ask("reader", "jobs").json()["jobs"][0]["excuse"] == excuse


def test_bad_input_is_rejected_in_one_line_and_changes_nothing(api):
    ask, notes = api
    for path, field, values in (
        ("series/settings", "runbook", ["javascript:alert(1)"]),
        ("series/settings", "severity", ["high"]),
        ("series/settings", "owner", ["a" * 101, "a\x1b[2J"]),
        ("series/settings", "labels", [{"a b": "c"}, {"a": "b" * 257}, dict.fromkeys(map(str, range(17)), "a")]),
        ("series/pause", "duration", ["", "soon", "0s", "-1d", "367d", "9" * 50_000 + "d"]),
        ("series/retire", "reason", ["", " ", "a" * 201, "a\nb"]),
        ("series/retire", "name", ["", "a" * 513]),
        ("series/share", "tenants", [[], ["acme"], ["*"], [""], ["a" * 5_000], list(map(str, range(101)))]),
        ("series/unshare", "tenants", [["misspelt"]]),
        ("excuses", "reason", [""]),
    ):
        for value in values:
            answer = ask("admin", path, {**CHANGES[path][1], "reason": "r", field: value})
            assert answer.status_code == 400, (field, value)
            assert answer.json()["detail"].isprintable()
            assert len(answer.json()["detail"]) < 300
    assert notes.changes == 0


@pytest.mark.parametrize("path", ["excuses", "series/pause", "series/retire"])
def test_a_secret_in_a_reason_is_not_stored(api, path):
    ask, notes = api
    answer = ask("operator", path, CHANGES[path][1] | {"reason": "wrong login, password=hunter2secret"})
    stored = repr([kind.all(notes, time.time_ns()) for kind in (EXCUSES, BREAKS)])
    assert "wrong login, password=***" in stored
    assert "hunter2secret" not in stored + answer.text


@pytest.mark.parametrize("name", LIKE_SERVICES)
def test_token_named_like_a_service_is_audited_as_api_caller(api, name):
    ask, notes = api
    assert ask(name, "excuses", {"job": JOB, "reason": "r"}).status_code == 200
    assert noted_changes(notes, 0)[-1].by == f"API caller {name}"

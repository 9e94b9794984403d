"""Ping URLs: how starts and endings pair up, and who may send them."""

from __future__ import annotations

import time

import pytest
from litestar.testing import TestClient

from finality.api.access.authenticator import COOKIE
from finality.api.intake.ping_pairing import STARTS
from finality.api.intake.script_runs import ScriptReport, record_of
from finality.core.event import DELAYED, MAX_MESSAGE, decode_event
from finality.features.contracts.dry_run import Rehearsal
from support.api.intake_case import IntakeCase
from support.records.folded import folded


@pytest.fixture
def case():
    made = IntakeCase(is_local=True)
    yield made
    made.close()


def client_of(case, role="producer", tenants=("acme",)):
    client = TestClient(case.app(), base_url="http://127.0.0.1/api/v1/ping/")
    client.headers.update({"authorization": f"Bearer {case.access.add(role, tenants).text}"} if role else {})
    return client


def phases(case):
    return [job.phase for job in folded(case.events).values()]


def test_a_start_and_the_next_ending_are_one_run_across_processes(case):
    with client_of(case) as one, client_of(case) as other:
        for starts, ends, ending in ((one, other, "/fail"), (other, one, ""), (one, other, "/3"), (one, one, "/0")):
            assert starts.get("backup/start").text == "OK"
            assert ends.head(f"backup{ending}").status_code == 200
        assert other.post("backup").headers["cache-control"] == "no-store"
    assert phases(case) == ["FAILED", "SUCCEEDED", "FAILED", "SUCCEEDED", "SUCCEEDED"]
    assert {(event.job.split("/")[0], event.name, event.series) for event in case.events} == {
        ("acme", "backup", "backup")
    }
    assert case.events[1].start == case.events[0].start != ""
    assert case.events[5].metrics == {"exit_code": "3"}


def test_overlapping_runs_are_told_apart_by_rid_name_and_tenant(case):
    with client_of(case, tenants=("acme", "more")) as client:
        assert client.get("backup").status_code == 400
        assert client.get("backup?tenant=other").status_code == 403
        for path in ("a/start?rid=1&", "a/start?rid=2&", "a/start?", "b/start?", "a/fail?rid=1&", "a?rid=2&", "b?"):
            assert client.get(f"{path}tenant=acme").status_code == 200
        client.get("a?tenant=more")
    assert phases(case) == ["FAILED", "SUCCEEDED", "RUNNING", "SUCCEEDED", "SUCCEEDED"]


def test_retries_after_an_outage_add_no_run_and_a_later_start_does(case, monkeypatch):
    with client_of(case) as client:
        for path in ("backup/start", "backup/fail"):
            case.is_down = True
            assert client.get(path).status_code == 503
            case.is_down = False
            assert client.get(path).status_code == 200
        monkeypatch.setattr("finality.api.intake.script_routes._RETRY_NS", 0)
        for path in ("backup/start", "backup/start", "backup"):
            client.get(path)
    assert phases(case) == ["FAILED", "RUNNING", "SUCCEEDED"]


def test_the_end_of_a_body_becomes_the_message(case):
    with client_of(case) as client:
        client.post("backup/1", content=b"copying \xff\n" * 50_000 + b"the disk is full\n")
    assert case.events[0].message.endswith("copying \ufffd\nthe disk is full")
    assert MAX_MESSAGE - 20 < len(case.events[0].message) <= MAX_MESSAGE


def test_a_body_loses_its_colours_and_keeps_an_error_far_above_its_end(case):
    with client_of(case) as client:
        client.post("backup/1", content=b"\x1b[31mERROR: the disk is full\x1b[0m\n" + b"INFO removed a file\n" * 1_500)
    assert case.events[0].message.startswith("ERROR: the disk is full\nINFO removed a file\n")


def test_invalid_pings_are_explained_and_store_nothing(case, monkeypatch):
    monkeypatch.setitem(vars(STARTS), "limit", STARTS.limit._replace(maximum=0))
    with client_of(case) as client:
        for path, status in {"a/256": 404, "a/logs": 404, "a b": 400, "a?rid=x/y": 400, "a/start": 400}.items():
            answer = client.get(path)
            assert (answer.status_code, bool(answer.json()["detail"])) == (status, True), path
    assert case.events == []
    assert case.notes == []


def test_pings_from_web_pages_or_with_only_a_cookie_are_rejected(case):
    pages = [
        {"sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate"},
        {"sec-fetch-site": "same-origin"},
        {"sec-fetch-site": "none", "sec-purpose": "prefetch"},
        {"referer": "http://other.example/"},
        {"origin": "null"},
    ]
    with client_of(case, role="") as client:
        assert {client.get("backup", headers=page).status_code for page in pages} == {403}
        assert case.events == []
        assert client.get("backup").status_code == 200, "a local program needs no token until one exists"
        token = case.access.add("admin").text
        cookie = {"cookie": f"{COOKIE}={case.access.gate.sign_in(token).text}"}
        reader = {"authorization": f"Bearer {case.access.add('reader').text}"}
        for method, path in (("GET", "a"), ("HEAD", "a/start"), ("POST", "a/1"), ("POST", "../script-runs")):
            assert client.request(method, path, headers=cookie).status_code == 401
            assert client.request(method, path, headers=reader).status_code == 403
        assert {client.get("backup", headers=page, auth=("", token)).status_code for page in pages} == {403}
        assert client.get("backup", auth=("", token)).status_code == 200
    assert [event.job.split("/")[0] for event in case.events] == ["default", "acme"]


def test_an_end_that_arrives_first_says_when_the_run_was_created():
    """Otherwise the late start would amend the outcome."""
    event = decode_event(record_of("acme", ScriptReport("backup", "a" * 32, "SUCCEEDED", start=5, end=9))[1])
    assert event.created == "5"
    assert event.at == "9"


def results(case, *paths):
    with client_of(case) as client:
        assert {client.get(path).status_code for path in paths} == {200}
    rehearsal = Rehearsal([])
    for event in case.events:
        rehearsal.fold(event)
    rehearsal.finish()
    return [(entry["outcome"], "CONFLICT" in entry.get("marks", ())) for entry in rehearsal.said.values()]


def test_two_different_endings_conflict_but_a_repeated_one_does_not(case):
    found = results(case, "a/fail?rid=1", "a/0?rid=1", "a/start?rid=2", "a/0?rid=2", "a/0?rid=2")
    assert found == [("UNPROVEN", True), ("SATISFIED", False)]


def test_a_trailing_slash_is_unproven_only_where_an_exit_code_used_to_be(case):
    found = [outcome for outcome, _ in results(case, "a/", "a/0", "a/", "a/?rid=1", "b/", "a", "a/")]
    assert found == ["SATISFIED", "SATISFIED", "UNPROVEN", "UNPROVEN", "SATISFIED", "SATISFIED", "SATISFIED"]


def test_a_report_from_the_spool_is_marked_as_delayed():
    ends = (time.time_ns() - age_s * 10**9 for age_s in (0, 86_400))
    events = [decode_event(record_of("acme", ScriptReport("backup", "a", "FAILED", end=end))[1]) for end in ends]
    assert [DELAYED in event.labels for event in events] == [False, True]


def test_a_ping_can_mark_its_run_as_a_rerun(case):
    order = "a" * 32
    with client_of(case) as client:
        paths = ("a/start?order=", f"a/start?order={order}", f"a/0?order={order}", "a?order=7")
        assert [client.get(path).status_code for path in paths] == [200, 200, 200, 400]
    assert [event.labels.get("finality.dev/order") for event in case.events] == [None, order, order]
    assert phases(case) == ["RUNNING", "SUCCEEDED"]

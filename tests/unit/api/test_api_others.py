"""Exports, contracts and the line, asked as a program asks them."""

from __future__ import annotations

import csv
import os
import tempfile
from collections.abc import Iterator
from io import StringIO
from pathlib import Path
from typing import Any

import msgspec
import pytest
from litestar.testing import TestClient

from finality.api.caller_identity import Principal
from finality.core.contracts.contract import Contract, Fault
from finality.core.errors import Retry
from finality.core.job_key import job_key
from finality.core.results.dead_letter import Letter
from finality.features.contracts.apply import Applied
from support.api.api_case import CONTRACT, DATA, ApiCase, model_events
from support.histories.borg_history import EncodedEvent

FORMULA = job_key("=1+1", "canonical", "here", "x", "@cmd")
SITE = {
    "site": "primary",
    "role": "active",
    "epoch": 1,
    "voters": [{"voter": "r1", "lives": True, "leads": [0], "behind": 0}],
    "partitions": [{"partition": 0, "leader": "r1", "input": 9, "published": 5, "folded": 7}],
    "copy_behind": None,
    "debts": [],
    "unreachable": ["127.0.0.1:1 does not answer"],
    "alerts": [
        {"name": "STALLED", "site": "primary", "partition": 0, "replica": "r1", "text": "long", "since": "1000000000"}
    ],
}
TAKEOVERS = [
    {
        "epoch": 3,
        "at": "2026-05-04T10:00:00.000Z",
        "old": "primary",
        "new": "dr",
        "planned": False,
        "not_copied": 12,
        "owed": 0,
        "changed": 1,
        "trouble": "",
    },
    {
        "epoch": 2,
        **dict.fromkeys(("at", "old", "new", "planned", "not_copied", "owed", "changed")),
        "trouble": "kafka-1",
    },
]
LETTERS = [
    (Letter(0, 7, "BAD", job, None, 1000, {}, b"", [("fn-fault-detail", b"it is bad")]), "dbt")
    for job in ("", "acme/a/b/c/d", "umbra/a/b/c/d")
]


@pytest.fixture(scope="module")
def applied() -> list[Applied]:
    return []


@pytest.fixture(scope="module")
def case(tmp_path_factory: pytest.TempPathFactory, applied: list[Applied]) -> Iterator[ApiCase]:
    def apply(contract: Contract) -> tuple[int, list[Fault]]:
        applied.append(Applied(contract, len(applied) + 1))
        return len(applied), []

    event = msgspec.json.encode({"job": FORMULA, "phase": "SUCCEEDED", "at": "1772000000000000000"})
    given = {
        "contracts": lambda: applied,
        "apply": apply,
        "sites": lambda timeout_s: [SITE],
        "letters": lambda: LETTERS,
        "takeovers": lambda: TAKEOVERS,
        "drills": lambda: [
            {
                "report": "x/y/one",
                "at": 1000,
                "scenario": "s",
                "verdict": "met",
                "certified_ms": 5,
                "missed": 0,
                "recovery_ms": 7,
                "stranded": 0,
                "worse": [],
            }
        ],
    }
    made = ApiCase(tmp_path_factory.mktemp("api"), [*model_events(), EncodedEvent(FORMULA.encode(), event)], 1, **given)
    made.principals |= {
        "reader": Principal("r", "reader", None),
        "umbra": Principal("u", "operator", frozenset({"umbra"})),
    }
    made.read()
    yield made
    made.close()


@pytest.fixture(scope="module")
def client(case: ApiCase) -> Iterator[TestClient[Any]]:
    with case.client() as made:
        yield made


def test_exports_match_the_job_list(client: TestClient[Any]) -> None:
    listed = client.get("/api/v1/jobs?limit=1000").json()["jobs"]
    lines = client.get("/api/v1/jobs.ndjson")
    assert lines.headers["content-type"] == "application/x-ndjson"
    assert [msgspec.json.decode(line) for line in lines.content.splitlines()] == listed
    table = client.get("/api/v1/jobs.csv")
    rows = list(csv.DictReader(StringIO(table.text, newline="")))
    assert [row["key"].removeprefix("'") for row in rows] == [job["key"] for job in listed]
    missed = client.get("/api/v1/jobs.ndjson?outcome=VIOLATED").content.splitlines()
    assert len(missed) == sum(job["outcome"] == "VIOLATED" for job in listed) > 0


def test_no_cell_of_a_table_is_a_formula(client: TestClient[Any]) -> None:
    rows = list(csv.DictReader(StringIO(client.get("/api/v1/jobs.csv").text, newline="")))
    found = next(row for row in rows if FORMULA in row["key"])
    assert found["key"] == f"'{FORMULA}"
    assert found["tenant"] == "'=1+1"
    assert found["name"] == "'@cmd"
    assert not [cell for row in rows for cell in row.values() if cell.startswith(("=", "+", "-", "@"))]


def test_finished_exports_release_their_slots(client: TestClient[Any]) -> None:
    for _ in range(10):
        assert client.get("/api/v1/jobs.csv").status_code == 200


def test_a_contract_is_checked_tried_and_applied(client: TestClient[Any], applied: list[Applied]) -> None:
    text = msgspec.json.encode(CONTRACT).decode()
    (good,) = client.post("/api/v1/contracts/check", json={"text": text}).json()
    assert (good["ok"], good["tenant"], good["name"], good["faults"]) == (True, "acme", "nightly-models", [])
    (bad,) = client.post("/api/v1/contracts/check", json={"text": text.replace("SUCCEEDED", "GREAT")}).json()
    assert bad["ok"] is False
    assert "targetState.phase" in bad["faults"][0]["path"]

    events = (DATA / "models.ndjson").read_text("utf-8")
    tried = client.post("/api/v1/contracts/dry-run", json={"contract": text, "events": events}).json()
    assert tried["selected"] == 12
    assert tried["jobs"] == 12
    assert len(tried["results"]) == 12
    assert sum(tried["outcomes"].values()) == 12

    put = client.put("/api/v1/contracts", json={"text": text})
    assert put.status_code == 200
    assert client.get("/api/v1/contracts").json() == [put.json()]
    assert put.json()["version"] == good["version"]
    assert client.get("/api/v1/contracts", headers={"x-who": "umbra"}).json() == []
    assert len(applied) == 1
    for who in ("reader", "umbra"):
        assert client.put("/api/v1/contracts", json={"text": text}, headers={"x-who": who}).status_code == 403
    assert client.put("/api/v1/contracts", json={"text": "kind: x"}).status_code == 400
    assert len(applied) == 1


@pytest.mark.parametrize("events", ["", "nothing that anybody knows\n"])
def test_unparsable_events_are_rejected_without_a_server_path(
    client: TestClient[Any], events: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = {"contract": msgspec.json.encode(CONTRACT).decode(), "events": events}
    with tempfile.TemporaryDirectory() as folder:
        monkeypatch.setattr(tempfile, "tempdir", folder)
        os.utime(folder, (0, 0))
        answer = client.post("/api/v1/contracts/dry-run", json=asked)
        assert Path(folder).stat().st_mtime > 0, "the API did not use this folder for its temporary file"
    assert answer.status_code == 400
    assert Path(folder).name not in answer.text
    assert answer.json()["detail"].startswith("events: ")


def test_failover_list_hides_server_names_from_tenant_scoped_callers(client: TestClient[Any]) -> None:
    last, unknown = client.get("/api/v1/takeovers").json()
    assert last == TAKEOVERS[0]
    assert unknown == {**TAKEOVERS[1], "at": "", "old": "", "new": ""}
    told = client.get("/api/v1/takeovers", headers={"x-who": "umbra"}).json()
    assert told == [last, {**unknown, "trouble": "a server cannot be reached"}]


def test_sites_partitions_alerts_and_drills_are_listed(client: TestClient[Any]) -> None:
    (site,) = client.get("/api/v1/sites").json()
    assert site["unreachable"] == SITE["unreachable"]
    assert client.get("/api/v1/partitions").json() == site["partitions"]
    assert site["partitions"][0]["behind"] == 2
    (alert,) = client.get("/api/v1/alerts").json()
    assert alert["text"] == "long"
    assert alert["since"] == "1970-01-01T00:00:01Z"
    (drill,) = client.get("/api/v1/drills").json()
    assert drill["id"] == "one", "its report has no page"
    assert drill["report"] == "", "its report has no page"


def test_tenant_scoped_caller_sees_no_site_details_or_foreign_records(client: TestClient[Any]) -> None:
    who = {"x-who": "umbra"}
    assert "127.0.0.1" not in client.get("/api/v1/sites", headers=who).text
    assert client.get("/api/v1/alerts", headers=who).json()[0]["text"] == "STALLED"
    assert len(client.get("/api/v1/dead-letters").json()) == 3
    assert len(client.get("/api/v1/dead-letters", headers=who).json()) == 1
    assert client.get("/api/v1/dead-letters", headers={"x-who": "reader"}).status_code == 403


def test_a_body_that_is_too_large_is_refused(client: TestClient[Any]) -> None:
    answer = client.post("/api/v1/contracts/check", json={"text": "x" * 1_000_001})
    assert answer.status_code == 413
    assert answer.headers["content-type"] == "application/problem+json"


def test_jobs_are_served_while_site_status_is_unavailable(tmp_path: Any) -> None:
    def away(timeout_s: float) -> list[Any]:
        raise Retry("nobody answers")

    case = ApiCase(tmp_path, model_events(), sites=away)
    case.read()
    with case.client() as client:
        assert client.get("/api/v1/summary").json()["broken"]
        refused = client.get("/api/v1/sites")
        case.principals["umbra"] = Principal("u", "reader", frozenset({"umbra"}))
        assert "nobody answers" not in client.get("/api/v1/sites", headers={"x-who": "umbra"}).text
    assert refused.status_code == 503
    assert refused.json()["detail"] == "nobody answers"
    assert refused.headers["retry-after"]
    case.close()


def test_check_reports_selector_overlap_and_rejects_an_invalid_cron(
    client: TestClient[Any], applied: list[Applied]
) -> None:
    applied.clear()
    text = msgspec.json.encode(CONTRACT).decode()
    client.put("/api/v1/contracts", json={"text": text})
    other = text.replace("nightly-models", "another")
    (found,) = client.post("/api/v1/contracts/check", json={"text": other}).json()
    assert (found["ok"], [fault["path"] for fault in found["faults"]]) == (True, ["spec.selector"])
    impossible = other.replace('"settle"', '"expect":{"cron":"0 25 * * *"},"settle"')
    (found,) = client.post("/api/v1/contracts/check", json={"text": impossible}).json()
    assert not found["ok"]
    applied.clear()

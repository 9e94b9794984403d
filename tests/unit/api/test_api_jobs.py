"""Lists of jobs and one job, asked as a program asks them."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import msgspec
import pytest
from litestar.testing import TestClient

from finality.api.caller_identity import Principal
from finality.core.hashing import chain_next, entry_hash
from finality.core.job_key import job_key
from finality.core.log.read_entries import LogView
from support.api.api_case import CONTRACT, ApiCase, model_events
from support.histories.borg_history import HOME, EncodedEvent

KEYS = [
    job_key("acme", "canonical", "here", "a/b", "100%"),
    job_key("acme", "canonical", "here", "x", "模型/夜"),
    job_key("acme", "canonical", "here", "x", "a%2Fb"),
    job_key("umbra", "canonical", "here", "x", "=1+1"),
]
DOTS = [job_key("acme", "canonical", "..", "x", "."), job_key("..", "canonical", "here", "x", "..")]


def ended(key: str, phase: str = "SUCCEEDED") -> EncodedEvent:
    """An event that ends a job."""
    return EncodedEvent(key.encode(), msgspec.json.encode({"job": key, "phase": phase, "at": "1772000000000000000"}))


@pytest.fixture(scope="module")
def case(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiCase]:
    made = ApiCase(tmp_path_factory.mktemp("api"), [*model_events(), *map(ended, KEYS + DOTS)], 1)
    made.principals["umbra"] = Principal("u", "reader", frozenset({"umbra"}))
    made.read()
    yield made
    made.close()


@pytest.fixture(scope="module")
def client(case: ApiCase) -> Iterator[TestClient[Any]]:
    with case.client() as made:
        yield made


def pages(client: TestClient[Any], **asked: Any) -> list[dict[str, Any]]:
    """All jobs of a query, page by page."""
    found: list[dict[str, Any]] = []
    while True:
        answer = client.get("/api/v1/jobs", params=asked)
        assert answer.status_code == 200, answer.text
        document = answer.json()
        found += document["jobs"]
        if document["next"] is None:
            return found
        asked["cursor"] = document["next"]


def latest(case: ApiCase) -> dict[str, dict[str, Any]]:
    """The last word on each job, by the log itself."""
    said = [entry.decoded() for entry in case.entries()]
    return {str(row["job"]): row for row in said if row["kind"] in ("delta", "outcome", "amendment")}


def test_a_list_has_every_job_once_newest_change_first(case: ApiCase, client: TestClient[Any]) -> None:
    found = pages(client, limit=3)
    assert sorted(job["key"] for job in found) == sorted(latest(case))
    assert [job["index"] for job in found] == sorted((job["index"] for job in found), reverse=True)


@pytest.mark.parametrize(
    ("asked", "fits"),
    [
        ({"outcome": "VIOLATED"}, lambda row: row.get("outcome") == "VIOLATED"),
        ({"outcome": "OPEN"}, lambda row: not row.get("outcome")),
        ({"tenant": "umbra"}, lambda row: row["job"].startswith("umbra/")),
        ({"source": "canonical", "contract": "nightly-models"}, lambda row: row["contract"][0] == "nightly-models"),
        ({"text": "churn"}, lambda row: "churn" in row["job"]),
        ({"text": "模型"}, lambda row: quote("模型") in row["job"]),
        ({"text": "100%"}, lambda row: "100%25" in row["job"]),
        ({"text": "ing/churn", "outcome": "EXPIRED"}, lambda row: False),
    ],
    ids=lambda value: "rule" if callable(value) else str(value),
)
def test_filters_are_combined_with_and(
    case: ApiCase, client: TestClient[Any], asked: dict[str, str], fits: Any
) -> None:
    wanted = {key for key, row in latest(case).items() if fits(row)}
    assert {job["key"] for job in pages(client, **asked)} == wanted


def test_since_and_until_filter_by_end_time(client: TestClient[Any]) -> None:
    ended = sorted(job["ended"] for job in pages(client) if job["ended"])
    middle = ended[len(ended) // 2]
    after = pages(client, since=middle)
    before = pages(client, until=middle)
    assert sorted(job["ended"] for job in before + after) == ended
    assert all(job["ended"] >= middle for job in after)


@pytest.mark.parametrize("key", KEYS)
def test_any_key_works_also_through_a_proxy_that_decodes_once(client: TestClient[Any], key: str) -> None:
    once = key.replace("%", "%25")
    for address in (once, quote(key, safe="")):
        answer = client.get(f"/api/v1/jobs/{address}/contract-state")
        assert answer.status_code == 200
        assert answer.json()["key"] == key
    if key != KEYS[2]:  # its name is another job's key when it is decoded twice
        assert client.get(f"/api/v1/jobs/{key}/contract-state").json()["key"] == key


@pytest.mark.parametrize("key", DOTS)
def test_escaped_dot_segments_in_a_key_resolve_to_the_job(client: TestClient[Any], key: str) -> None:
    written = "/".join(part.replace(".", "%252E") if part in (".", "..") else part for part in key.split("/"))
    decoded_once = written.replace("%25", "%")
    for address in (written, written.replace("%252E", "%252e"), decoded_once):
        answer = client.get(f"/api/v1/jobs/{address}/contract-state")
        assert answer.status_code == 200
        assert answer.json()["key"] == key


def test_the_proof_can_be_computed_again(case: ApiCase, client: TestClient[Any]) -> None:
    key = "acme/canonical/nightly/training/ranking-0309"
    state = client.get(f"/api/v1/jobs/{key}/contract-state").json()
    assert state["outcome"] == "VIOLATED"
    assert state["final"] is True
    assert state["expected"]["metrics.accuracy"] == ">= 0.92"
    assert state["actual"]["metrics.accuracy"] == "0.907"
    assert state["delta"] == {"metrics.accuracy": "UNMET"}
    proof = state["proof"]
    entry = proof["entry"].encode()
    assert entry_hash(entry).hex() == proof["entry_hash"]
    stream = LogView(case.genesis, 0, HOME).tip.stream
    fold = LogView(case.genesis, 0, HOME).tip.fold
    previous = bytes.fromhex(proof["previous_chain"])
    chain = chain_next(stream, proof["index"], previous, proof["position"], proof["ordinal"], fold, entry)
    assert chain.hex() == proof["chain"]


def test_history_returns_every_entry_of_the_job(case: ApiCase, client: TestClient[Any]) -> None:
    key = "acme/canonical/nightly/training/fraud-0310"
    told = client.get(f"/api/v1/jobs/{key}/history").json()
    assert [row["entry"] for row in told] == [row.decoded() for row in case.history(key, 0)[1]]
    assert len(told) > 1


def test_history_is_paged_backwards_from_the_newest_entry(client: TestClient[Any]) -> None:
    path = "/api/v1/jobs/acme/canonical/nightly/training/fraud-0310/history"
    *earlier, newest = client.get(path).json()
    assert client.get(path, params={"limit": 1}).json() == [newest]
    assert client.get(path, params={"limit": 500, "before": newest["index"]}).json() == earlier
    assert client.get(path, params={"before": earlier[0]["index"]}).json() == []
    assert client.get(path, params={"limit": 0}).status_code == 400


def test_job_of_another_tenant_gives_the_same_404_as_a_missing_one(client: TestClient[Any]) -> None:
    who = {"x-who": "umbra"}
    assert {job["tenant"] for job in client.get("/api/v1/jobs", headers=who).json()["jobs"]} == {"umbra"}
    assert client.get("/api/v1/jobs?tenant=acme", headers=who).json() == {"jobs": [], "next": None}
    foreign = client.get("/api/v1/jobs/acme/canonical/nightly/training/fraud-0310/contract-state", headers=who)
    absent = client.get("/api/v1/jobs/acme/canonical/nightly/training/none/contract-state", headers=who)
    assert foreign.status_code == absent.status_code == 404
    assert foreign.content == absent.content
    assert foreign.headers["content-type"] == "application/problem+json"


def test_unknown_caller_gets_401(client: TestClient[Any]) -> None:
    answer = client.get("/api/v1/jobs", headers={"x-who": "nobody"})
    assert answer.status_code == 401
    assert answer.headers["www-authenticate"] == "Bearer"
    assert answer.json()["title"] == "Unauthorized"


@pytest.mark.parametrize(
    "asked", ["limit=0", "limit=1001", "cursor=x", "outcome=GOOD", "since=yesterday", "owing=perhaps"]
)
def test_invalid_query_parameters_get_400_with_a_detail(client: TestClient[Any], asked: str) -> None:
    answer = client.get(f"/api/v1/jobs?{asked}")
    assert answer.status_code == 400
    assert answer.headers["content-type"] == "application/problem+json"
    assert answer.json()["detail"]


def test_pages_stay_stable_while_jobs_change(tmp_path: Path) -> None:
    case = ApiCase(tmp_path, model_events(), 1)
    half = len(case.records) // 2
    case.read(half)
    with case.client() as client:
        first = client.get("/api/v1/jobs?limit=2").json()
        case.read()
        rest = pages(client, cursor=first["next"], limit=2)
        newest = pages(client)
    seen = [job["key"] for job in first["jobs"] + rest]
    assert len(seen) == len(set(seen))
    assert {job["key"] for job in newest if job["index"] <= first["jobs"][-1]["index"]} <= set(seen)
    case.close()


def test_summary_lists_missed_contracts_and_counts_open_jobs(case: ApiCase, client: TestClient[Any]) -> None:
    told = client.get("/api/v1/summary").json()
    missed = [key for key, row in latest(case).items() if row.get("outcome") in ("VIOLATED", "EXPIRED")]
    assert [(row["contract"], row["more"]) for row in told["broken"]] == [("nightly-models", len(missed))]
    assert len(told["broken"][0]["jobs"]) == min(5, len(missed))
    assert told["open"] == sum(not row.get("outcome") for row in latest(case).values())
    brief = client.get("/api/v1/summary?broken=false").json()
    assert brief["broken"] == []
    assert brief["open"] == told["open"]
    assert brief["outcomes"] == told["outcomes"]
    none = client.get("/api/v1/summary", headers={"x-who": "umbra"}).json()
    assert none["broken"] == []
    assert none["open"] == 0
    assert none["unproven"] == 0
    assert told["unproven"] == sum(row.get("outcome") == "UNPROVEN" for row in latest(case).values()) > 0


def test_summary_shows_20_jobs_with_unmet_requirements_and_counts_all(tmp_path: Path) -> None:
    waits = CONTRACT | {"spec": CONTRACT["spec"] | {"settle": "1h"}}
    case = ApiCase(tmp_path, [ended(f"acme/canonical/here/x/{n}", "FAILED") for n in range(25)], contract=waits)
    case.read()
    with case.client() as client:
        told = client.get("/api/v1/summary").json()
    case.close()
    assert len(told["owing"]) == 20
    assert told["all_owing"] == 25

"""The share of met contracts, fleets and decisions, asked as a program asks them."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
from litestar.testing import TestClient

from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.core.job_key import job_key
from finality.core.notes import Notes, note_key
from finality.features.scaling.decisions import DECISION, FLEET, Decision, FleetState, Rule
from finality.options import FleetOptions
from support.api.api_case import ApiCase
from support.histories.borg_history import EncodedEvent

BEGIN = 1_772_000_000
PHASES = ("SUCCEEDED", "SUCCEEDED", "SUCCEEDED", "FAILED", "CANCELLED")
CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "owed", "tenant": "acme"},
    "spec": {"targetState": {"phase": "SUCCEEDED"}, "settle": "none"},
}
DECIDED = Decision(mode="STEADY", before=1, after=3, rules=(Rule("load", "yes", "x"),), busy=2, percent=99.0)


def ended(tenant: str, number: int, phase: str) -> EncodedEvent:
    """One job a second."""
    key = job_key(tenant, "canonical", "here", "run", f"{tenant}-{number}")
    event = {"job": key, "phase": phase, "at": str((BEGIN + number) * 10**9)}
    return EncodedEvent(key.encode(), msgspec.json.encode(event))


EVENTS = [ended("umbra", 0, "RUNNING")]  # Log time jumps to the first event only if a second job confirms it.
EVENTS += [ended(tenant, number, phase) for number, phase in enumerate(PHASES * 20) for tenant in ("acme", "umbra")]


@pytest.fixture(scope="module")
def client(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TestClient[Any]]:
    notes = Notes()
    noted = NoteStore()
    now = time.time_ns()
    for name, at in (("primary/etl", 5), ("primary/all", 7)):
        notes.put_note(note_key(FLEET, name), msgspec.to_builtins(FleetState(3, "STEADY", at)), now)
        notes.put_note(note_key(DECISION, f"{name}/{at}"), msgspec.to_builtins(DECIDED), now)
    noted.take(notes, now)
    fleets = {"etl": FleetOptions(tenants=("acme",)), "all": FleetOptions()}
    case = ApiCase(tmp_path_factory.mktemp("api"), EVENTS, contract=CONTRACT, noted=noted, fleets=fleets)
    case.principals |= {name: Principal(name, "reader", frozenset({name})) for name in ("acme", "umbra")}
    case.read()
    with case.client() as client:
        yield client
    case.close()


def achieved(client: TestClient[Any], window: str = "1h", at: int | None = None, who: str = "", **more: str) -> Any:
    asked = {"window": window, **more}
    if at is not None:
        asked["at"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))
    answer = client.get("/api/v1/achievement", params=asked, headers={"x-who": who})
    assert answer.status_code == 200, answer.text
    return answer.json()


def test_each_outcome_counts_once_in_its_second(client: TestClient[Any]) -> None:
    whole = achieved(client)
    assert whole["met"] == 60
    assert whole["missed"] == 20
    assert whole["percent"] == 75.0
    assert [row["contract"] for row in whole["contracts"]] == ["owed"], "umbra's jobs have no contract of their own"
    for begin, seconds in ((0, 5), (3, 1), (7, 11), (90, 60)):
        part = achieved(client, f"{seconds}s", BEGIN + begin + seconds)
        phases = (PHASES * 20)[begin : begin + seconds]
        assert part["met"] == phases.count("SUCCEEDED"), begin
        assert part["missed"] == phases.count("FAILED"), begin


def test_achievement_without_outcomes_has_no_percentage(client: TestClient[Any]) -> None:
    assert achieved(client, "1m", BEGIN - 100)["percent"] is None
    assert achieved(client, contract="another")["percent"] is None


def test_achievement_does_not_depend_on_how_the_log_is_read(client: TestClient[Any], tmp_path: Path) -> None:
    """In other blocks and steps, with a restart in between."""
    other = ApiCase(tmp_path, EVENTS, each=1, contract=CONTRACT)
    for upto in (1, 50, 51, None):
        other.read(upto)
    with other.client() as second:
        for at in range(BEGIN + 5, BEGIN + 110, 13):
            assert achieved(client, "20s", at) == achieved(second, "20s", at)
    other.close()


def test_one_tenant_sees_no_other(client: TestClient[Any]) -> None:
    assert achieved(client, who="acme")["met"] == 60
    assert achieved(client, who="umbra")["contracts"] == []
    for who, seen in (("", ["primary/all", "primary/etl"]), ("acme", ["primary/etl"]), ("umbra", [])):
        headers = {"x-who": who}
        assert [row["name"] for row in client.get("/api/v1/fleets", headers=headers).json()] == seen
        assert [row["fleet"] for row in client.get("/api/v1/decisions", headers=headers).json()] == seen
    (one,) = client.get("/api/v1/decisions", params={"fleet": "primary/etl"}).json()
    assert one["before"] == 1
    assert one["after"] == 3
    assert one["waiting"] is None
    assert one["rules"][0]["says"] == "yes"


@pytest.mark.parametrize("window", ["", "0s", "x", "8d", "1ms", "-1m"])
def test_invalid_window_is_rejected(client: TestClient[Any], window: str) -> None:
    answer = client.get("/api/v1/achievement", params={"window": window})
    assert answer.status_code == 400
    assert "window" in answer.json()["detail"]

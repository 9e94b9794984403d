"""The metrics of each series agree with the list of series."""

import time
from contextlib import closing

import pytest
from prometheus_client.parser import text_string_to_metric_families

from finality.api.caller_identity import Principal
from finality.features.series_metrics import exposition
from support.api.api_case import ApiCase
from support.api.written_runs import HOUR, T0, index_runs, run_entry
from support.tree import ROOT

NOW = (time.time_ns() - T0) // HOUR  # in the hours of `run_entry`
ODD_NAME = 'a"} 1\\ {ü'


def run(name, hours_ago, outcome, series, seconds=None, **fields):
    hour = NOW - hours_ago
    end = {"end": str(T0 + hour * HOUR + seconds * 10**9)} if seconds else {}
    return run_entry(name, hour, outcome, series=series, **end, **fields)


RUNS = [
    run("l1", 30, "VIOLATED", "load", 10),
    run("l2", 9, "SATISFIED", "load", 20, labels={"team": "pay"}),
    run("l3", 5, "VIOLATED", "load", 30),
    run("l4", 4, "VIOLATED", "load", 40),
    run("l5", 1, "", "load", labels={"team": "pay"}),
    run("n1", 2, "VIOLATED", ODD_NAME, 50),
    run("s1", 3, "VIOLATED", "sync", 60),
    run("s2", 2, "SATISFIED", "sync", 70),
    run("o1", 4, "SATISFIED", "overlap", 7_200),
    run("o2", 3, "SATISFIED", "overlap", 5),
    run("z1", 2, "SATISFIED", "secret", 80, tenant="zeta"),
]


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    with closing(ApiCase(tmp_path_factory.mktemp("metrics"), ())) as case:
        index_runs(case.path, RUNS)
        case.principals = {"": Principal("a", "reader", frozenset({"acme"})), "all": Principal("b", "reader", None)}
        with case.client() as made:
            yield made


def scrape(client, query="", who=""):
    answer = client.get(f"/api/v1/series/metrics?{query}", headers={"x-who": who})
    assert answer.headers["content-type"].startswith("text/plain; version=0.0.4"), answer.text
    found = {}
    for family in text_string_to_metric_families(answer.text):
        for sample in family.samples:
            value = sample.labels.get("status", sample.value)
            found.setdefault(sample.labels["series"], {})[sample.name.removeprefix("finality_series_")] = value
    return found


def test_each_series_has_its_status_last_success_last_duration_and_misses(client):
    def ended(hours_ago, seconds):
        return (T0 + (NOW - hours_ago) * HOUR) / 10**9 + seconds

    found = scrape(client)
    success = "last_success_timestamp_seconds"
    usual = {"paused": 0, "status": "failing", "recent_misses": 1}
    assert found == {
        "load": usual | {success: ended(9, 20), "last_duration_seconds": 40, "recent_misses": 2},
        "sync": usual | {success: ended(2, 70), "last_duration_seconds": 70, "status": "ok"},
        "overlap": usual
        | {success: ended(4, 7_200), "last_duration_seconds": 7_200, "status": "ok", "recent_misses": 0},
        ODD_NAME: usual | {"last_duration_seconds": 50},
    }
    listed = client.get("/api/v1/series").json()["series"]
    assert {row["name"]: row["status"] for row in listed} == {name: row["status"] for name, row in found.items()}


def test_a_caller_sees_only_its_tenants(client):
    assert scrape(client, "tenant=zeta") == {}
    assert list(scrape(client, "tenant=zeta", "all")) == ["secret"]


def test_too_many_series_are_refused_and_can_be_scraped_in_parts(client, monkeypatch):
    monkeypatch.setattr(exposition, "MAX_SERIES", 2)
    answer = client.get("/api/v1/series/metrics")
    assert answer.status_code == 400
    assert "4 series match" in answer.text
    assert list(scrape(client, "label=team=pay")) == ["load"]


def test_the_manual_lists_every_metric():
    page = (ROOT / "docs/monitor/PROMETHEUS.md").read_text("utf-8")
    assert [name for name in exposition.METRICS if f"| `{name}` |" not in page] == []
    assert f"{exposition.MAX_SERIES:,} series" in page

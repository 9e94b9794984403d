"""One item's trouble stops no other, an idle item costs no quota, and a late listing loses no run."""

from __future__ import annotations

import json

import pytest

from finality.core.errors import DependencyError
from finality.features.collectors import api as api_module
from finality.features.collectors.poller import starting_position
from finality.features.collectors.systems.base import RawRecord, iso_time
from finality.features.collectors.systems.github import GitHub
from finality.features.collectors.systems.temporal import Temporal
from finality.features.collectors.watched_items import WatchedItems
from finality.options import CollectorOptions
from finality.site.collector_positions import Position
from finality.sources.registry import source_by_name
from support.systems.ci_stand_ins import GitHubApi
from support.systems.polling import NOW, Polling
from support.web.raw_servers import response


def run(ident: int, at: float, status: str = "completed") -> dict:
    times = dict.fromkeys(("created_at", "updated_at"), iso_time(int(at)))
    return {"id": ident, "status": status, "conclusion": "success", **times}


def idents(records: list[RawRecord]) -> list[int]:
    return sorted(json.loads(record.value)["workflow_run"]["id"] for record in records)


def github(server, *watch: str) -> tuple[GitHubApi, Polling]:
    server.reply = api = GitHubApi()
    return api, Polling(CollectorOptions("github", url=server.url, watch=watch, jobs=False))


def watched(made: Polling, saved: Position | None = None) -> WatchedItems:
    start = starting_position(saved, made.options, 1, int(made.now * 1000))
    return WatchedItems(lambda own: GitHub(own, made.api), made.outlet, made.options, start, lambda: made.now * 1000)


def test_a_failing_repository_holds_only_its_own_position_across_a_restart(server) -> None:
    api, made = github(server, "acme/gone", "acme/shop")
    items = watched(made)
    first = items.position.until
    for number in range(1, 6):
        made.now += 3_600
        api.runs[number] = run(number, made.now - 1_800)
        with pytest.raises(DependencyError, match=r"1 of 2 watched items cannot be read: acme/gone: .* 404"):
            items.poll()
    assert idents(made.outlet.records) == [1, 2, 3, 4, 5]
    assert items.position.until == first
    assert items.position.ahead == {"acme/shop": made.now * 1000}

    gone = json.dumps({"workflow_runs": [run(9, NOW + 60)]}).encode()
    server.reply = lambda request: response(200, gone) if "/gone/" in request.target else api(request)
    items = watched(made, items.position)
    assert items.poll()
    assert idents(made.outlet.records[5:]) == [9]
    assert items.position.until == made.now * 1000
    assert items.position.ahead == {}
    assert items.errors == {}


def test_an_idle_repository_with_a_waiting_run_costs_no_quota(server) -> None:
    api, made = github(server, "acme/shop")
    api.runs = {number: run(number, NOW - 7_200 + number) for number in range(2, 150)} | {
        1: run(1, NOW - 7_200, "waiting")
    }
    made.start(GitHub(made.options, made.api))
    assert idents(made.poll() + made.poll(60) + made.poll(60)) == [1]
    charged = api.charged
    assert [record for _ in range(30) for record in made.poll(60)] == []
    assert api.charged == charged
    api.runs[1] = run(1, NOW - 7_200) | {"updated_at": iso_time(made.now)}
    assert idents(made.poll(60)) == [1]


@pytest.mark.parametrize("lag", [0, 15, 90])
def test_no_run_is_lost_or_repeated_when_listings_lag(server, lag: int) -> None:
    """The search index never has the runs, and the unfiltered listing has each after `lag` minutes."""
    api, made = github(server, "acme/shop")
    made.start(GitHub(made.options, made.api))
    api.unindexed = set(range(1, 31))
    for minute in range(1, 125):
        if minute - lag in api.unindexed:
            api.runs[minute - lag] = run(minute - lag, NOW + (minute - lag) * 60)
        made.poll(60)
    assert idents(made.outlet.records) == list(range(1, 31))


def test_a_temporal_history_that_is_too_large_is_reported_from_the_listing(server, monkeypatch) -> None:
    monkeypatch.setattr(api_module, "_MAX_BYTES", 1_000)
    row = {"execution": {"workflowId": "w", "runId": "r"}, "status": "WORKFLOW_EXECUTION_STATUS_FAILED"}
    listing = json.dumps({"executions": [row | {"startTime": iso_time(NOW - 9), "closeTime": iso_time(NOW)}]}).encode()
    server.reply = lambda request: response(200, b" " * 2_000 if "/history" in request.target else listing)
    made = Polling(CollectorOptions("temporal", url=server.url))
    made.start(Temporal(made.options, made.api))
    (record,) = made.poll()
    assert source_by_name("temporal").map(*record).events[-1].phase == "FAILED"

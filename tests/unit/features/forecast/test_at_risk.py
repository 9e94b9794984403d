"""Which open jobs are at risk, and what depends on them."""

from __future__ import annotations

import json
import random
from contextlib import closing
from math import inf

import pytest
from litestar.testing import TestClient

from bench.backtest_at_risk import table
from finality.features.alerts.rules.describe_problem import problem_of
from finality.features.alerts.rules.risk_alerts import warn_of_risks
from finality.features.forecast.at_risk import Durations, Forecast
from finality.features.forecast.dependencies import dependencies_of
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, key, run
from support.across_runs.morning import DAY, MorningPipelineSite, slow_morning
from support.api.alert_case import AlertCase
from support.tree import ROOT

TODAY = 20_577 * DAY + 300 * MINUTE  # 2026-05-04T05:00Z


@pytest.fixture
def site(tmp_path):
    with closing(MorningPipelineSite(tmp_path, TODAY)) as made:
        yield made


def risks(site, minutes):
    found = Forecast(site.jobs, TODAY + minutes * MINUTE).at_risk(site.applied)
    return {risk.series: (risk.reason, risk.item, risk.due[11:16], risk.expected_finish[11:16]) for _, risk in found}


def test_a_run_is_at_risk_exactly_if_its_expected_duration_exceeds_the_limit():
    rng = random.Random(1)
    for _ in range(3_000):
        history = Durations(rng.choice((inf, *[rng.uniform(1, 100)] * 9)) for _ in range(rng.randrange(5, 12)))
        elapsed = rng.uniform(0.1, 120)
        limit = elapsed + rng.uniform(0.1, 150)
        assert history.is_at_risk(elapsed, limit) == ((history.expected(elapsed) or inf) > limit)


def test_a_run_is_at_risk_once_only_the_slow_runs_lasted_as_long(site):
    site.send_all(run("import", "today", TODAY, None))
    entries = len(site.entries)
    assert risks(site, 5) == {}
    assert risks(site, 12) == {"import": ("slow", "deadline", "06:00", "06:20")}
    assert len(site.entries) == entries
    site.send_all(run("import", "today", TODAY, TODAY + 13 * MINUTE))
    assert risks(site, 13) == {}


def test_a_waiting_run_is_at_risk_if_its_upstream_run_will_end_too_late(site):
    site.send_all(run("import", "today", TODAY, None))
    site.queue("report")
    assert risks(site, 5) == {}
    assert risks(site, 12)["report"] == ("upstream late", "deadline", "06:00", "06:40")


def test_a_run_is_at_risk_if_its_upstream_run_failed_or_it_started_without_it(site):
    site.queue("report")
    site.send_all(run("import", "today", TODAY, TODAY + MINUTE, "FAILED") + run("mail", "today", TODAY + MINUTE, None))
    assert risks(site, 2) == {
        "report": ("upstream failed", "after.import", "06:00", ""),
        "mail": ("upstream late", "after.report", "", ""),
    }


@pytest.mark.parametrize(
    ("spec", "minutes", "item", "due"),
    [
        ({"limits": {"runTime": "50m"}}, 40, "runTime", "05:50"),
        ({"deadline": "2h", "limits": {"latency": "100m"}}, 80, "latency", "06:40"),
        ({"deadline": "53m", "expect": {"cron": "57 4 * * *"}}, 40, "deadline", "05:50"),
        ({"expect": {"cron": "0 7 * * *", "zone": "Europe/Rome", "finishBy": "07:50"}}, 40, "finishBy", "05:50"),
    ],
)
def test_without_history_the_warning_comes_at_80_percent_of_the_nearest_limit(tmp_path, spec, minutes, item, due):
    with closing(MorningPipelineSite(tmp_path, TODAY, new=spec)) as site:
        site.send_all(run("new", 0, TODAY, None))
        assert (risks(site, minutes - 1), risks(site, minutes)) == ({}, {"new": ("little time", item, due, "")})


@pytest.mark.parametrize(("earlier", "is_at_risk"), [("scheduled", False), ("push", True)])
@pytest.mark.parametrize(
    "spec",
    [
        {"deadline": "53m", "expect": {"cron": "57 4 * * *"}},
        {"expect": {"cron": "0 5 * * *", "finishBy": "05:50"}},
    ],
)
def test_a_push_has_the_limits_of_a_slot_only_in_a_series_without_scheduled_runs(tmp_path, spec, earlier, is_at_risk):
    with closing(MorningPipelineSite(tmp_path, TODAY, new=spec)) as site:
        site.send_all(run("new", 0, TODAY - DAY, TODAY - DAY + MINUTE, labels={"trigger": earlier}))
        site.send_all(run("new", 1, TODAY, None, labels={"trigger": "push"}))
        assert ("new" in risks(site, 41)) == is_at_risk


def test_a_run_that_starts_after_the_finish_time_is_not_at_risk_of_missing_it(tmp_path):
    spec = {"expect": {"cron": "0 4 * * *", "finishBy": "04:30"}}
    with closing(MorningPipelineSite(tmp_path, TODAY, new=spec)) as site:
        site.send_all(run("new", 0, TODAY - 60 * MINUTE, TODAY - 50 * MINUTE))
        site.send_all(run("new", 1, TODAY, None))
        assert risks(site, 5) == {}


def test_only_contracts_that_ask_for_it_alert_and_the_alert_resolves(site):
    site.send_all(run("import", "today", TODAY, None))
    site.queue("report")
    with closing(AlertCase("webhook")) as case:

        def sent(minutes):
            list(warn_of_risks(Forecast(site.jobs, TODAY + minutes * MINUTE), site.applied, case.alerting, problem_of))
            case.run(5_000, 1_000)
            bodies, case.servers["webhook"].bodies = case.servers["webhook"].bodies, []
            return bodies

        (body,) = sent(12)
        assert body["data"]["cause"] == "AT_RISK"
        assert (
            body["data"]["summary"]
            == "import (default) is at risk: it is likely to end at 06:20 UTC, after its 06:00 UTC deadline"
        )
        assert "a forecast of 2026-05-04 06:20 UTC" in json.dumps(body)
        assert sent(13) == []
        site.send_all(run("import", "today", TODAY, TODAY + 14 * MINUTE))
        site.run_until(TODAY + 15 * MINUTE, 60 * SECOND)
        assert [body["data"]["summary"][:8] for body in sent(15)] == ["Resolved"]
        assert site.latest_entries[key("import", "today")]["outcome"] == "SATISFIED"


def test_the_api_shows_risks_and_dependencies_within_the_callers_tenants(tmp_path):
    with closing(slow_morning(tmp_path)) as site, TestClient(site.app()) as client:
        assert [risk["series"] for risk in client.get("/api/v1/at-risk").json()] == ["import", "report"]
        path = "/api/v1/series/dependencies?tenant=default&name=report"
        graph = {row["name"]: (row["column"], row["endangered_by"]) for row in client.get(path).json()["series"]}
        assert graph == {
            "import": (-1, []),
            "report": (0, ["import"]),
            "mail": (1, ["import", "report"]),
            "<b>archive": (2, []),
        }
        assert client.get("/api/v1/at-risk", headers={"x-other": "1"}).json() == []
        assert client.get(path, headers={"x-other": "1"}).json()["series"] == []


def test_a_cycle_or_a_long_chain_gives_a_bounded_graph():
    ring = [contract(f"s{number}", {"after": [{"series": f"s{(number + 1) % 30}"}]}) for number in range(30)]
    graph = dependencies_of("s0", ring, {"s20": ("s20", "failed")}, ())
    assert (sorted(row.column for row in graph.series), graph.truncated) == (list(range(-4, 5)), True)
    assert {tuple(row.endangered_by) for row in graph.series} == {("s20",)}


@pytest.mark.slow
@pytest.mark.outside_data
def test_the_documented_backtest_is_current(outside_data):
    assert "\n".join(table(outside_data)) in (ROOT / "docs/reference/EVIDENCE.md").read_text("utf-8")

"""The dashboard in a real browser: on both screens, by keyboard, live, in trouble, with hostile names, and with 54,042
jobs at the real API."""

from __future__ import annotations

import re
from contextlib import closing
from pathlib import Path

import pytest

from finality.api.access.session_routes import session_routes
from finality.api.http.serve import Server
from finality.core.log.read_entries import CertifiedEntry
from finality.runtime.telemetry.http_endpoints import Address
from support.across_runs.morning import served_morning
from support.across_runs.rolling_site import served_rollout
from support.across_runs.stored_week import served_week
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase, model_events
from support.api.gate_case import GateCase
from support.api.incident import served_incident
from support.api.many_contracts import many_contracts
from support.api.open_incident import served_open_incident
from support.api.output_site import served_outputs
from support.api.recurring_jobs import served_series
from support.api.rerun_chain import RerunChain
from support.api.retried_runs import retried_runs
from support.histories.borg_history import sample_events
from support.web.dashboard_server import DashboardServer
from support.web.virtual_site import served_virtual_site
from support.web.visits import visited

pytestmark = pytest.mark.release


@pytest.mark.parametrize(
    "name", ["usual", "empty", "doubtful", "strange", "keyboard", "live", "trouble", "filters", "zones", "wording"]
)
def test_browser_check_finds_no_problem(name: str) -> None:
    with DashboardServer() as server:
        assert visited(name, server.address) == []


def test_a_site_hides_what_it_does_not_have(tmp_path: Path) -> None:
    with DashboardServer() as server:
        assert visited("single_site", server.address, tmp_path) == []


def test_browser_check_detects_planted_problems() -> None:
    with DashboardServer() as server:
        said = " ".join(visited("bad", server.address))
    words = ["request: https", "too wide", "sideways", "image-alt", "TrustedHTML", "violates"]
    assert [word for word in words if word not in said] == []


def test_an_operator_follows_a_chain_reruns_a_job_and_approves_a_request(tmp_path: Path) -> None:
    with DashboardServer() as server, closing(RerunChain(tmp_path)) as chain:
        server.control({"answers": chain.answers() | {"/jobs": {"jobs": [], "next": None}}})
        assert visited("reruns", server.address) == []


def test_the_page_of_a_run_lists_its_attempts(tmp_path: Path) -> None:
    with closing(retried_runs(tmp_path)) as case:
        case.app.register(alert_routes(case))
        case.app.register(session_routes(GateCase(is_local=True).gate))
        case.read()
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:
            assert visited("attempts", f"http://{server.address}", tmp_path) == []


def test_the_output_of_a_run_opens_at_its_error_and_is_searched_and_downloaded(tmp_path: Path) -> None:
    with served_outputs(tmp_path) as address:
        assert visited("run_output", address, tmp_path) == []


def test_an_engineer_on_call_finds_and_handles_a_failure(tmp_path: Path) -> None:
    with served_series(tmp_path) as address:
        assert visited("on_call", address) == []


def test_an_incident_leads_the_overview_and_is_handled_as_a_whole(tmp_path: Path) -> None:
    with served_open_incident(tmp_path) as address:
        assert visited("incident", address, tmp_path) == []


def test_causes_lead_to_their_runs_and_a_run_shows_where_its_time_went(tmp_path: Path) -> None:
    with served_incident(tmp_path, "pair") as address:
        assert visited("causes", address, tmp_path) == []


def test_a_late_run_shows_what_it_endangers_and_a_report_leads_to_its_runs(tmp_path: Path) -> None:
    with served_morning(tmp_path) as address:
        assert visited("promises", address) == []


def test_an_operator_follows_a_rollout_and_ends_it(tmp_path: Path) -> None:
    with served_rollout(tmp_path) as address:
        assert visited("rollout", address, tmp_path) == []


def test_a_contract_is_checked_and_previewed_before_an_operator_applies_it(tmp_path: Path) -> None:
    with served_week(tmp_path) as address:
        assert visited("editor", address, tmp_path) == []


@pytest.mark.parametrize("name", ["team_day", "team_series", "settings", "audit"])
def test_a_team_does_its_work_in_the_browser(name: str, tmp_path: Path) -> None:
    with served_virtual_site(tmp_path) as address:
        assert visited(name, address, tmp_path) == []


@pytest.mark.parametrize("name", ["recovery", "missed_values"])
def test_the_pages_show_what_is_broken_now(name: str, tmp_path: Path) -> None:
    with served_virtual_site(tmp_path) as address:
        assert visited(name, address, tmp_path) == []


@pytest.mark.parametrize(
    "name",
    [
        "calm_pages",
        "own_destinations",
        "paused_contract",
        "repaired_root",
        "reported_success",
        "summaries",
        "unchecked_runs",
        "undone_changes",
    ],
)
def test_daily_work_needs_only_the_pages(name: str, tmp_path: Path) -> None:
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited(name, address, tmp_path) == []


def test_a_newcomer_finds_the_whole_story_of_a_night(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path) as address:
        assert visited("story", address, tmp_path) == []


def test_the_pages_agree_with_each_other_and_with_slack(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited("agreement", address, tmp_path) == []


def test_the_first_token_lists_the_series_that_need_one_and_the_overview_shows_rejections(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path, has_tokens=False) as address:
        assert visited("first_token", address, tmp_path) == []


def test_a_team_chooses_and_tests_its_destinations(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited("destinations", address, tmp_path) == []


def test_an_operator_monitors_one_series_and_then_several(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited("monitor", address, tmp_path) == []


def test_the_page_of_a_failed_script_shows_how_to_retry_it(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path) as address:
        assert visited("retry_by_hand", address, tmp_path) == []


def test_the_timeline_shows_the_night_and_what_a_run_holds_up(tmp_path: Path) -> None:
    with served_virtual_site(tmp_path) as address:
        assert visited("timeline", address, tmp_path) == []


def test_one_of_5000_contracts_is_found(tmp_path: Path) -> None:
    with closing(many_contracts(tmp_path, 5000)) as case, closing(Server(case.app, Address("127.0.0.1", 0))) as server:
        assert visited("many_contracts", f"http://{server.address}", tmp_path) == []


def test_the_real_api_shows_all_jobs_of_the_sample(tmp_path: Path) -> None:
    known: list[CertifiedEntry] = []
    said = re.compile(rb'"job":"acme/canonical/nightly/training/ranking-0309"')
    case = ApiCase(
        tmp_path,
        [*model_events(), *sample_events()],
        1000,
        history=lambda key, partition: (0, [entry for entry in known if said.search(entry.entry)]),
    )
    case.app.register(alert_routes(case))
    case.app.register(session_routes(GateCase(is_local=True).gate))
    known += case.entries()[:1000]  # the models' come first
    case.read()
    server = Server(case.app, Address("127.0.0.1", 0))
    try:
        assert visited("crowd", f"http://{server.address}") == []
    finally:
        server.close()
        case.close()

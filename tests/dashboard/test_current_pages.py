"""In a browser, every page shows the present, its figures agree with its lists, and its actions show their state."""

from __future__ import annotations

from pathlib import Path

import pytest

from support.web.dashboard_server import DashboardServer
from support.web.virtual_site import served_virtual_site
from support.web.visits import visited

pytestmark = pytest.mark.release


@pytest.mark.parametrize(
    "name",
    [
        "pages_follow_changes",
        "pages_say_when_they_are_stale",
        "every_button_shows_its_state",
        "counts_lead_to_their_runs",
    ],
)
def test_on_every_page(name: str, tmp_path: Path) -> None:
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited(name, address, tmp_path) == []


def test_the_pages_of_sites_fleets_and_drills_follow_changes() -> None:
    with DashboardServer() as server:
        assert visited("stubbed_pages_follow_changes", server.address) == []


@pytest.mark.parametrize(
    "name",
    [
        "status_after_a_dialog",
        "only_the_order_waits",
        "restored_failure",
        "last_run_of_a_stopped_job",
        "outage_of_the_vote_store",
        "independent_failures",
        "incomplete_verdict",
        "results_while_settling",
        "changed_bound",
        "rate_while_settling",
        "old_failure_holds_up",
        "one_teams_overview",
        "state_of_a_rerun",
        "searches",
        "recovered_failures",
    ],
)
def test_what_a_page_states_is_true(name: str, tmp_path: Path) -> None:
    with served_virtual_site(tmp_path) as address:
        assert visited(name, address, tmp_path) == []

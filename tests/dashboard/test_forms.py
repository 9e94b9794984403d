"""The dashboard's forms in a real browser: what they store, what they refuse to replace, and where they lead."""

import pytest

from support.web.virtual_site import served_virtual_site
from support.web.visits import visited

pytestmark = pytest.mark.release


@pytest.mark.parametrize("name", ["every_form", "only_tenant", "token_scope"])
def test_a_form_shows_and_stores_the_only_tenant_for_an_administrator_of_all(name, tmp_path):
    with served_virtual_site(tmp_path, has_slack=True, has_tokens=False) as address:
        assert visited(name, address, tmp_path) == []


@pytest.mark.parametrize(
    "name", ["narrow_silence", "further_bounds", "cleared_fields", "circle", "rerun_choices", "chosen_destination"]
)
def test_a_form_does_what_it_shows(name, tmp_path):
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited(name, address, tmp_path) == []


@pytest.mark.parametrize("name", ["two_editors", "stale_dialogs", "further_failure"])
def test_no_change_covers_what_its_author_has_not_seen(name, tmp_path):
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited(name, address, tmp_path) == []


@pytest.mark.parametrize(
    "name", ["rejected_record", "moved_series", "closed_alert", "report_periods", "receivers_down", "sign_in_again"]
)
def test_the_dashboard_has_no_dead_end(name, tmp_path):
    with served_virtual_site(tmp_path, has_slack=True) as address:
        assert visited(name, address, tmp_path) == []

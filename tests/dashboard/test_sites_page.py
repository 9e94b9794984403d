"""The Sites page in a real browser, with the status of a virtual installation."""

import msgspec
import pytest

from finality.api.caller_identity import EVERYBODY
from finality.api.http.site_responses import sites_for
from operations.status_stories import played
from support.web.dashboard_server import DashboardServer
from support.web.visits import visited

pytestmark = pytest.mark.release


def test_the_page_opens_with_the_summary_and_shows_a_lost_site_as_unknown(tmp_path):
    rows = sites_for(played()["documents after failover"]["sites"], EVERYBODY, "dr")
    with DashboardServer() as server:
        server.control({"answers": {"/sites": msgspec.to_builtins(rows), "/alerts": []}})
        assert visited("after_failover", server.address, tmp_path) == []

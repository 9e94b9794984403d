"""The pages Sites and Drills in a real browser, with two real sites, an automatic failover and a drill's report."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from drills.test_drills import drilled, small
from serve.conftest import serve
from serve.test_automatic_failover import Sites
from support.waiting import until
from support.web.visits import visited

__all__ = ["serve"]
pytestmark = pytest.mark.release


def test_an_open_page_follows_a_failover_and_a_drill_leads_to_its_report(serve, stack1, tmp_path):
    report, _ = drilled(tmp_path, small("primary-killed", tmp_path), "--stack", "--out", "reports")
    (tmp_path / "recovery_ms").write_text(str(report["takeovers"][0]["recovery_ms"]))
    with ExitStack() as held, ThreadPoolExecutor(1) as browser:
        sites = Sites(serve, stack1, tmp_path, held)
        sites.start("primary")
        sites.start("dr", "--drills", str(tmp_path / "reports"))
        sites.await_health("primary", "active")
        sites.served["primary"].send("acme/canonical/prod/run/1", "FAILED")
        sites.served["dr"].shows("acme/canonical/prod/run/1", "VIOLATED")
        problems = browser.submit(visited, "through_failover", sites.urls["dr"], tmp_path)
        until(lambda: (tmp_path / "has seen both sites").exists() or problems.done(), "the page of both sites")
        sites.served["primary"].process.kill()
        assert problems.result() == []
        assert visited("drill_report", sites.urls["dr"], tmp_path) == []

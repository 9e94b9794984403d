"""The pages Sites and Drills in a real browser, with real sites: a failover, a drill's report and an outage."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from drills.test_drills import drilled, small
from serve.conftest import serve
from serve.served import write_config
from serve.test_automatic_failover import Sites
from support.servers.redis_servers import RedisServer, flavours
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


def test_the_pages_warn_while_the_real_redis_is_down(serve, stack1, tmp_path):
    with RedisServer(flavours()["valkey"]) as redis:
        config = write_config(tmp_path, stack1)
        config.write_text(config.read_text().replace(stack1.redis_urls["primary"], redis.url))
        served = serve(config)
        until(lambda: served.page("/readyz")[0] == 200, "readiness")
        served.send("acme/canonical/prod/run/1", "SUCCEEDED")
        served.shows("acme/canonical/prod/run/1", "SATISFIED")
        redis.kill()
        served.send("acme/canonical/prod/run/2", "FAILED")
        assert visited("without_redis", served.url, tmp_path) == []

"""A server that answers late is slow, not down: the site works, its status can be read, and no watcher fails over."""

from __future__ import annotations

import time
from contextlib import ExitStack

import pytest

from finality.lab.stack import Stack
from serve.conftest import Starter
from serve.own_topics import command
from serve.served import write_config
from support.cases import running
from support.servers.proxy import LatencyProxy
from support.servers.stack_fixture import FEW_THREADS
from support.waiting import until

pytestmark = pytest.mark.release
JOB = "acme/canonical/prod/run/1"


class Links:
    """Two sites, with a second way to the primary's Kafka and Redis that can be made slow."""

    def __init__(self, held, folder):
        self.kafka = held.enter_context(LatencyProxy(0, 0))
        far = {"primary-1": self.kafka.port}
        self.stack = held.enter_context(Stack.start(folder, "slow", far=far, overrides=FEW_THREADS, tied=True))
        self.kafka.target = self.stack.plan.of_site("primary")[0].far_port
        self.redis = held.enter_context(LatencyProxy(self.stack.plan.redis.port, 0))

    def far(self, config):
        """Return the same configuration, but with the second way."""
        text = config.read_text().replace(self.stack.primary.bootstrap, f"127.0.0.1:{self.kafka.port}")
        far = config.with_name("far.toml")
        far.write_text(text.replace(f":{self.redis.target}", f":{self.redis.port}", 1))
        return far

    def set_round_trips(self, kafka_s=0.0, redis_s=0.0):
        self.kafka.delay_s = kafka_s / 2
        self.redis.delay_s = redis_s / 2


@pytest.fixture(scope="module")
def links(tmp_path_factory):
    with ExitStack() as held:
        yield Links(held, tmp_path_factory.mktemp("slow"))


@pytest.fixture
def serve(links, tmp_path):
    links.set_round_trips()
    starter = Starter(tmp_path)
    yield starter
    starter.kill_all()


def test_a_site_certifies_with_a_slow_redis_and_blames_no_crash_for_a_slower_one(serve, links, tmp_path):
    site = serve(links.far(write_config(tmp_path, links.stack)))
    until(lambda: site.events("recovered") and site.page("/readyz")[0] == 200, "readiness")
    links.set_round_trips(redis_s=0.3)
    time.sleep(6)  # The lease must have been renewed since.
    site.send(JOB, "FAILED")
    site.shows(JOB, "VIOLATED")
    assert site.page("/readyz") == (200, "ok\n")

    links.set_round_trips(redis_s=3)
    site.logs("redis_away")
    site.send(f"{JOB}0", "FAILED")
    text = site.logs("alert", cause="REDIS")["message"]
    assert "has given no answer for" in text, text
    assert "restart" not in text, text


def test_a_site_stays_ready_and_keeps_its_leader_with_a_slow_kafka(serve, links, tmp_path):
    site = serve(links.far(write_config(tmp_path, links.stack)))
    until(lambda: site.events("recovered") and site.page("/readyz")[0] == 200, "readiness")
    links.set_round_trips(kafka_s=0.5)
    time.sleep(10)  # The site measures the new round trip.
    site.send(JOB, "FAILED")
    for _ in range(15):
        assert site.page("/readyz") == (200, "ok\n")
        assert [leads for _, leads in site.metric("finality_leads")] == [1, 1]
        time.sleep(1)
    site.shows(JOB, "VIOLATED")


def test_status_and_watch_see_a_distant_site_running(serve, links, tmp_path):
    config = write_config(tmp_path, links.stack, ("primary", "dr"))
    serve(config, "--only", "ingest,reconciler").logs("recovered")
    far = links.far(config)
    links.set_round_trips(kafka_s=0.6, redis_s=0.6)
    watcher = running.finality(tmp_path / "watch.log", far, "site", "watch", "--after", "10", "--accept-fork")
    try:
        (status,) = command(far, "site", "status", "--site", "primary", "--json").document["sites"]
        assert (status["role"], status["voters"][0]["lives"]) == ("active", True)
        watcher.wait_for_line("primary is ")
        assert watcher.output == "primary is active and reachable\n"
    finally:
        watcher.kill()

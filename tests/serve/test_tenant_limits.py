"""What exceeds a tenant's limits is refused or kept as a dead letter, and a replay lets all of it count."""

from __future__ import annotations

import json
import time

import pytest
from confluent_kafka import Producer

from finality.kafka.client.read_to_end import end_offsets
from finality.redis.server_clock import RedisClock
from finality.redis.server_connection import RedisOptions
from finality.settings import load_context
from finality.site.dead_letters import letters_of
from finality.site.open_site import open_site
from serve.served import request, write_config
from support.command import finality
from support.servers.aging import age
from support.waiting import until

pytestmark = pytest.mark.release


def test_no_event_over_a_limit_is_lost(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1, more="[tenants.flood]\nevents_per_second = 0.5\n")
    served = serve(config)
    served.send("calm/canonical/prod/run/1", "SUCCEEDED")
    site = open_site(load_context(str(config)), "primary")

    def run(*words):
        done = finality("--config", config, *words, folder=tmp_path)
        assert done.code == 0, done

    def jobs(tenant):
        return len((served.get(f"jobs?tenant={tenant}") or {"jobs": []})["jobs"])

    def letters(code):
        return sum(letter.code == code for letter in letters_of(site))

    posts = [{"job": f"flood/canonical/prod/http/{number}", "phase": "FAILED"} for number in range(20)]
    statuses = [request(f"{served.url}/api/v1/events/canonical", event)[0] for event in posts]
    assert set(statuses) == {202, 429}
    run("jobs", "limit", "crowd", "2")
    producer = Producer({"bootstrap.servers": site.kafka.servers})
    for number in range(20):
        for tenant, phase in (("flood", "FAILED"), ("crowd", "RUNNING")):
            event = {"job": f"{tenant}/canonical/prod/kafka/{number}", "phase": phase}
            producer.produce(site.names.raw("canonical"), json.dumps(event), partition=0)
    assert producer.flush(60) == 0
    served.send("calm/canonical/prod/run/2", "SUCCEEDED")
    served.shows("calm/canonical/prod/run/2", "SATISFIED")
    until(lambda: (jobs("crowd"), letters("TENANT_LIMIT")) == (2, 18) and letters("RATE_LIMITED"), "the dead letters")
    until(lambda: jobs("flood") + letters("RATE_LIMITED") == statuses.count(202) + 20, "every event of the flood")

    raw = site.names.raw("canonical")
    age(site, 8, {(raw, partition): end for partition, end in end_offsets(site.kafka, raw).items()})
    run("jobs", "limit", "crowd", "0")
    for code in ("TENANT_LIMIT", "RATE_LIMITED"):
        run("dead-letters", "replay", "--code", code)
    wanted = (20, statuses.count(202) + 20)
    until(lambda: (jobs("crowd"), jobs("flood")) == wanted, lambda: f"{wanted}: {jobs('crowd')}, {jobs('flood')}")


def test_redis_clock_returns_the_current_time(stack1):
    before = time.time_ns()
    told = RedisClock([stack1.redis_url], RedisOptions(timeout_s=30))()
    assert before - 10**9 < told < time.time_ns() + 10**9

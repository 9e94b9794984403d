"""`finality setup check` finds what services would meet later."""

from __future__ import annotations

import re
import time
from collections.abc import Callable

import pytest

from finality.kafka.client.connection import open_admin
from finality.redis.version_and_clock import facts_of
from finality.settings import load_context
from finality.site.check_servers import check_servers, judge
from finality.site.open_site import redis_options
from support.cases.fault_case import Case
from support.servers.redis_servers import RedisServer, flavours

pytestmark = pytest.mark.release


def test_check_reports_only_settings_that_lose_records_or_block_votes(case: Callable[..., Case]) -> None:
    here = case(sources=())
    here.set_input("compression.type", "producer")  # as a provider may fix it: no record is lost by that
    here.finality("setup", "check").assert_exits(0)
    here.set_input("retention.ms", 3_600_000)
    away = here.context("away", "redis://127.0.0.1:1/0")
    found = here.finality("setup", "check", "--json", config=away)
    found.assert_exits(1)
    assert '"vote store"' in found.output
    assert '"retention.ms"' in found.output
    assert "127.0.0.1:1 cannot be reached" in found.output


def test_check_reports_redis_clock_skew_and_old_version(case: Callable[..., Case]) -> None:
    here = case(sources=())
    context = load_context(str(here.config))
    assert check_servers(context, "primary") == []
    (late,) = check_servers(context, "primary", lambda: time.time() + 60)
    assert late.topic == "redis"
    assert late.setting == "clock"
    assert re.fullmatch(r"-(59|60|61) s from this machine's", late.found)
    facts = facts_of(here.site.redis.all[0], redis_options(context, "primary"))
    assert facts.version >= (7, 0)
    assert [row.found for row in judge(facts._replace(version=(6, 2, 14)), time.time())] == ["6.2.14"]


def test_check_accepts_every_generated_redis_user_and_reports_a_wrong_password(case):
    here = case(sources=())
    (here.folder / "users.txt").write_text("r1 secret\nfailover secret\nreader secret\n")
    users = here.finality("setup", "redis-users", str(here.folder / "users.txt"))
    users.assert_exits(0)
    rules = users.output.splitlines()
    names = [rule.split()[1] for rule in rules[1:]]
    assert len(names) == 3
    with RedisServer(flavours()["valkey"], acl=rules) as redis:
        for name in names:
            for password, wanted in (("secret", []), ("wrong", ["vote store"])):
                config = here.context("user", redis.url, name, password)
                assert [row.setting for row in check_servers(load_context(str(config)), "primary")] == wanted, name


def test_check_reports_a_full_redis(case):
    here = case(sources=())
    with RedisServer(flavours()["valkey"], "--maxmemory", "20mb") as redis:
        context = load_context(str(here.context("all", redis.url)))
        assert check_servers(context, "primary") == []
        redis.admin().setrange("another-program", 10_000_000, "x")
        redis.admin().config_set("maxmemory", "10mb")
        (full,) = check_servers(context, "primary")
        assert full.found.endswith("of 10 MB in use, with the policy noeviction")


def test_check_before_setup_inspects_servers_and_creates_no_topic(case: Callable[..., Case]) -> None:
    here = case(sources=())
    new = here.folder / "new.toml"
    new.write_text(here.config.read_text().replace(f'"{here.namespace}"', f'"{here.namespace}.new"'))

    def topics() -> set[str]:
        there = open_admin(here.kafka, "test").list_topics(timeout=30).topics
        return {name for name in there if name.startswith(here.namespace)}

    before = topics()
    found = here.finality("setup", "check", "--json", config=new)
    found.assert_exits(2)
    assert "finality setup apply" in found.output
    assert '"differences": []' in found.output
    assert topics() == before

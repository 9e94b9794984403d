"""Checks a site's servers for later failures: broker limits, and Redis's version, clock and memory."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import closing

from finality.core.errors import FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.setup.broker_limits import broker_limits
from finality.kafka.setup.topic_plan import Difference
from finality.redis.acl_users import READERS, redis_user
from finality.redis.version_and_clock import ServerFacts, facts_of, memory_of
from finality.settings import Context
from finality.site.open_site import OpenSite, open_site, redis_options, vote_store_names, vote_store_of

_TIMEOUT_S = 2.0
_OLDEST = (7, 0)
_FULL = 0.9
_APART_S = 5.0  # The tolerated clock skew, which is the same as between voters.


def check_servers(context: Context, name: str, wall: Callable[[], float] = time.time) -> list[Difference]:
    """Return the problems of one site's servers, including its vote store. `wall` is this machine's clock."""
    site = open_site(context, name)
    found: list[Difference] = []
    if site.redis.all:
        found += [Difference("redis", "vote store", trouble, "answers") for trouble in _redis_errors(site)]
        found += _memory_problems(site)
    return found + told_limits(context, name, wall)


def _redis_errors(site: OpenSite) -> tuple[str, ...]:
    """Use Redis as a voter does, or only read from it if the configured user is one that may not vote."""
    options = site.context.site(site.name)
    readers = [redis_user(vote_store_names(site), site.name, user) for user in READERS]
    try:
        with closing(vote_store_of(site, options.voters[0], "check", _TIMEOUT_S)) as store:
            store.check(may_write=options.redis.username not in readers)
            return store.troubles
    except FinalityError as error:
        return (str(error),)


def _memory_problems(site: OpenSite) -> list[Difference]:
    """Return the servers that are too full for votes."""
    options = redis_options(site.context, site.name)
    memories = [memory_of(url, options) for url in site.redis.all]
    return [
        Difference(
            "redis",
            "memory",
            f"{row.used_bytes / 1e6:.0f} of {row.limit_bytes / 1e6:.0f} MB in use, with the policy {row.policy}",
            "below 90%, so that votes and leases fit; delete other keys or raise maxmemory",
        )
        for row in memories  # With `allkeys-*`, a shared cache is always full, and evicts keys to make room.
        if row is not None and 0 < _FULL * row.limit_bytes < row.used_bytes and not row.policy.startswith("allkeys")
    ]


def told_limits(context: Context, name: str, wall: Callable[[], float] = time.time) -> list[Difference]:
    """Return the problems in the settings that a site's brokers and Redis report. This works before setup.

    A value that a server does not report is assumed to be correct.
    """
    site = context.site(name)
    found = broker_limits(KafkaSettings.of(site.kafka))
    for url in site.redis.all:
        found += judge(facts_of(url, redis_options(context, name)), wall())
    return found


def judge(facts: ServerFacts, now_s: float) -> list[Difference]:
    """Return the problems in the version and clock that Redis reports. A missing value is assumed to be correct."""
    found = []
    if () < facts.version < _OLDEST:
        found.append(Difference("redis", "version", ".".join(map(str, facts.version)), "7.0 or newer"))
    if facts.clock_s is not None and abs(facts.clock_s - now_s) > _APART_S:
        apart = f"{facts.clock_s - now_s:+.0f} s from this machine's"
        found.append(Difference("redis", "clock", apart, "the same; correct the clock that is wrong"))
    return found

"""Redis as companies run it: another server takes over, and voters go on with it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from clusters.redis_groups import Node, cluster, nodes, with_sentinel
from finality.core.errors import DependencyError
from finality.core.names import Names
from finality.core.quorum.votes import LeaseWrite
from finality.lab.stack.tcp_ports import choose_ports
from finality.redis.server_connection import RedisOptions
from finality.redis.vote_store import RedisVoteStore
from support.cases.fault_case import Case
from support.cases.workload import Workload, borg_rows
from support.waiting import until

PARTITIONS = range(8)
PATIENT = RedisOptions(timeout_s=30.0)
NOWHERE = "127.0.0.1:1"


@contextmanager
def _by_sentinel() -> Iterator[tuple[str, Node]]:
    with with_sentinel() as (primary, _, sentinel):
        yield f"sentinel://{NOWHERE},{sentinel.place}/votes", primary


@contextmanager
def _by_cluster() -> Iterator[tuple[str, Node]]:
    with cluster() as running:
        yield f"redis://{running[1].place},{running[2].place}/0", running[0]


@pytest.mark.parametrize("group", [_by_sentinel, _by_cluster])
def test_redis_failover_under_load_loses_no_outcome(
    group: Callable[[], contextmanager[tuple[str, Node]]], case: Callable[..., Case]
) -> None:
    work = Workload(borg_rows(200))
    with group() as (url, primary):
        here = case(redis=url, log_time="events", partitions=4)
        reconciler = here.launch("reconciler")
        load = here.feed_load(work, each=5)
        third = len(load.items) // 3

        def begun() -> bool:
            here.watch.read()
            return here.watch.views[0].tip.index > 0

        until(begun, lambda: f"the first entries; {reconciler}", lambda: load.step(limit=third))
        primary.kill()
        here.await_outcomes(work, load)
        assert reconciler.code is None
        here.judge(work)


def _store(*urls: str, options: RedisOptions = PATIENT) -> RedisVoteStore:
    return RedisVoteStore(urls, Names("t"), "s", "r1", "b1", options)


def _leads(store: RedisVoteStore) -> bool:
    claims = [LeaseWrite(one, "acquire", 60_000) for one in PARTITIONS]
    found = store.exchange(claims, dict.fromkeys(PARTITIONS, ("r1",)))
    return found is not None and all(view.lease is not None for view in found.values())


def test_client_moves_from_a_demoted_server_to_the_new_primary() -> None:
    with nodes() as (folder, running):
        running += [Node(folder, port) for port in choose_ports(2)]
        first, second = running
        store = _store(f"redis://{first.place},{second.place}/0")
        store.check()
        assert _leads(store)
        first.client.replicaof("127.0.0.1", second.port)
        until(lambda: _leads(store), lambda: f"the second server: {store.troubles}")
        assert second.client.keys("*lease")
        store.close()


def test_one_of_several_servers_is_enough_to_start() -> None:
    with nodes() as (folder, running):
        running.append(Node(folder, choose_ports(1)[0]))
        store = _store(f"redis://{NOWHERE}/0", f"redis://{running[0].place}/0")
        store.check()
        assert _leads(store)
        assert [NOWHERE in trouble for trouble in store.troubles] == [True]
        with pytest.raises(DependencyError, match="cannot be reached"):
            _store(f"redis://{NOWHERE}/0").check()


def test_unknown_sentinel_service_name_is_reported() -> None:
    with (
        with_sentinel() as (_, _, sentinel),
        pytest.raises(DependencyError, match="does not know the service 'vote'; check the name"),
    ):
        _store(f"sentinel://{sentinel.place}/vote").check()

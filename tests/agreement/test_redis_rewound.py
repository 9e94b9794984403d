"""Redis frozen, put back to what it held before, and away while the replicas fold on: nothing unsafe, nobody accused.

A replica of Redis that was cut off and is then promoted brings back an old lease, an old proposal and old votes. That
is done here by writing the server's own old content back into it.
"""

from __future__ import annotations

import time
from collections.abc import Callable

import pytest
import redis

from support.cases.fault_case import Case
from support.cases.voters import Voters
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def content(client: redis.Redis) -> list[tuple[bytes, int, bytes]]:
    """Every key with its time to live and its value, as the server packs it."""
    rows = [(key, client.pttl(key), client.dump(key)) for key in client.keys("*")]
    return [(key, int(left), value) for key, left, value in rows if value is not None and int(left) > 0]


def whole(client: redis.Redis) -> list[tuple[bytes, int, bytes]]:
    """The content while it is all there, else []: a lease ends when its holder stalls, and a voter begins late."""
    found = content(client)
    return found if len(found) == 5 else []


@pytest.mark.parametrize("frozen_s", [5.0, pytest.param(30.0, marks=pytest.mark.release)])
def test_frozen_wiped_or_rewound_redis_quarantines_no_voter(case: Callable[..., Case], frozen_s: float) -> None:
    names = ("r1", "r2", "r3")
    work = Workload(borg_rows(500))
    here = case(voters=names, partitions=1)
    load = here.feed_load(work, each=1)
    with Voters(here, names) as voters:
        voters.start_all(names)
        drip = voters.throttled_step(load)
        voters.await_blocks(5, load, "at first")
        old = until(lambda: whole(voters.redis.admin()), "a lease, a proposal, three rows", drip)
        leader = voters.leader()
        voters.running[leader].kill()
        until(lambda: voters.leader() != leader, "another leader", drip, 180)
        voters.start(leader).wait_for_line("ready", drip)
        for key, left, value in old:
            voters.redis.admin().restore(key, left, value, replace=True)
        print(f"rewound: next block after {voters.await_blocks(5, load, 'after the rewind'):.2f} s")
        voters.redis.freeze()
        over = time.monotonic() + frozen_s
        until(lambda: time.monotonic() > over, "the end of the frost", drip, frozen_s + 60)
        voters.redis.thaw()
        print(f"frozen for {frozen_s:g} s: next block after {voters.await_blocks(3, load, 'after the frost'):.2f} s")
        voters.redis.kill()
        for _ in range(100):
            load.step()
        here.flush()
        voters.running["r2"].kill()
        voters.start("r2")
        voters.redis.start()
        print(f"killed and empty: next block after {voters.await_blocks(3, load, 'after the restart'):.2f} s")
        load.each = 50
        here.await_outcomes(work, load, 180)
        assert [name for name, _ in voters.alerts() if name == "QUARANTINED"] == []
        assert all(process.code is None for process in voters.running.values())
    here.judge(work)

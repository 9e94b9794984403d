"""A bad network between every service and the broker: answers about appends and transactions come late, or never.

So a record lies in the log while its writer believes that it was lost, and a transaction is committed while its
projector does not know. What follows must not depend on what anybody was told.
"""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.cases.fault_case import Case
from support.cases.plain_topics import await_output_topics
from support.cases.running import Running
from support.cases.workload import Workload, borg_rows
from support.servers.broker_proxy import DROPPED, Api, BrokerProxy, proxied_stack
from support.waiting import until

SERVICES = ("reconciler", "ingest", "projector")
FAULTS = [(api, delay_s) for api in (Api.PRODUCE, Api.END_TXN, Api.OFFSET_COMMIT) for delay_s in (DROPPED, 0.5, 3.0)]


@pytest.fixture
def proxied(tmp_path: Path) -> Iterator[tuple[Case, BrokerProxy]]:
    """A case whose every client speaks to the broker through a proxy."""
    with proxied_stack(tmp_path) as (stack, proxies):
        here = Case(tmp_path, stack.primary.advertised, stack.redis_url)
        yield here, proxies[0]
        here.close()


@pytest.mark.parametrize("seconds", [12.0, pytest.param(90.0, marks=pytest.mark.release)])
def test_delayed_and_dropped_broker_responses_lose_and_duplicate_nothing(
    proxied: tuple[Case, BrokerProxy], seconds: float
) -> None:
    here, proxy = proxied
    load = here.raw_load(Workload(borg_rows(20_000)), each=2)
    services = {name: here.launch(name) for name in SERVICES}
    for service in services.values():
        service.wait_for_line("ready")
    ended: list[Running] = []

    def supervise() -> None:
        """Start again what ended because it was in doubt, as a supervisor would."""
        load.step()
        here.watch.read()
        for name, service in services.items():
            if service.code is not None:
                assert service.code in (3, 5), f"{service} ended with {service.code}"
                ended.append(service)
                services[name] = here.launch(name)

    chance = random.Random(7)
    over = time.monotonic() + seconds

    def goes_on() -> bool:
        """Until answers of both kinds were hit: whether some come in a turn depends on how fast the services are."""
        late_s = time.monotonic() - over
        return late_s < 0 or (late_s < 60 and not all(proxy.fault_counts[api] for api in (Api.PRODUCE, Api.END_TXN)))

    while goes_on():
        proxy.delay_or_drop(*chance.choice(FAULTS))
        turn = time.monotonic() + chance.uniform(0.5, 2.0)
        until(lambda turn=turn: time.monotonic() > turn, "the end of a turn", supervise)
        proxy.heal()
        turn = time.monotonic() + chance.uniform(0.2, 1.0)
        until(lambda turn=turn: time.monotonic() > turn, "the end of a turn", supervise)
    work = Workload(load.items[: load.sent])
    here.await_outcomes(work)
    here.judge(work)
    here.launch("projector")
    await_output_topics(here)
    print(f"spoilt {dict(proxy.fault_counts)}, {len(ended)} services started again")
    assert proxy.fault_counts[Api.PRODUCE]
    assert proxy.fault_counts[Api.END_TXN]

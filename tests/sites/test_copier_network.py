"""Answers of the other site's broker that are dropped or late: the copier cannot know what landed, and finds out."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.servers.broker_proxy import DROPPED, Api, BrokerProxy
from support.waiting import until


@pytest.fixture(scope="module")
def far(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Stack, BrokerProxy]]:
    """A stack whose second site is reached through a proxy only."""
    with BrokerProxy() as proxy:
        folder = tmp_path_factory.mktemp("far")
        with Stack.start(folder, "far", advertised={"dr-1": proxy.port}, deadline_s=180.0, tied=True) as stack:
            proxy.target = stack.brokers("dr")[0].port
            yield stack, proxy


@pytest.mark.parametrize("seconds", [15.0, pytest.param(90.0, marks=pytest.mark.release)])
@pytest.mark.parametrize("delay_s", [DROPPED, 3.0], ids=["dropped", "late"])
def test_records_with_lost_acknowledgements_count_once(
    far: tuple[Stack, BrokerProxy], tmp_path: Path, delay_s: float, seconds: float
) -> None:
    stack, proxy = far
    here = SiteCase(tmp_path, stack, stack.dr.advertised)
    try:
        work = Workload(borg_rows(400))
        here.launch("reconciler", "--lease-ms", "1000")
        copier = here.copier()
        load = here.feed_load(work, each=2)
        copier.wait_for_line("ready", meanwhile=load.step)
        proxy.delay_or_drop(Api.PRODUCE, delay_s)
        began = time.monotonic()
        until(lambda: time.monotonic() - began > seconds, "the time to be over", load.step)
        proxy.heal()
        load.each = 50
        here.await_outcomes(work, load)
        assert proxy.fault_counts[Api.PRODUCE] > 0
        assert copier.code is None, f"{copier} gave up"
        here.judge(work)
        here.copier()
        print(f"copies that lie there twice: {here.await_copy()}")
    finally:
        proxy.heal()
        here.close()

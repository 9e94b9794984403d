"""The copier killed with -9 at every named step, paused, and doubled: the other site holds the very same logs."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable

import pytest

from finality.lab.stack import Stack
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.waiting import until


@pytest.mark.parametrize("step", ["copy.submit:3", "copy.submitted:4", "copy.landed:5"])
def test_new_copier_completes_the_copy_after_a_kill(sites: Callable[..., SiteCase], step: str) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    here.launch("reconciler", "--lease-ms", "1000")
    load = here.feed_load(work, each=20)
    killed = here.copier("--at", f"{step}:kill")
    killed.assert_exits(-signal.SIGKILL, meanwhile=load.step)
    here.copier()
    here.await_outcomes(work, load)
    here.judge(work)
    here.copier()
    repeats = here.await_copy()
    print(f"{step}: copies that lie there twice {repeats}")


def test_resumed_copier_beside_another_leaves_the_copy_correct(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    here.launch("reconciler", "--lease-ms", "1000")
    load = here.feed_load(work, each=5)
    sleeper = here.copier("--at", "copy.submit:5:stop")
    half = len(work.rows) // 2  # the rest is for both, however long the first one takes to begin
    sleeper.wait_until_suspended(meanwhile=lambda: load.step(half))
    other = here.copier()
    other.wait_for_line("ready")
    load.step()
    sleeper.signal(signal.SIGCONT)
    here.await_outcomes(work, load)
    assert sleeper.code is None, f"{sleeper} gave up"
    assert other.code is None, f"{other} gave up"
    here.judge(work)
    first = here.copier()
    second = here.copier()
    repeats = here.await_copy()
    assert first.code is None, f"{first} gave up"
    assert second.code is None, f"{second} gave up"
    print(f"copies that lie there twice: {repeats}")


@pytest.mark.parametrize("away_s", [5.0, pytest.param(60.0, marks=pytest.mark.release)])
@pytest.mark.parametrize("site", ["primary", "dr"])
def test_copier_survives_an_outage_of_either_cluster(
    sites: Callable[..., SiteCase], stack1: Stack, site: str, away_s: float
) -> None:
    here = sites()
    work = Workload(borg_rows(400))
    here.launch("reconciler", "--lease-ms", "1000")
    copier = here.copier()
    load = here.feed_load(work, each=2)
    copier.wait_for_line("ready", meanwhile=load.step)
    broker = stack1.brokers(site)[0]
    broker.kill()
    gone_at = time.monotonic()
    try:
        until(lambda: time.monotonic() - gone_at > away_s, "the time to be over", load.step)
    finally:
        broker.start(deadline_s=120)
    load.each = 50
    here.await_outcomes(work, load)
    assert copier.code is None, f"{copier} gave up"
    here.judge(work)
    here.copier()
    print(f"{site} away for {away_s:g} s: copies that lie there twice {here.await_copy()}")


@pytest.mark.release
def test_copier_survives_the_loss_of_each_source_broker(large_sites: Callable[..., SiteCase], stack3: Stack) -> None:
    here = large_sites()
    work = Workload(borg_rows(400))
    here.launch("reconciler", "--lease-ms", "1000")
    copier = here.copier()
    load = here.feed_load(work, each=1)
    copier.wait_for_line("ready", meanwhile=load.step)
    for broker in stack3.brokers():
        until(here.is_in_sync, "three replicas in sync", load.step)
        broker.kill()
        try:
            sent = load.sent
            until(lambda sent=sent: load.is_done or load.sent > sent + 100, "some load", load.step)
        finally:
            broker.start(deadline_s=120)
    load.each = 50
    here.await_outcomes(work, load)
    assert copier.code is None, f"{copier} gave up"
    here.judge(work)
    here.copier()
    here.await_copy()

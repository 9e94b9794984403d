"""A site that loses voters, changes them, or changes the fold version: one log goes on as long as a quorum lives.

Each voter is a process of its own with its own Redis user.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from statistics import quantiles

import pytest

from finality.core.log.commands import CommandRecord
from finality.core.log.genesis import FOLD_VERSION
from finality.core.records import BLOCK, KIND
from finality.kafka.send_command import append_command
from support.cases.fault_case import Case
from support.cases.voters import Voters
from support.cases.workload import Workload, borg_rows
from support.command import faults_of
from support.waiting import until


def _told(here: Case, config: Path, code: int, *words: str) -> str:
    """What a command says that ends with this code; asked again until it does, since a busy machine stalls at times."""

    def ended() -> str:
        command = here.finality(*words, config=config)
        until(lambda: command.code is not None, lambda: f"the end of {command}")
        return command.output if command.code == code else ""

    return until(ended, lambda: f"{words} to end with {code}", timeout_s=300)


def blocks(here: Case) -> list[int]:
    """Offsets of the blocks in the log. A LEADER may come at any time, and needs no quorum."""
    return [record.offset for record in here.records("log", 0) if (KIND, BLOCK) in record.headers]


@pytest.mark.parametrize("count", [5, pytest.param(7, marks=pytest.mark.release)])
def test_site_survives_minority_loss_and_stalls_without_a_quorum(case: Callable[..., Case], count: int) -> None:
    """Killed at once, each time. The stall is told with its cause, shown by `site status`, and over by itself."""
    names = tuple([f"r{number}" for number in range(1, count + 1)])
    work = Workload(borg_rows(500))
    here = case(voters=names, partitions=1)
    load = here.feed_load(work, each=1)
    with Voters(here, names) as voters:
        voters.start_all(names)
        drip = voters.throttled_step(load)
        voters.await_blocks(5, load, "of all voters")
        first = voters.leader()
        minority = [first, *[name for name in names if name != first]][: count // 2]
        for name in minority:
            voters.running[name].kill()
        print(f"{len(minority)} of {count} killed, the leader too: {voters.await_blocks(3, load):.2f} s to converge")
        last = next(name for name in names if name not in minority)
        voters.running[last].kill()
        alive = [name for name in names if name not in (*minority, last)]
        until(
            lambda: [row for row in voters.alerts().values() if row.alert.cause == "VOTERS"],
            lambda: f"a stall to be told; {voters.running[alive[0]]}",
            drip,
            180,
        )
        assert "STALLED" in _told(here, voters.config(alive[0]), 1, "site", "status")
        before = blocks(here)
        load.step()
        here.flush()
        assert blocks(here) == before, "nothing is certified without a quorum"
        voters.start(last)
        print(f"one is back: {voters.await_blocks(1, load):.2f} s to resume")
        load.each = 50
        here.await_outcomes(work, load, 180)
        living = {last, *alive}  # who was killed for good ends nothing that it told
        until(
            lambda: living.isdisjoint(name for _, name in voters.alerts()),
            lambda: f"the end of {sorted(voters.alerts())}",
            timeout_s=180,
        )
    here.judge(work)


def test_voters_and_fold_version_change_under_load(case: Callable[..., Case]) -> None:
    """r1 leaves, r4 comes, the fold version changes midway; r2 is two processes, one for each partition."""
    names = ("r1", "r2", "r3")
    work = Workload(borg_rows(500))
    here = case(voters=names, partitions=2, fold_version=1)
    load = here.feed_load(work, each=1)
    with Voters(here, (*names, "r4")) as voters:
        drip = voters.throttled_step(load)
        for name, slot in (("r1", "0/1"), ("r2", "0/2"), ("r2", "1/2"), ("r3", "0/1"), ("r4", "0/1")):
            voters.start(name, "--slot", slot).wait_for_line("ready", drip)
        voters.await_blocks(5, load, "of the first voters")
        config = voters.config("r4")
        here.finality("site", "voters", "r2", "r3", "r9", "r8", "--wait", "60", config=config).assert_exits(1, drip)
        _told(here, config, 0, "site", "voters", "r2", "r3", "r4", "--wait", "120")
        voters.running["r1"].stop()
        voters.await_blocks(3, load, "of the new voters")
        append_command(
            here.kafka,
            here.site.names,
            lambda epoch, number: CommandRecord(epoch, number, "fold", fold=FOLD_VERSION),
        )
        until(
            lambda: {view.tip.fold for view in here.watch.views.values()} == {FOLD_VERSION},
            "the new version to rule",
            lambda: (drip(), here.watch.read()),
            180,
        )
        load.each = 50
        here.await_outcomes(work, load, 180)
        document = json.loads(_told(here, config, 0, "site", "status", "--json"))
        assert faults_of("site-status", document) == []
        site = document["sites"][0]
        assert site["fold"] == FOLD_VERSION
        assert site["quorum"] == 2
        assert site["unreachable"] == []
        assert [row["voter"] for row in site["voters"]] == ["r2", "r3", "r4"]
        assert any(row["lives"] for row in site["voters"])
    here.voters = ("r2", "r3", "r4")
    here.judge(work)


@pytest.mark.parametrize("count", [3, pytest.param(20, marks=pytest.mark.release)])
def test_leader_changes_after_a_clean_stop_and_after_a_kill(case: Callable[..., Case], count: int) -> None:
    """Times are printed, and bounded only so far as a busy machine allows."""
    names = ("r1", "r2", "r3")
    work = Workload(borg_rows(300 + 100 * count))
    here = case(voters=names, partitions=1)
    load = here.feed_load(work, each=1)
    with Voters(here, names, lease_ms=5_000) as voters:
        voters.start_all(names)
        drip = voters.throttled_step(load)
        voters.await_blocks(3, load)
        for how in ("clean stop", "kill"):
            took = []
            for _ in range(count):
                leader = voters.leader()
                began = time.monotonic()
                (voters.running[leader].kill if how == "kill" else voters.running[leader].stop)()
                if how == "clean stop":
                    began = time.monotonic()
                until(lambda gone=leader: voters.leader() != gone, "another leader", drip, 180)
                took.append(time.monotonic() - began)
                voters.start(leader).wait_for_line("ready", drip)
                voters.await_blocks(2, load)
            marks = quantiles(took, n=20, method="inclusive")
            print(f"leader change after a {how}: p50 {marks[9]:.2f} s, p95 {marks[18]:.2f} s over {count}")
        load.each = 50
        here.await_outcomes(work, load, 180)
    here.judge(work)

"""Three brokers, each killed with -9 in turn and started again, under load on the whole line: nothing is lost.

All topics lie on the same cluster, and so do the coordinators of ingest's group and of the projector's transactions.
Ingest, three voters and a projector run throughout. A process that a supervisor would start again (ingest ends when it
is in doubt) is started again here.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ResourceType,
)

from finality.core.names import PLAIN_TOPICS
from finality.kafka.client.connection import open_admin
from finality.lab.stack import Stack
from support.cases.case_fixtures import case_with_broker_restart
from support.cases.fault_case import Case
from support.cases.plain_topics import await_output_topics
from support.cases.running import Running
from support.cases.workload import Workload, borg_rows
from support.waiting import until


@pytest.fixture
def whole(stack3: Stack, tmp_path: Path) -> Iterator[Case]:
    """A case on three brokers, all of which are running when it is over."""
    with case_with_broker_restart(stack3, tmp_path, voters=("r1", "r2", "r3")) as here:
        yield here


@pytest.mark.release
@pytest.mark.parametrize("rounds", [5])
def test_each_broker_dies_in_turn_and_nothing_is_lost(whole: Case, stack3: Stack, rounds: int) -> None:
    here = whole
    work = Workload(borg_rows(1_000 * rounds))
    load = here.raw_load(work, each=1)
    voters = [here.launch("reconciler", "--replica", name) for name in ("r1", "r2", "r3")]
    ingest: list[Running] = [here.launch("ingest")]
    projector = here.launch("projector")
    for one in (*voters, *ingest, projector):
        one.wait_for_line("ready")

    def drip() -> None:
        load.step(limit=len(work.rows) - 200)  # the last ones come when all brokers are back
        if ingest[-1].code is not None:
            assert ingest[-1].code == 3, f"{ingest[-1]} ended"
            ingest.append(here.launch("ingest"))

    def more_blocks() -> bool:
        here.watch.read()
        return here.watch.blocks >= wanted

    wanted = 20
    until(more_blocks, "the first blocks", drip)
    silences = []
    for broker in stack3.brokers() * rounds:
        until(here.is_in_sync, "three replicas in sync", drip)
        here.watch.longest_silence_s = 0.0
        broker.kill()
        wanted = here.watch.blocks + 20
        until(more_blocks, lambda: f"blocks without {broker.name}; {voters[0]}; {ingest[-1]}", drip)  # noqa: B023
        broker.start(deadline_s=120)
        wanted = here.watch.blocks + 5
        until(more_blocks, "blocks after its return", drip)
        silences.append(here.watch.longest_silence_s)
    until(here.is_in_sync, "three replicas in sync", drip)
    for service in (*voters, projector):
        assert service.code is None, f"{service} gave up"
    load.each = 100
    here.await_outcomes(work, load)
    print(f"longest silence by broker killed: {', '.join(f'{row:.1f} s' for row in silences)}; ingest x{len(ingest)}")
    verdict = here.judge(work)
    here.launch("projector")
    await_output_topics(here)
    print(f"ignored {dict(verdict.ignored)}, dropped {dict(verdict.dropped)}")


@pytest.mark.parametrize("seconds", [12.0, pytest.param(90.0, marks=pytest.mark.release)])
def test_too_few_in_sync_replicas_only_delay_outcomes(whole: Case, stack3: Stack, seconds: float) -> None:
    """Log and plain topics ask for three replicas, and two are there: nothing is taken until the third one is back."""
    here = whole
    work = Workload(borg_rows(1_000))
    load = here.feed_load(work, each=5)
    voters = [here.launch("reconciler", "--replica", name) for name in ("r1", "r2", "r3")]
    projector = here.launch("projector")
    for one in (*voters, projector):
        one.wait_for_line("ready")
    client = open_admin(here.kafka, "test")
    wanted = [ConfigEntry("min.insync.replicas", "3", incremental_operation=AlterConfigOpType.SET)]
    names = [here.site.names.topic(kind) for kind in ("log", *PLAIN_TOPICS)]
    until(here.is_in_sync, "three replicas in sync")
    for future in client.incremental_alter_configs(
        [ConfigResource(ResourceType.TOPIC, name, incremental_configs=wanted) for name in names]
    ).values():
        future.result(60)

    def blocks() -> int:
        here.watch.read()
        return here.watch.blocks

    until(lambda: blocks() > 10, "the first blocks", load.step)
    broker = stack3.brokers()[-1]
    broker.kill()
    until(lambda: not here.is_in_sync(), "a replica out of sync", load.step)
    short = blocks()
    over = time.monotonic() + seconds
    until(lambda: time.monotonic() > over, "the end of the fault", load.step, timeout_s=seconds + 60)
    assert blocks() <= short + 2 * here.site.genesis.partitions, "blocks were taken by two replicas"
    broker.start(deadline_s=120)
    here.await_outcomes(work, load)
    for service in (*voters, projector):
        assert service.code is None, f"{service} gave up"
    verdict = here.judge(work)
    here.launch("projector")
    await_output_topics(here)
    print(f"ignored {dict(verdict.ignored)} after {seconds:g} s with too few replicas")
    assert verdict.ignored.total() < 100, "blocks were appended over and over"

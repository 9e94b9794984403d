"""Ingest and projector stopped by SIGSTOP in the middle of a batch, for longer than every time-out that concerns them.

Others take over meanwhile: the consumer group gives the sleeper's partitions away, the transaction is fenced. When the
sleepers wake up they finish what they had begun, and none of it may count twice.
"""

from __future__ import annotations

import signal
import time
from collections.abc import Callable

from support.cases.fault_case import Case
from support.cases.plain_topics import await_output_topics
from support.cases.workload import Workload, borg_rows
from support.waiting import until

PAUSE_S = 15.0  # a group gives a silent member up after 10 s, a projector its transaction


def test_suspended_services_duplicate_nothing_when_they_resume(case: Callable[..., Case]) -> None:
    here = case()
    load = here.raw_load(Workload(borg_rows(20_000)), each=2)
    here.launch("reconciler")
    first = here.launch("ingest")
    projector = here.launch("projector", "--at", "plain.submit:9:stop")
    projector.wait_until_suspended(meanwhile=load.step)
    first.stop()
    ingest = here.launch("ingest", "--at", "ingest.flush:9:stop")
    ingest.wait_until_suspended(meanwhile=load.step)
    sleepers = (ingest, projector)
    stopped = time.monotonic()
    here.watch.read()
    blocks = here.watch.blocks
    others = [here.launch("ingest"), here.launch("projector")]

    def took_over() -> bool:
        here.watch.read()
        return here.watch.blocks > blocks + 20 and time.monotonic() - stopped > PAUSE_S

    until(took_over, lambda: f"blocks while {ingest} sleeps", load.step)
    for sleeper in sleepers:
        sleeper.signal(signal.SIGCONT)
    blocks = here.watch.blocks
    until(lambda: took_over() and here.watch.blocks > blocks + 20, "blocks after they woke up", load.step)
    work = Workload(load.items[: load.sent])
    here.await_outcomes(work)
    for one in others:
        assert one.code is None, f"{one} gave up"
    for sleeper in sleepers:
        assert sleeper.code in (None, 3, 5), f"{sleeper} ended with {sleeper.code}"
    here.judge(work)
    here.launch("projector")
    await_output_topics(here)

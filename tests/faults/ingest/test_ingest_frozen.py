"""Several ingest processes share the sources: two freeze for longer than the group waits, come back, and one is killed.

A frozen process wakes with a batch that others have long written. What it still sends lies beside theirs, and the fold
takes each record once.
"""

from __future__ import annotations

import signal
from collections.abc import Callable

from support.cases.fault_case import Case
from support.cases.running import Running
from support.cases.workload import Load, Workload, borg_rows
from support.waiting import until


def _writes_on(here: Case, load: Load, limit: int, member: Running) -> None:
    """Wait until more of the sources has reached the input, sending up to `limit` rows."""
    before = here.events()
    until(
        lambda: here.events() > before + 20,
        lambda: f"input after a rebalance; {member}",
        lambda: load.step(limit),
    )


def test_frozen_and_killed_members_lose_and_double_count_no_event(case: Callable[..., Case]) -> None:
    work = Workload(borg_rows(1_000))
    here = case(log_time="events")
    load = here.raw_load(work, each=1)
    share = len(work.rows) // 8  # each phase has rows of its own, however long it takes
    first = here.launch("ingest", "--session-ms", "6000", "--at", "ingest.append:60:stop")
    first.wait_until_suspended(meanwhile=lambda: load.step(share))
    second = here.launch("ingest", "--session-ms", "6000", "--at", "ingest.commit:1:stop")
    second.wait_until_suspended(meanwhile=lambda: load.step(2 * share))
    third = here.launch("ingest", "--session-ms", "6000")
    _writes_on(here, load, 4 * share, third)
    for woken in (first, second):
        woken.signal(signal.SIGCONT)
    _writes_on(here, load, 5 * share, first)
    third.kill()
    _writes_on(here, load, 6 * share, second)
    here.launch("reconciler")
    load.each = 100
    here.await_outcomes(work, load)
    for woken in (first, second):
        assert woken.code is None, f"{woken} ended"
    dropped = here.judge(work).dropped
    print(f"dropped on the way: {dict(dropped)}")
    assert dropped["repeat"] > 0, "what the frozen ones held was written by others too"

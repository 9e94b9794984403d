"""The whole Borg trace through quorums of every size: each of the 54,042 outcomes is what the rows say.

The small version is also held against the independent refold; for the whole trace `finality demo` does that.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import cache

import pytest

from finality.verify import check_outcomes
from support.cases.fault_case import Case
from support.cases.voters import Voters
from support.cases.workload import Workload, borg_rows
from support.waiting import until

JOBS = 54_042


@cache
def _work(jobs: int) -> Workload:
    return Workload(borg_rows(jobs))


def _is_said(here: Case, work: Workload) -> bool:
    """The log was read as far as it goes, and says of every job what it must come to."""
    before = here.watch.blocks
    here.watch.read()
    return here.watch.blocks == before and not check_outcomes(work.outcomes, here.watch.latest_outcomes)


@pytest.mark.parametrize(
    ("count", "jobs"),
    [(3, 1_000), *[pytest.param(count, JOBS, marks=pytest.mark.release) for count in (1, 3, 5, 7)]],
)
def test_every_quorum_size_gives_the_known_borg_outcomes(case: Callable[..., Case], count: int, jobs: int) -> None:
    names = tuple([f"r{number}" for number in range(1, count + 1)])
    work = _work(jobs)
    here = case(voters=names, partitions=4, log_time="events")
    load = here.feed_load(work, each=2_000)
    with Voters(here, names) as voters:
        voters.start_all(names)
        began = time.monotonic()
        while not load.is_done:
            load.step()
            here.flush()  # or the last records would grow too old in the producer of a slow machine
        until(lambda: _is_said(here, work), "every outcome", timeout_s=900)
        seconds = time.monotonic() - began
        assert [key for key in voters.alerts() if key[0] == "QUARANTINED"] == []
    if jobs < JOBS:
        here.judge(work)
    certified = sum(view.tip.index for view in here.watch.views.values())
    print(f"{count} voters: {len(work.outcomes):,} outcomes in {seconds:.1f} s, {certified:,} entries certified")

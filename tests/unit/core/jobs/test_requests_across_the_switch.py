"""A job that waits for a rerun while its site switches to fold version 7 gets all of its reruns."""

import pytest

from finality.core.log.genesis import FOLD_VERSION
from support.histories.small_partition import Partition

RERUN = {"action": "rerun", "budget": 2, "backoff": "10ns", "expires": "1000ns"}
STEPS = 9


def played(first, switch_before, outcome):
    """The first attempt and its first rerun miss. Each step after the first request may follow the switch."""
    limit = {"deadline": "50ns"} if outcome == "EXPIRED" else {}
    partition = Partition({"settle": "5ns", "compensations": [RERUN | {"on": outcome}], **limit}, fold=first)

    def report(phase, attempt, start):
        partition.event(phase, attempt=attempt, start=start, at=partition.time)

    def miss(attempt, start):
        if outcome == "VIOLATED":
            report("FAILED", attempt, start)
        wait(60)

    def wait(steps):
        for _ in range(steps):
            partition.tick()

    wait(1)
    report("RUNNING", 1, 1)
    miss(1, 1)
    steps = [
        lambda: wait(39),
        lambda: report("RUNNING", 2, 100),
        lambda: partition.event("RUNNING", attempt=1, start=1, at=1),
        lambda: wait(10),
        lambda: miss(2, 100),
        lambda: wait(30),
        lambda: report("RUNNING", 3, 200),
        lambda: wait(10),
        lambda: report("SUCCEEDED", 3, 200),
    ]
    assert len(steps) == STEPS
    for number, step in enumerate(steps):
        if number == switch_before:
            partition.command(op="fold", fold=FOLD_VERSION)
        step()
    wait(100)
    return partition


@pytest.mark.parametrize("outcome", ["VIOLATED", "EXPIRED"])
@pytest.mark.parametrize("first", [3, 4, 5, 6, 7])
def test_the_second_rerun_satisfies_the_job_wherever_the_switch_falls(first, outcome):
    # Version 3 gives a retry no deadline of its own, so it would expire the job by itself in the last two steps.
    for place in range(STEPS - 2 * ((first, outcome) == (3, "EXPIRED"))):
        partition = played(first, place, outcome)
        assert [entry["attempt"] for entry in partition.entries if entry["kind"] == "command"] == [1, 2], place
        assert partition.outcomes() == ["outcome SATISFIED"], place

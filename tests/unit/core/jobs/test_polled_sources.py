"""In both implementations of the fold, a time limit of a polled source waits until a poll has read past it."""

import json

import pytest

from finality.core.records import TICK
from support.histories.long_partition import HOUR, MINUTE, SECOND, START, LongPartition, key

JOB = key(1)
LIMIT = START + 10 * MINUTE
FINISH = {"metrics": {"finality.finish_by": str(LIMIT // SECOND)}}
LIMITS = {
    "deadline": ({"deadline": "10m"}, {}),
    "slot": ({"deadline": "11m", "expect": {"cron": "0 * * * *"}}, {"slot": START - MINUTE}),
    "finishBy": ({"expect": {"cron": "0 0 * * *", "finishBy": "09:00"}}, FINISH),
    "latency": ({"limits": {"latency": "10m"}}, {}),
    "runTime": ({"limits": {"runTime": "10m"}}, {}),
}


def tick(part, duration_ns, polled):
    """Fold a tick, compare the states of both implementations, and continue from the exported one."""
    part.time += duration_ns
    part.record(TICK, json.dumps({"at": str(part.time), "polled": polled}).encode())
    assert sorted(part.state.items()) == sorted(part.second.items())
    part.restart()


def read_until(part, until_ns, duration_ns=5 * SECOND):
    tick(part, duration_ns, [["default/s", str(until_ns)]])


def is_miss(part, job):
    last = part.last(job)
    return last.get("outcome") == "EXPIRED" or "OVERDUE" in last.get("marks", ())


@pytest.mark.parametrize("name", LIMITS)
def test_a_limit_waits_for_the_poll_of_its_own_source(name):
    spec, fields = LIMITS[name]
    part = LongPartition({"settle": "none", **spec})
    jobs = (JOB, key("hung"), key(1, "other"))
    for job in jobs:
        part.event("RUNNING", job, created=START, start=START, at=START)
        part.event("", job, **fields)
    read_until(part, START)
    read_until(part, LIMIT - 1, HOUR)
    assert [is_miss(part, job) for job in jobs] == [False, False, True]
    part.event("SUCCEEDED", JOB, end=LIMIT, at=LIMIT)
    read_until(part, LIMIT + 1)
    assert part.outcomes(JOB) == ["outcome SATISFIED"]
    assert is_miss(part, key("hung"))


def test_a_further_attempt_waits_for_the_poll():
    part = LongPartition({"settle": "none", "limits": {"runTime": "10m"}})
    part.event("SUCCEEDED", JOB, start=START - MINUTE, end=START - SECOND, attempt=1)
    part.event("RUNNING", JOB, start=START, at=START, attempt=2)
    read_until(part, LIMIT - 1, HOUR)
    assert not is_miss(part, JOB)
    read_until(part, LIMIT + 1)
    assert is_miss(part, JOB)


def test_a_failure_settles_without_waiting():
    part = LongPartition({"settle": "5s", "deadline": "10m"})
    part.event("FAILED", JOB, start=START, end=START)
    read_until(part, 1)
    read_until(part, 1)
    assert part.outcomes(JOB) == ["outcome VIOLATED"]


def test_the_wait_lasts_through_ticks_that_say_nothing_and_ends_with_the_collector():
    part = LongPartition({"deadline": "10m"})
    part.event("RUNNING", JOB, start=START)
    read_until(part, START)
    part.wait(HOUR)
    assert not is_miss(part, JOB)
    read_until(part, 0)
    assert is_miss(part, JOB)
    assert part.state.polled == {}


@pytest.mark.parametrize("times", [{}, {"start": START + 100 * HOUR}])
def test_a_deadline_does_not_wait_for_a_time_that_is_unknown_or_far_ahead(times):
    part = LongPartition({"deadline": "10m"})
    part.event("RUNNING", JOB, **times)
    read_until(part, START)
    part.wait(10 * MINUTE)
    assert is_miss(part, JOB)


@pytest.mark.parametrize(
    ("fold", "polled"),
    [
        (6, []),
        (6, [["default/s", "1"]]),
        *((7, [["default/s", until]]) for until in ("-1", "01", "", 1, str(START + HOUR))),
        *((7, value) for value in (None, {}, [["default/s"]], [["\n", "1"]], [["s" * 513, "1"]], [["s", "1"]] * 101)),
    ],
)
def test_a_tick_with_an_invalid_list_is_ignored(fold, polled):
    part = LongPartition(fold=fold)
    tick(part, SECOND, polled)
    assert part.state.log_time == START
    assert part.state.polled == {}

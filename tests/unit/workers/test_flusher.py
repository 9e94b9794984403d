"""Comparing goes on while the fold does: what moves meanwhile is neither forgotten nor taken as it is now."""

from __future__ import annotations

import json

import pytest

from finality.core.interfaces import NoStepHook
from finality.core.jobs.state import State
from finality.core.log.accept_blocks import encode_log_record
from finality.core.quorum.check_saved_state import commit_of, restore_state
from finality.core.quorum.replica import Replica
from finality.core.quorum.state_topic import CommitRecord
from finality.core.records import EVENT, GENESIS, KIND, Record
from finality.workers.reconciler.flusher import Flusher
from support.histories.logs import PRIMARY, LogWriter, two_sites
from support.histories.state_topic import StateTopic

GENESIS_VALUE = two_sites()  # a digest after every fourth record


def event(job: str, phase: str) -> Record:
    """An event of a job."""
    value = {"job": f"t/s/i/k/{job}", "at": "1", "phase": phase}
    return Record(0, 0, None, json.dumps(value).encode(), ((KIND, EVENT),))


def publish(replica: Replica) -> None:
    """Certify all that was computed."""
    writer = LogWriter(replica)
    if not replica.tip.term:
        assert replica.read_log(Record(0, 0, None, encode_log_record(writer.leader(PRIMARY)), ()))
    while (block := writer.block(100)) is not None:
        assert replica.read_log(Record(0, 1, None, encode_log_record(block), ()))


@pytest.mark.parametrize("steps", range(1, 6))
def test_a_job_that_ends_while_items_are_compared_is_flushed_as_it_was(steps: int) -> None:
    """One item is compared in each step; after some of them an open job becomes a finished one."""
    replica = Replica(GENESIS_VALUE, 0, PRIMARY)
    replica.feed(Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),)))
    for record in (event("done", "SUCCEEDED"), event("open", "RUNNING"), event("other", "RUNNING")):
        replica.feed(record)
    assert replica.marker is not None
    topic = StateTopic()
    flusher = Flusher(replica, topic.open, NoStepHook(), 0, slice_items=1)
    for _ in range(steps):
        flusher.step(True, 0)
    replica.feed(event("open", "SUCCEEDED"))
    publish(replica)
    for _ in range(10):
        flusher.step(True, 0)
        assert topic.sink is not None
        topic.sink.end()
    contents = topic.contents()
    marker = commit_of(contents, GENESIS_VALUE, 0)
    assert isinstance(marker, CommitRecord)
    state = restore_state(contents, GENESIS_VALUE, marker)
    assert isinstance(state, State)
    assert sorted(state.jobs) == ["t/s/i/k/open", "t/s/i/k/other"]

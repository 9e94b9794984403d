"""The lag watch holds log time until the offsets of ingest are committed, so a refused commit must be repeated."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from finality.core.errors import DependencyError, Retry
from finality.core.interfaces import Delivery, NoStepHook, RawRecord, SourcePartition
from finality.core.records import Record
from finality.workers.ingest.loop import Ingest

PLACE = SourcePartition("raw.canonical", "id", 0)


class Group:
    """A member that holds one partition, in a group that refuses commits while it rebalances."""

    def __init__(self):
        self.is_rebalancing = True
        self.offsets = []
        self.records = []
        self.gained = [(PLACE, 0)]
        self.lost = []

    def poll(self, limit, timeout_s):
        records, self.records = self.records, []
        return records

    def opened(self):
        gained, self.gained = self.gained, []
        return gained

    def closed(self):
        lost, self.lost = self.lost, []
        return lost

    def commit(self, offsets):
        if self.is_rebalancing:
            raise Retry("the group is rebalancing")
        self.offsets += offsets


def after_refused_commits(records):
    group = Group()
    appender = Mock(poll=lambda: [Delivery(0, 0, 0, "")])
    clock = Mock(monotonic_ns=lambda: 0, wall_ns=lambda: 0)
    ingest = Ingest(group, appender, 1, lambda topic, value, headers: None, clock, NoStepHook())
    for offset in range(records):
        group.records = [RawRecord(PLACE, Record(0, offset, None, b"{}", ()))]
        ingest.step()
    assert ingest.counts["commit_retry"] >= records
    return group, ingest


def test_a_refused_commit_is_repeated_although_no_further_record_arrives():
    group, ingest = after_refused_commits(2)
    group.is_rebalancing = False
    for _ in range(3):
        ingest.step()
    assert group.offsets == [(PLACE, 2)]


def test_a_refused_commit_is_forgotten_when_another_member_gets_the_partition():
    group, ingest = after_refused_commits(1)
    group.lost = [PLACE]
    ingest.step()
    group.is_rebalancing = False
    ingest.step()
    assert group.offsets == []


def test_a_commit_is_also_repeated_after_an_error_that_ends_the_step(monkeypatch):
    group, ingest = after_refused_commits(1)
    with monkeypatch.context() as outage:
        outage.setattr(group, "commit", Mock(side_effect=DependencyError("no broker responds")))
        with pytest.raises(DependencyError):
            ingest.step()
    group.is_rebalancing = False
    ingest.step()
    assert group.offsets == [(PLACE, 1)]

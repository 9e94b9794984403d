"""The lease, on a topic in memory whose writes can arrive late."""

from __future__ import annotations

from random import Random

import pytest

from finality.core.interfaces import End
from finality.core.notes import Notes
from finality.core.records import Record
from finality.kafka.lease import Lease


class Topic:
    def __init__(self):
        self.records = []
        self.end = 0
        self.now = 0

    def monotonic_ns(self):
        return self.now

    def run(self, seconds, *processes):
        """Returns which of the processes hold the lease in the end."""
        for _ in range(seconds * 2):
            self.now += 500_000_000
            held = [one.lease.is_held() for one in processes]
            assert sum(held) <= 1
            for one in processes:
                one.writer.flush(0)
        return held


class Process:
    def __init__(self, topic):
        self.topic = topic
        self.is_cut = False
        self._next = 0
        self._end = None
        self.writer = Writer(self)
        self.lease = Lease(b"lease/test", lambda: self, self.writer, topic)

    def poll(self, limit, timeout_s):
        if self.is_cut:
            return []
        found = [row for row in self.topic.records if row.offset >= self._next]
        self._next, self._end = self.topic.end, End(self.topic.end, self.topic.now)
        return found

    def position(self, partition):
        return self._next

    def end(self, partition):
        return self._end

    def close(self):
        pass


class Writer:
    poll = close = list

    def __init__(self, process):
        self._process = process
        self._queued = []

    def append(self, partition, key, value, headers):
        self._queued.append((key, value))

    def flush(self, timeout_s):
        topic = self._process.topic
        while self._queued and not self._process.is_cut:
            topic.records.append(Record(0, topic.end, *self._queued.pop(0), ()))
            topic.end += 1


@pytest.fixture
def pair():
    topic = Topic()
    first = Process(topic)
    second = Process(topic)
    assert topic.run(65, first, second) == [True, False]
    return topic, first, second


def test_a_single_holder_writes_one_record_that_is_not_replicated():
    topic = Topic()
    notes = Notes()
    assert topic.run(600, Process(topic)) == [True]
    (record,) = topic.records
    notes.read("primary", record.key, record.value)
    assert notes.lacking("dr", 0) == notes.lacking("primary", 0) == {}


def test_a_clean_stop_hands_over_at_once(pair):
    topic, first, second = pair
    first.lease.close()
    assert topic.run(1, first, second) == [False, True]


def test_a_restart_after_a_kill_takes_ten_seconds(pair):
    topic, _, _ = pair
    del topic.records[:-1]  # compaction
    again = Process(topic)
    assert topic.run(7, again) == [False]
    assert topic.run(3, again) == [True]


@pytest.mark.parametrize("is_cut", [False, True])
def test_a_paused_holder_is_replaced_and_does_not_act_when_it_wakes(pair, is_cut):
    topic, first, second = pair
    assert topic.run(30, second) == [True]
    first.is_cut = is_cut
    assert not first.lease.is_held()
    first.lease.close()
    first.is_cut = False
    assert topic.run(60, first, Process(topic), second) == [False, False, True]


def test_lease_holder_pauses_during_kafka_outage(pair):
    topic, first, second = pair
    first.is_cut = second.is_cut = True
    assert topic.run(60, first, second) == [False, False]
    first.is_cut = second.is_cut = False
    assert topic.run(3, first, second) == [True, False]


@pytest.mark.parametrize("seed", range(20))
def test_pauses_partitions_and_late_writes_never_give_two_holders(seed):
    topic = Topic()
    dice = Random(seed)
    processes = [Process(topic) for _ in range(3)]
    for _ in range(80):
        for one in processes:
            one.is_cut = dice.random() < 0.3
        topic.run(dice.choice((1, 5, 9, 25)), *dice.sample(processes, dice.randint(1, 3)))
    for one in processes:
        one.is_cut = False
    assert any(any(topic.run(1, *processes)) for _ in range(30))

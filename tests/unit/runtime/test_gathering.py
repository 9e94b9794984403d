"""Steady traffic is read in few batches, and neither a lone record nor a backlog waits."""

from __future__ import annotations

from finality.runtime.read_batching import gathering


class Topic:
    """A reader in simulated time. Each record is the time at which it arrives."""

    trouble = "none"

    def __init__(self, arrivals):
        self.arrivals = list(arrivals)
        self.now = 0.0

    def sleep(self, seconds):
        self.now += seconds

    def hurry(self):
        self.is_hurried = True

    def poll(self, limit, timeout_s):
        self.now = min(max(self.now, self.arrivals[0]), self.now + timeout_s)
        found = [at for at in self.arrivals[:limit] if at <= self.now]
        del self.arrivals[: len(found)]
        return found


def read(arrivals):
    """For each batch, how long each of its records waited."""
    topic = Topic(arrivals)
    batches = []
    reader = gathering(topic, 0.1, lambda: topic.now, topic.sleep)
    assert reader.trouble == "none"
    while topic.arrivals:
        before = topic.now
        if records := reader.poll(100, 0.03):
            batches.append([topic.now - at for at in records])
        assert topic.now - before < 0.0301
    assert sum(map(len, batches)) == len(arrivals)
    return batches


def test_steady_traffic_comes_in_one_batch_for_each_interval():
    batches = read([number / 200 for number in range(2_000)])
    assert 100 <= len(batches) <= 117
    assert max(map(max, batches)) < 0.101


def test_occasional_records_and_short_bursts_do_not_wait():
    assert read([second + step / 1000 for second in range(5) for step in range(4)]) == [[0]] * 20


def test_a_backlog_does_not_wait():
    assert max(map(max, read([0.0] * 5_050))) == 0


def test_a_hurried_reader_hands_out_the_next_batches_at_once():
    topic = Topic([number / 200 for number in range(2_000)])
    reader = gathering(topic, 0.1, lambda: topic.now, topic.sleep)
    while topic.now < 5:
        reader.poll(100, 0.03)
    reader.hurry()
    before = topic.now
    assert all(reader.poll(100, 0.03) for _ in range(10))
    assert topic.now - before < 0.051
    assert topic.is_hurried

"""The writer of source events, with producers that fail or fill up."""

from __future__ import annotations

import pytest

from finality.core.errors import DependencyError, Retry
from finality.core.interfaces import Delivery
from finality.kafka.event_writer import EventWriter


class Producer:
    """Its queue holds two records."""

    def __init__(self, error="", unanswered=0):
        self.error = error
        self.unanswered = unanswered
        self.queue = []
        self.sent = []
        self.is_closed = False

    def append(self, partition, key, value, headers):
        if len(self.queue) == 2:
            raise Retry("full")
        self.queue.append(value)

    def flush(self, timeout_s):
        return self.unanswered

    def poll(self):
        queue, self.queue = self.queue, []
        self.sent += queue
        return [Delivery(0, 0, 0, self.error) for _ in queue]

    def close(self):
        self.is_closed = True


@pytest.mark.parametrize(("fault", "text"), [({"error": "denied"}, "denied"), ({"unanswered": 1}, "no response")])
def test_a_retry_uses_a_new_producer_and_waits_when_its_queue_is_full(fault, text):
    broken = Producer(**fault)
    working = Producer()
    writer = EventWriter("events", [(working, 3), (broken, 3)].pop, 1)
    writer.write(b"job", b"1")
    with pytest.raises(DependencyError, match=f"topic events .{text}"):
        writer.flush()
    for value in (b"1", b"2", b"3"):
        writer.write(b"job", value)
    writer.flush()
    assert (broken.is_closed, working.sent, writer.written) == (True, [b"1", b"2", b"3"], 3)

"""What a topic's watch makes of answers that are none: no fault, no end, and it asks again."""

from __future__ import annotations

from concurrent.futures import Future
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest

from finality.core.errors import IntegrityFault
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.watch import TopicWatch, topic_ids

NOWHERE = KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"})


class _Clock:
    def wall_ns(self) -> int:
        return 1

    def monotonic_ns(self) -> int:
        return 1


class _Answer(NamedTuple):
    offset: int


def _answered(offset: int) -> Future[Any]:
    future: Future[Any] = Future()
    future.set_result(_Answer(offset))
    return future


def _watch_told(ends: list[int], position: int) -> TopicWatch:
    """A watch that was given these answers in turn, each asked when the reader stood at `position`."""
    watch = TopicWatch(NOWHERE, "a-topic", [0], _Clock(), "read_uncommitted")
    watch._next_ends = watch._next_id = 2**62  # asks nothing by itself
    for end in ends:
        watch._asked_ends = (1, {0: position}, {0: _answered(end)})
        fault = watch.tick({0: position})
        if fault is not None:
            raise fault
    return watch


def test_invalid_offset_from_dying_broker_is_ignored() -> None:
    """librdkafka gives offset -1001 then, and no error; read as an end it would be LOG_SHRUNK and halt a service."""
    watch = _watch_told([-1001] * 5, 10)
    assert watch.ends == {}
    assert _watch_told([-1001, 12, -1001], 10).ends[0].offset == 12


def test_end_offset_below_position_is_a_fault_when_seen_twice() -> None:
    assert _watch_told([9], 10).ends == {}
    assert _watch_told([9, -1001, 10], 10).ends[0].offset == 10
    with pytest.raises(IntegrityFault, match="LOG_SHRUNK"):
        _watch_told([9, -1001, 9], 10)


def _described(topic_id: str) -> Future[Any]:
    future: Future[Any] = Future()
    future.set_result(SimpleNamespace(topic_id=topic_id, partitions=[0]))
    return future


@pytest.mark.parametrize(("first", "faults"), [("A" * 22, 0), ("b" * 22, 1)])
def test_late_topic_id_is_adopted_and_changed_id_is_a_fault(first: str, faults: int) -> None:
    """A cluster that gave none may get them by an upgrade; its first answers say so with an id of zeros."""
    watch = _watch_told([], 0)
    watch.topic_id = topic_ids(_described(first).result())[0]
    found = []
    for answer in ("A" * 22, "c" * 22, "A" * 22, "c" * 22, "c" * 22):
        watch._asked_id = _described(answer)
        found.append(watch.tick({0: 0}))
    assert [type(fault) for fault in found if fault] == [IntegrityFault] * faults

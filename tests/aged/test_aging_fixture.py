"""The aging fixture deletes what retention would delete, and nothing else."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from finality.kafka.client.read_to_end import start_offsets
from support.cases.fault_case import Case
from support.servers.aging import age, mark
from support.servers.kafka_case import KafkaCase

pytestmark = pytest.mark.release


def test_each_topic_loses_its_old_records_on_its_own_day(case: Callable[..., Case], kafka: KafkaCase) -> None:
    here = case(partitions=1)
    names = here.site.names
    watched = [names.raw("google-borg"), names.topic("input"), names.topic("log"), names.control]
    for topic in watched[0], watched[2]:
        kafka.fill(topic, [b"old"])  # The input and control topics already hold the genesis.
    old = mark(here.site)
    for topic in watched[:3]:
        kafka.fill(topic, [b"recent"])

    def firsts(day: int) -> list[int]:
        age(here.site, day, old)
        return [start_offsets(here.kafka, topic)[0] for topic in watched]

    assert firsts(7) == [0, 0, 0, 0]
    assert firsts(8) == firsts(400) == [1, 1, 0, 0]
    assert firsts(401) == [1, 1, 1, 0]
    assert age(here.site, 8)[names.topic("input"), 0] == 2

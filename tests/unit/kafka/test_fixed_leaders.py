"""Offset lookups cache the leaders only while no partition has a second replica, and only until one fails."""

from concurrent.futures import Future
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.kafka.client.offset_lookup import LATEST, OffsetLookup

UNKNOWN = KafkaError(KafkaError._UNKNOWN_PARTITION)


def answer(error=None):
    return [SimpleNamespace(topic="log", partition=0, offset=5, error=error)]


class Lookup:
    def __init__(self):
        self.asking = Mock(**{"poll.return_value": None, "offsets_for_times.return_value": answer()})
        self.caching = Mock(**{"poll.return_value": None, "offsets_for_times.return_value": answer()})
        self._lookup = OffsetLookup(lambda *_: self.asking, open_for_fixed=lambda *_: self.caching)

    def describe(self, replicas):
        described = Future()
        partition = SimpleNamespace(id=0, leader=SimpleNamespace(id=1), replicas=[None] * replicas)
        described.set_result(SimpleNamespace(name="log", partitions=[partition]))
        self._lookup.leaders.learn(described)

    def ask(self):
        """Return how many lookups each of the two consumers has made by now."""
        self._lookup.request([("log", 0)], LATEST, "read_uncommitted", 60)["log", 0].exception(60)
        return self.asking.offsets_for_times.call_count, self.caching.offsets_for_times.call_count


def test_the_leaders_are_cached_from_the_first_description_until_one_shows_a_second_replica():
    lookup = Lookup()
    assert lookup.ask() == (1, 0)
    lookup.describe(replicas=1)
    assert lookup.ask() == (1, 1)
    lookup.describe(replicas=3)
    lookup.describe(replicas=1)
    assert lookup.ask() == (2, 1)


@pytest.mark.parametrize(("result", "refreshes"), [(answer(), 0), (answer(UNKNOWN), 1), (KafkaException(UNKNOWN), 1)])
def test_a_failed_lookup_refreshes_the_cached_leaders(result, refreshes):
    lookup = Lookup()
    lookup.describe(replicas=1)
    lookup.ask()
    lookup.caching.list_topics.reset_mock()
    lookup.caching.offsets_for_times.side_effect = [result]
    lookup.ask()
    assert lookup.caching.list_topics.call_count == refreshes

"""An offset lookup during an outage must not keep its caller alive. The leak is in the library, so this uses it."""

import gc
import socket
import weakref
from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException

from finality.kafka.client.offset_lookup import LATEST, OffsetLookup


class TimingOut(Consumer):
    """Its lookups fail as if a known leader had frozen. The refresh of the metadata then really fails."""

    def offsets_for_times(self, partitions, timeout):
        raise KafkaException(KafkaError(KafkaError._TIMED_OUT))


class Caller:
    def time_out(self, lookup):
        (answer,) = lookup.request([("a-topic", 0)], LATEST, "read_committed", 0.1).values()
        with pytest.raises(KafkaException, match="_TIMED_OUT"):
            answer.result(30)


def test_a_caller_whose_lookup_timed_out_is_freed():
    with socket.create_server(("127.0.0.1", 0)) as frozen_broker:
        options = {"bootstrap.servers": f"127.0.0.1:{frozen_broker.getsockname()[1]}", "group.id": "a", "log_level": 0}
        with closing(TimingOut(options)) as consumer:
            lookup = OffsetLookup(lambda topic, isolation: consumer)
            caller = Caller()
            caller.time_out(lookup)
            Caller().time_out(lookup)  # After this, the lookup's thread has finished with the first request.
    reference = weakref.ref(caller)
    del caller
    gc.collect()
    assert reference() is None

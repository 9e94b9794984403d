"""Which statistics show a client that will never connect again. The states are those of librdkafka 2.17."""

import json

import pytest

from finality.kafka.client.lost_brokers import LostBrokers


def is_lost(*brokers):
    """Each broker is a source, a state and the seconds that it has been in that state."""
    rows = [{"source": source, "state": state, "stateage": age_s * 10**6} for source, state, age_s in brokers]
    watch = LostBrokers()
    watch.options["stats_cb"](json.dumps({"brokers": dict(enumerate(rows))}))
    return watch.are_all_lost


@pytest.mark.parametrize("coordinator", ["INIT", "TRY_CONNECT"])
def test_a_dropped_broker_that_stays_in_the_statistics_does_not_count(coordinator):
    assert is_lost(("learned", "INIT", 4), ("logical", coordinator, 4))


def test_a_client_without_any_broker_is_lost():
    assert is_lost(("logical", "INIT", 0))


@pytest.mark.parametrize("state", ["UP", "DOWN", "TRY_CONNECT", "CONNECT", "APIVERSION_QUERY"])
def test_a_client_that_uses_one_of_its_brokers_is_kept(state):
    assert not is_lost(("learned", "INIT", 60), ("learned", state, 60), ("logical", "INIT", 60))


def test_a_client_between_two_attempts_to_connect_is_kept():
    assert not is_lost(("configured", "INIT", 1), ("logical", "INIT", 60))


def test_a_client_that_needs_only_its_coordinator_is_kept():
    assert not is_lost(("learned", "INIT", 60), ("logical", "UP", 60))


@pytest.mark.parametrize("statistics", ['{"client_id": "a"b"}', '{"brokers": {"1": {"source": "learned"}}}'])
def test_unreadable_statistics_raise_nothing_and_keep_the_client(statistics):
    watch = LostBrokers()
    watch.options["stats_cb"](statistics)
    assert not watch.are_all_lost

"""Limits of brokers that would refuse a service."""

from __future__ import annotations

import pytest

from finality.kafka.setup.broker_limits import beyond_limits


@pytest.mark.parametrize(
    ("options", "wanted"),
    [
        ({}, []),
        ({"transaction.max.timeout.ms": "900000", "group.min.session.timeout.ms": "6000"}, []),
        ({"transaction.max.timeout.ms": "60000"}, ["at least 300000"]),
        ({"group.min.session.timeout.ms": "30000"}, ["at most 10000"]),
        ({"group.max.session.timeout.ms": "5000"}, ["at least 10000"]),
        ({"inter.broker.protocol.version": "3.5-IV2"}, ["3.6 or newer"]),
        ({"inter.broker.protocol.version": "3.9-IV0", "log.message.timestamp.before.max.ms": "1"}, []),
        ({"log.message.timestamp.before.max.ms": "1"}, []),
    ],
)
def test_incompatible_broker_limits_are_reported(options: dict[str, str], wanted: list[str]) -> None:
    assert [row.wanted for row in beyond_limits(options)] == wanted

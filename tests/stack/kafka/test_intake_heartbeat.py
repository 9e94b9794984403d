"""Neither records from a clock that was ahead nor a stuck client may hide an outage."""

import time
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import Retry
from finality.core.hashing import encode
from finality.core.log.ticks import Tick
from finality.core.names import Names
from finality.core.records import KIND, TICK
from finality.features.self_monitoring.monitor import check_log_time
from finality.kafka.client import sharing_consumer
from finality.kafka.client.connection import open_consumer
from finality.kafka.intake_heartbeat import BeatReader, IntakeWatch
from support.servers.kafka_case import fresh_name
from support.waiting import until


def test_beats_from_a_clock_that_was_ahead_hide_no_later_outage(kafka):
    topic = kafka.topic()
    now = int(time.time())
    ahead = range(now - 135 + 3_000, now - 120 + 3_000)
    with closing(kafka.appender(topic)) as appender:
        for second in (*ahead, *range(now - 120, now - 34), now):
            appender.append(0, b"intake", b"{}", (), second * 1000)
        assert appender.flush(60) == 0
    stop = (now - 35) * 10**9
    with closing(BeatReader(kafka.settings, topic)) as reader:
        watch = IntakeWatch(reader.read, kafka.clock, is_inline=True)
        assert until(lambda: watch.gaps(stop, 0), "the first read").past == ((stop, now * 10**9),)


def test_ticks_from_a_clock_that_was_ahead_do_not_hide_that_log_time_has_stopped(kafka):
    genesis = SimpleNamespace(partitions=1, parameters=SimpleNamespace(log_time="ticks"))
    site = SimpleNamespace(kafka=kafka.settings, names=Names.of(fresh_name()), genesis=genesis)
    topic = kafka.create(site.names.topic("input"), 1, {})
    now_ms = int(time.time()) * 1000
    with closing(kafka.appender(topic)) as appender:
        for at_ms in (now_ms + 3_000_000, now_ms):
            appender.append(0, None, encode(Tick(str(now_ms * 10**6))), ((KIND, TICK),), at_ms)
        for _ in range(50):
            appender.append(0, None, b"an event", (), now_ms)
        assert appender.flush(60) == 0
    assert list(check_log_time(site, now_ms)) == []
    assert [row.name for row in check_log_time(site, now_ms + 60_000)] == ["LOG_TIME_HELD"]


def test_the_beats_are_read_by_a_new_client_if_the_first_one_is_stuck(kafka, monkeypatch):
    topic = kafka.topic()
    with closing(kafka.appender(topic)) as appender:
        appender.append(0, b"intake", b"{}", ())
        assert appender.flush(60) == 0
    first = [(Mock(**{"consume.side_effect": lambda *_: time.sleep(0.05) or []}), None)]
    monkeypatch.setattr(sharing_consumer, "open_consumer", lambda *one: first.pop() if first else open_consumer(*one))
    with closing(BeatReader(kafka.settings, topic)) as reader:
        with pytest.raises(Retry):
            list(reader.read(0))
        assert len(list(reader.read(0))) == 1

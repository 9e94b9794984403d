"""`finality.consumer` on a real broker, with output topics that the test writes."""

from __future__ import annotations

import logging
from contextlib import closing

import pytest

from finality.consumer import MissingRecords, OutcomeConsumer, UsageError, outcome_consumer
from support.cases.table_consumer import Table, TableConsumer
from support.cases.written_outcomes import WrittenOutcomes
from support.servers.kafka_case import fresh_name
from support.waiting import until


@pytest.fixture
def topic(kafka):
    return WrittenOutcomes(kafka, fresh_name(), partitions=3)


def read(topic, count, table=None, **options):
    with closing(TableConsumer(topic.sites, table, namespace=topic.namespace, **options)) as consumer:
        until(lambda: len(consumer.table.rows) >= count, lambda: f"{count} rows: {len(consumer.table.rows)}")
    return consumer.table


def test_slots_divide_the_partitions_and_a_restart_continues_past_aborted_records(topic):
    topic.write(range(1, 601))
    tables = [read(topic, 1_200, slot="0/2"), read(topic, 600, slot="1/2")]
    assert [sorted(table.positions) for table in tables] == [[0, 2], [1]]
    topic.write(range(601, 901), is_aborted=True)
    topic.write(range(601, 611))

    both = Table(tables[0].rows + tables[1].rows, tables[0].positions | tables[1].positions)
    rows = read(topic, 1_830, both).rows

    for partition in range(3):
        assert [row.outcome.index for row in rows if row.partition == partition] == list(range(1, 611))
    outcome = rows[0].outcome
    assert outcome.kind == "outcome"
    assert outcome.outcome == "VIOLATED"
    assert outcome.end_ns == 10**18
    assert outcome.start_ns is None
    assert outcome.delta == {"phase": "UNMET"}


def test_entries_that_retention_has_removed_are_an_error(topic, kafka, monkeypatch):
    monkeypatch.setattr(outcome_consumer, "_MISSING_S", 0.0)
    topic.write(range(1, 6))
    positions = read(topic, 15).positions
    topic.write(range(6, 21))
    kafka.cut(topic.name, 1, 10)
    with (
        OutcomeConsumer(topic.sites, positions, namespace=topic.namespace) as consumer,
        pytest.raises(
            MissingRecords, match="partition 1 begins at index 10, but the consumer has read only up to index 5"
        ),
    ):
        until(lambda: consumer.poll(0.2) and False, "the error")


def test_another_history_is_an_error_also_if_it_reaches_the_position_later(topic, kafka, monkeypatch, caplog):
    monkeypatch.setattr(outcome_consumer, "_MISSING_S", 0.0)
    topic.write(range(1, 11))
    positions = read(topic, 30).positions
    other = WrittenOutcomes(kafka, fresh_name(), partitions=3)
    other.write(range(1, 6))
    with closing(TableConsumer(other.sites, Table((), positions), namespace=other.namespace)) as consumer:
        until(lambda: "waiting for site primary to deliver the next entries" in caplog.messages, "the warning")
        table = consumer.table
        other.write(range(6, 21), history=b"restored")
        with pytest.raises(MissingRecords, match="has another entry at index 10"):
            until(lambda: consumer.table.rows, "the error")
    assert table.rows == []


def test_a_site_that_is_down_is_logged_once_and_the_other_is_read(topic, caplog, monkeypatch):
    monkeypatch.setattr("finality.kafka.output_clients._TIMEOUT_S", 2.0)
    topic.write(range(1, 3))
    topic.sites["dr"] = {"bootstrap.servers": topic.closed_address}
    with caplog.at_level(logging.WARNING, "finality.consumer"):
        table = read(topic, 6)
    assert all(row.was_withdrawable for row in table.rows)
    assert sum("site dr cannot be read" in text for text in caplog.messages) == 1
    assert sum("reading at the active site primary, because no standby is known" in t for t in caplog.messages) == 1


def test_a_wrong_namespace_is_named(topic):
    with (
        OutcomeConsumer(topic.sites, namespace="no-such") as consumer,
        pytest.raises(UsageError, match=r"shows no topic no-such\.outcomes; check the namespace"),
    ):
        consumer.poll(60)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"sites": {}}, "sites must map"),
        ({"sites": {"bootstrap.servers": "kafka:9092"}}, "sites must map"),
        ({"sites": {"dr": {"bootstrap.server": "kafka:9092"}}}, "did you mean 'bootstrap.servers'"),
        ({"read_at": "dr"}, "use one of standby, standby-only, active"),
        ({"slot": "2/2"}, "write k/n"),
        ({"standby_timeout_s": -1}, "seconds from 0 on"),
        ({"group": ""}, "use 1 to 249 ASCII characters"),
        ({"positions": {0: "1043"}}, "the position of partition 0"),
    ],
)
def test_a_wrong_argument_is_rejected_before_anything_connects(options, text):
    with pytest.raises(UsageError, match=text):
        OutcomeConsumer(**{"sites": {"dr": {"bootstrap.servers": "127.0.0.1:1"}}} | options)

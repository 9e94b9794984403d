"""The transaction sink with a producer that only takes notes: what goes together, and what is not heard any more."""

from __future__ import annotations

import queue
import time
from collections.abc import Sequence

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.core.interfaces import SinkReport
from finality.core.records import Out
from finality.core.sink_buffer import Transfer
from finality.kafka.client import transaction
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.transaction import KafkaTransactionSink
from support.waiting import until


class Broker:
    """What is committed, and when: each commit waits for a word, `ok` or what went wrong."""

    def __init__(self) -> None:
        self.words: queue.Queue[str] = queue.Queue()
        self.held: list[int] = []
        self.transactions: list[list[int]] = []
        self.queued_bytes = [0]  # between one flush and the next
        self.commits = self.dropped = 0

    def tail(self) -> int:
        return self.held[-1] if self.held else 0


class Producer:
    """As much of the client as the sink uses."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._batch: list[int] = []

    def init_transactions(self, timeout: float) -> None: ...

    def begin_transaction(self) -> None:
        self._batch = []

    def produce(self, topic, value, key, partition, callback, on_delivery, timestamp, headers) -> None:
        assert isinstance(headers, list), "the client takes nothing else"
        self._batch.append(int(value))
        self._broker.queued_bytes[-1] += len(value)

    def flush(self, timeout: float) -> None:
        self._broker.queued_bytes.append(0)

    def commit_transaction(self, timeout: float) -> None:
        self._broker.commits += 1
        word = self._broker.words.get()
        if word != "lost":
            self._broker.transactions.append(self._batch)
            self._broker.held += self._batch
        if word != "ok":
            raise KafkaException(KafkaError(KafkaError._TIMED_OUT))

    def purge(self) -> None:
        self._broker.dropped += 1


@pytest.fixture
def broker(monkeypatch: pytest.MonkeyPatch) -> Broker:
    made = Broker()
    monkeypatch.setattr(transaction, "open_producer", lambda *_: (Producer(made), None))
    return made


def sink_of(broker: Broker, ahead: int, rest_s: float = 600) -> KafkaTransactionSink:
    settings = KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"})
    return KafkaTransactionSink(settings, "t", 0, "id", broker.tail, deadline_s=600, ahead=ahead, rest_s=rest_s)


def outs(*places: int) -> list[Out]:
    return [Out(place, None, b"%d" % place, ()) for place in places]


def said(sink: KafkaTransactionSink, count: int = 1) -> Sequence[SinkReport]:
    """The next reports."""
    found: list[SinkReport] = []

    def came() -> bool:
        found.extend(sink.poll())
        return len(found) >= count

    until(came, f"{count} reports")
    return found


def test_queued_batches_share_the_next_transaction(broker: Broker) -> None:
    sink = sink_of(broker, ahead=4)
    assert said(sink) == [SinkReport(0, True)]
    sink.submit(outs(1))
    until(lambda: broker.commits == 1, "the first commit")
    for place in (2, 3, 4):
        assert sink.ready
        sink.submit(outs(place))
    assert not sink.ready
    broker.words.put("ok")
    broker.words.put("ok")
    assert said(sink, 2) == [SinkReport(1, False), SinkReport(4, False)]
    assert broker.transactions == [[1], [2, 3, 4]]
    assert sink.ready
    sink.close()


def test_sink_without_pipelining_waits_for_each_report(broker: Broker) -> None:
    sink = sink_of(broker, ahead=1)
    said(sink)
    sink.submit(outs(1, 2))
    assert not sink.ready
    broker.words.put("ok")
    assert said(sink) == [SinkReport(2, False)]
    assert sink.ready
    sink.close()


@pytest.mark.parametrize("word", ["lost", "unanswered"])
def test_in_doubt_transaction_causes_no_loss_or_duplicates(broker: Broker, word: str) -> None:
    """Neither the transaction in doubt nor what was handed over behind it."""
    link = Transfer("t", sink_of(broker, ahead=4), batch=1)
    for out in outs(1, 2, 3):
        link.put(out)

    def pump() -> None:
        link.poll()
        while link.ready:
            link.send()

    until(lambda: broker.commits == 1, "the first commit", pump)
    for answer in (word, "ok", "ok", "ok"):
        broker.words.put(answer)
    until(lambda: link.tail == 3, lambda: f"the end, not {link.tail}", pump)
    assert link.opened == 2
    assert broker.held == [1, 2, 3]
    link.close()


@pytest.mark.parametrize("by_another", [[], [2]])
def test_an_idle_sink_drops_its_producer_and_later_continues_at_the_tail(broker: Broker, by_another) -> None:
    """Another projector may have written while this one had no producer."""
    sink = sink_of(broker, ahead=4, rest_s=0.2)
    link = Transfer("t", sink, batch=1)

    def pump() -> None:
        link.poll()
        while link.ready:
            link.send()

    link.put(*outs(1))
    until(lambda: broker.commits == 1, "the first commit", pump)
    time.sleep(0.3)
    pump()
    assert broker.dropped == 0, "a transaction is under way"
    for _ in range(3):
        broker.words.put("ok")
    until(lambda: broker.dropped == 1, "the producer to be dropped", pump)
    broker.held += by_another
    for out in outs(2, 3):
        link.put(out)
    until(lambda: link.tail == 3, lambda: f"the end, not {link.tail}", pump)
    assert broker.held == [1, 2, 3]
    assert link.opened == 2
    assert sink.failures == 0
    assert sink.trouble == ""
    link.close()
    assert not sink.ready


def test_a_large_transaction_never_queues_more_than_one_request(broker: Broker) -> None:
    """librdkafka would take a whole core while a second request waits."""
    sink = sink_of(broker, 1)
    said(sink)
    broker.words.put("ok")
    sink.submit([Out(place, None, b"%3000d" % place, ()) for place in range(1, 1_001)])
    assert said(sink) == [SinkReport(1_000, False)]
    assert broker.transactions == [list(range(1, 1_001))]
    assert sum(broker.queued_bytes) == 3_000_000
    assert 500_000 < max(broker.queued_bytes) < 1_000_000
    sink.close()

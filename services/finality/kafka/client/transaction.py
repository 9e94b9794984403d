"""The transaction sink: exactly once for readers that know nothing of us.

One thread owns one transactional producer for one target partition, because commits block (librdkafka releases the GIL
while they do). The loop that feeds it never waits. Rules, each with a reason that cost somebody data:

T1 one transactional id per (namespace, generation, link, target topic, partition), shared by all processes: whoever
   comes later fences whoever was there. T2 no tail read from before `init_transactions` counts. T3 fenced, or anything
   unexpected: discard the producer, begin again at the tail; never rebuild and resend. T4 never abort, never `close()`,
   never `with`: both send an abort at once, and a delayed abort can hit a later transaction; a producer in doubt is
   purged and dropped, and the next init ends what it left open. T5 one partition per transaction, one thread each.
T6 the deadline is ours: when it is over, the thread is left to finish, and its producer is never used again.

Who hands over batches without waiting for reports (`ahead`) has all that waits written by the next transaction, which
begins as soon as the last one is committed. Why not all topics of a partition in one transaction: a tail is sound only
behind the init of the id that writes there (T2), and another process, of an older release too, inits an id for each
topic, each at a moment of its own.

Leaves out: what the records are. `read_tail` tells what the target holds.
"""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable, Iterable
from itertools import chain
from math import inf
from operator import length_hint
from time import monotonic, sleep
from typing import NamedTuple

from confluent_kafka import KafkaException, Producer

from finality.core.errors import Disposition, FinalityError, UsageError
from finality.core.interfaces import SinkReport
from finality.core.records import Out
from finality.kafka.client.connection import KafkaSettings, open_producer
from finality.kafka.client.errors import translate

__all__ = ["KafkaTransactionSink"]

_INIT_S = 30.0
_BACKOFF_S = (0.1, 0.3, 1.0, 3.0)
_TOGETHER = 2_000  # records, after which a transaction takes no further batch


class _Attempt:
    """One thread with its producer, from init to the first doubt. `left`: the sink no longer listens to it."""

    def __init__(self) -> None:
        self.jobs: queue.Queue[Iterable[Out] | None] = queue.Queue()
        self.left = False

    def take(self) -> list[Iterable[Out]]:
        """Wait for a batch, and take those that wait behind it, up to a size. Nothing: it is over."""
        found: list[Iterable[Out]] = []
        while not found or (sum(map(length_hint, found)) < _TOGETHER and not self.jobs.empty()):
            job = self.jobs.get()
            if job is None:
                return []
            found.append(job)
        return found


class _Said(NamedTuple):
    """What an attempt has to say. batches: how many were committed."""

    attempt: _Attempt
    report: SinkReport | FinalityError
    batches: int = 0


class KafkaTransactionSink:
    """A `Sink`, one transaction at a time. deadline_s: of one. ahead: batches that it takes before the first of them is
    committed. failures: attempts that ended in doubt, for metrics.

    read_tail: the greatest place that the target holds, read by committed records only. rest_s: after this long without
    a batch, the sink drops its producer, whose threads and connections use CPU time even when idle. The next batch is
    then not written. It makes the sink begin again at the tail, and the caller submits it again, as after any doubt.
    """

    def __init__(
        self,
        settings: KafkaSettings,
        topic: str,
        partition: int,
        transactional_id: str,
        read_tail: Callable[[], int],
        *,
        deadline_s: float = 10.0,
        max_bytes: int = 1_048_588,
        ahead: int = 1,
        rest_s: float = inf,
    ) -> None:
        self._settings = settings
        self._topic = topic
        self._partition = partition
        self._id = transactional_id
        self._read_tail = read_tail
        self._deadline_s = deadline_s
        self._max_bytes = max_bytes
        self._ahead = ahead
        self._rest_s = rest_s
        self._is_resting = False
        self._heard_at = 0.0
        self._reports: queue.Queue[_Said] = queue.Queue()
        self._attempt: _Attempt | None = None
        self._open = False
        self._under_way = 0  # batches
        self._due = 0.0
        self.failures = 0
        self.last_error = ""
        self._begin(0.0)

    def poll(self) -> list[SinkReport]:
        """What happened since the last call; begins again after a doubt or a deadline. Raises named faults."""
        found: list[SinkReport] = []
        while not self._reports.empty():
            attempt, report, batches = self._reports.get()
            if attempt is not self._attempt:
                continue
            if isinstance(report, FinalityError):
                self._doubt(report)
                break
            self._open = True
            self._under_way -= batches
            self._heard_at = monotonic()
            self._due = self._heard_at + self._deadline_s  # of the next one
            found.append(report)
        if self._under_way and monotonic() > self._due:
            self._leave("its transaction was not committed in time")
        elif self._open and not self._under_way and monotonic() - self._heard_at > self._rest_s:
            self.close()
            self._is_resting = True
        return found

    def submit(self, records: Iterable[Out]) -> None:
        """Write a batch within one transaction. The records are taken on the sink's thread, one by one."""
        assert self.ready
        if self._is_resting:
            self._is_resting, self.last_error = False, ""
            self._begin(0.0)
            return
        assert self._attempt is not None
        if not self._under_way:
            self._due = monotonic() + self._deadline_s
        self._under_way += 1
        self._attempt.jobs.put(records)

    @property
    def ready(self) -> bool:
        """Willing to take another batch."""
        return self._is_resting or (self._open and self._under_way < self._ahead)

    @property
    def trouble(self) -> str:
        """Why it does not come to write, "" while it does or was closed."""
        return self.last_error if self.failures and self._attempt is not None and not self._open else ""

    def close(self) -> None:
        """Stop without waiting; an open transaction ends with the next init of this id."""
        if self._attempt is not None:
            self._attempt.left = True
            self._attempt.jobs.put(None)
            self._attempt = None
        self._open = self._is_resting = False

    def _doubt(self, error: FinalityError) -> None:
        if error.disposition is Disposition.HALT:
            self.close()
            raise error
        self._leave(str(error))

    def _leave(self, why: str) -> None:
        """Never use this attempt again; begin a new one (T3, T6)."""
        self.failures += 1
        self.last_error = why
        self.close()
        self._under_way = 0
        self._begin(_BACKOFF_S[min(self.failures, len(_BACKOFF_S)) - 1])

    def _begin(self, wait: float) -> None:
        attempt = _Attempt()
        self._attempt = attempt
        name = f"sink-{self._topic}-{self._partition}"
        threading.Thread(target=self._run, args=(attempt, wait), name=name, daemon=True).start()

    # -- on the thread --------------------------------------------------------------------------

    def _run(self, attempt: _Attempt, wait: float) -> None:
        sleep(wait)
        if attempt.left:
            return
        try:
            self._work(attempt)
        except KafkaException as error:
            found = _in_doubt(translate(error, f"topic {self._topic}, transactional id {self._id}"))
            self._reports.put(_Said(attempt, found))
        except FinalityError as error:
            self._reports.put(_Said(attempt, error))
        except Exception as error:  # a thread must never die in silence
            found = FinalityError(f"sink of {self._topic}: {type(error).__name__}: {error}")
            self._reports.put(_Said(attempt, found))

    def _work(self, attempt: _Attempt) -> None:
        producer, _ = open_producer(
            self._settings,
            f"{self._topic}.sink",
            {
                "transactional.id": self._id,
                "transaction.timeout.ms": max(30_000, int(self._deadline_s * 1000)),
                "compression.type": "lz4",
                "linger.ms": 1_000,  # a commit sends at once
                "message.max.bytes": self._max_bytes,
                "queue.buffering.max.messages": 1_000_000,
                "queue.buffering.max.kbytes": 1_048_576,
            },
        )
        try:
            producer.init_transactions(_INIT_S)
            self._reports.put(_Said(attempt, SinkReport(self._read_tail(), True)))  # T2
            while (batches := attempt.take()) and not attempt.left:
                place = self._commit(producer, chain.from_iterable(batches))
                self._reports.put(_Said(attempt, SinkReport(place, False), len(batches)))
        finally:
            producer.purge()  # T4: dropped, never closed

    def _commit(self, producer: Producer, records: Iterable[Out]) -> int:
        """Write the records; the place of the last one."""
        producer.begin_transaction()
        produce, topic, partition, place = producer.produce, self._topic, self._partition, -1
        for record in records:
            headers = record.headers if type(record.headers) is list else list(record.headers)
            while True:
                try:
                    produce(topic, record.value, record.key, partition, None, None, 0, headers)  # quicker than by name
                    break
                except BufferError:
                    producer.poll(0.05)
            place = record.place
        producer.commit_transaction(self._deadline_s * 2)
        return place


def _in_doubt(error: FinalityError) -> FinalityError:
    """Whatever a transactional call answers, the remedy is the same: begin again at the tail. Only a right or setting
    that is missing does not come back by itself."""
    if type(error) is not UsageError:
        error.disposition = Disposition.DROP_BATCH
    return error

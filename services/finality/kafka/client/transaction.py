"""A transactional sink that gives ordinary `read_committed` consumers exactly-once delivery.

One thread owns one transactional producer for one target partition, because commits block (librdkafka releases the GIL
meanwhile). The loop that feeds the sink never waits. Breaking any of these rules can lose or duplicate data:

- T1: there is one transactional ID per (namespace, generation, link, target topic, partition), shared by all processes,
  so that a new process fences the previous one.
- T2: the target's last record (its tail) is valid only if it was read after `init_transactions`.
- T3: after being fenced or any unexpected error, discard the producer and restart at the tail. Never rebuild the
  producer and resend.
- T4: never abort, call `close()` or use `with`. The last two also send an abort, and a delayed abort can hit a later
  transaction. A producer in an unknown state is purged and dropped, and the next init ends its open transaction.
- T5: each transaction covers one partition, and each partition has its own thread.
- T6: the sink enforces its own deadline. When that passes, the thread is left to finish and its producer is never used
  again.

If the caller submits batches without waiting for reports (`ahead`), the next transaction writes all queued batches, and
starts as soon as the last one is committed. One transaction cannot cover all topics of a partition: a tail is valid
only after the init of the ID that writes there (T2), and another process, possibly of an older release, initializes
each topic's ID at a different time.

The sink does not interpret the records. `read_tail` returns how far the target is written.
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

from finality.core.errors import AccessDenied, Disposition, FinalityError, UsageError
from finality.core.interfaces import SinkReport
from finality.core.records import Out
from finality.kafka.client.connection import KafkaSettings, open_producer
from finality.kafka.client.errors import translate

_INIT_S = 30.0
_BACKOFF_S = (0.1, 0.3, 1.0, 3.0)
_TOGETHER = 2_000  # A transaction takes no further batch after this many records.
_REQUEST_BYTES = 900_000  # librdkafka puts at most a million bytes of a partition into one request.
_HEADER_BYTES = 400  # an allowance for a record's headers, which is cheaper than measuring them


class _Attempt:
    """One thread with its producer, from init until the first failure. `left` means that the sink has abandoned it."""

    def __init__(self) -> None:
        self.jobs: queue.Queue[Iterable[Out] | None] = queue.Queue()
        self.left = False

    def take(self) -> list[Iterable[Out]]:
        """Wait for a batch, and add the queued ones up to a size limit.

        An empty list means that the attempt is over.
        """
        found: list[Iterable[Out]] = []
        while not found or (sum(map(length_hint, found)) < _TOGETHER and not self.jobs.empty()):
            job = self.jobs.get()
            if job is None:
                return []
            found.append(job)
        return found


class _Said(NamedTuple):
    """A report or an error from an attempt's thread. `batches` is the number of batches that it committed."""

    attempt: _Attempt
    report: SinkReport | FinalityError
    batches: int = 0


class KafkaTransactionSink:
    """A `Sink` that writes one transaction at a time.

    - `read_tail` returns the highest position among the target's committed records.
    - `deadline_s` is the time limit of one transaction.
    - `ahead` is how many batches it accepts before the first of them is committed.
    - After `rest_s` without a batch, the sink drops its producer, whose threads and connections use CPU time even when
      idle. The next batch is then not written. It makes the sink reopen at the tail, and the caller resubmits it as
      after any failure.
    - `failures` counts failed attempts, for metrics.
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
        """Return the reports since the last call, and reopen after a failure or a missed deadline.

        Raises fatal errors.
        """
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
            self._due = self._heard_at + self._deadline_s  # the deadline of the next transaction
            found.append(report)
        if self._under_way and monotonic() > self._due:
            self._leave("its transaction was not committed in time")
        elif self._open and not self._under_way and monotonic() - self._heard_at > self._rest_s:
            self.close()
            self._is_resting = True
        return found

    def submit(self, records: Iterable[Out]) -> None:
        """Write a batch within one transaction. The sink's thread consumes the iterable."""
        assert self.ready
        if self._is_resting:
            self._is_resting = False
            self.last_error = ""
            self._begin(0.0)
            return
        assert self._attempt is not None
        if not self._under_way:
            self._due = monotonic() + self._deadline_s
        self._under_way += 1
        self._attempt.jobs.put(records)

    @property
    def ready(self) -> bool:
        """Whether the sink can accept another batch."""
        return self._is_resting or (self._open and self._under_way < self._ahead)

    @property
    def trouble(self) -> str:
        """The reason why the sink currently cannot write, or "" if it is working or closed."""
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
        """Abandon the current attempt for good, and start a new one after a backoff (T3, T6)."""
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
        except Exception as error:  # The thread must not die silently.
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
                "linger.ms": 1_000,  # A commit flushes immediately.
                "message.max.bytes": self._max_bytes,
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
        """Write the records in one transaction, and return the position of the last one.

        It queues only what fits into one request. While a second one waits for the response to the first, librdkafka's
        thread polls without a pause, which takes a whole core if the brokers are slow or far away.
        """
        producer.begin_transaction()
        produce = producer.produce
        topic = self._topic
        partition = self._partition
        place = -1
        queued_bytes = 0
        for record in records:
            key = record.key
            value = record.value
            size = len(value or b"") + 2 * len(key or b"") + _HEADER_BYTES  # A header may repeat the key.
            queued_bytes += size
            if queued_bytes > _REQUEST_BYTES:
                producer.flush(self._deadline_s * 2)
                queued_bytes = size
            headers = record.headers if type(record.headers) is list else list(record.headers)
            produce(topic, value, key, partition, None, None, 0, headers)  # Positional arguments are faster.
            place = record.place
        producer.commit_transaction(self._deadline_s * 2)
        return place


def _in_doubt(error: FinalityError) -> FinalityError:
    """Make a transactional error restart the sink at the tail. Only a missing permission or setting stays fatal."""
    if type(error) not in (UsageError, AccessDenied):
        error.disposition = Disposition.DROP_BATCH
    return error

"""Times a drill's failover from outside, with its own clock and without the drill's journal or record timestamps."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from finality.core.names import Names
from finality.lab.stack.server_process import ServerProcess
from finality.settings import load_context

_POLL_S = 0.02


class Stopwatch:
    """Watches a drill with `--stack` that kills `primary` and fails over to `dr`. Its times are monotonic.

    - `fault_s`: when the broker of `primary` was gone.
    - `command_s`: when the last command before the recovery was launched, which its new log file shows.
    - `recovered_s`: when a Kafka consumer had received an outcome of the new epoch from every partition at `dr`.
    """

    def __init__(self, runs: Path, partitions: int) -> None:
        self.fault_s: float | None = None
        self.command_s: float | None = None
        self.recovered_s: float | None = None
        self._runs = runs
        self._waiting = set(range(partitions))

    def watch(self, done: threading.Event) -> None:
        """Observe the drill until the recovery, or until `done` is set."""
        # The drill runs its first command after it has started its servers and created its topics.
        while (first := next(self._runs.glob("*/logs/command-1.log"), None)) is None:
            if done.wait(0.1):
                return
        home = first.parents[1]
        broker = ServerProcess("primary-1", home)
        assert broker.pid is not None, "the broker of primary is not running before the fault"
        commands = 1
        with closing(self._open_outcomes(home)) as consumer:
            while self._waiting and not done.is_set():
                if self.fault_s is None and broker.pid is None:
                    self.fault_s = time.monotonic()
                if first.with_name(f"command-{commands + 1}.log").exists():
                    commands += 1
                    self.command_s = time.monotonic()
                self._read(consumer)

    def _open_outcomes(self, home: Path) -> Consumer:
        context = load_context(str(home / "context.toml"))
        options = {
            "group.id": "stopwatch",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "fetch.wait.max.ms": 50,
        }
        consumer = Consumer({**context.site("dr").kafka, **options})
        topic = Names.of(context.namespace).topic("outcomes")
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in self._waiting])
        return consumer

    def _read(self, consumer: Consumer) -> None:
        message = consumer.poll(_POLL_S)
        if message is None or message.error():
            return
        headers = dict(message.headers())
        if headers["fn-epoch"] == b"2" and headers["ce_type"] == b"dev.finality.outcome.v1":
            self._waiting.discard(message.partition())
            self.recovered_s = None if self._waiting else time.monotonic()


@contextmanager
def timed_failover(runs: Path, partitions: int) -> Iterator[Stopwatch]:
    """Watch the drill that the caller runs meanwhile. `runs` is the folder in which the drill creates its stack."""
    stopwatch = Stopwatch(runs, partitions)
    done = threading.Event()
    with ThreadPoolExecutor(1, "stopwatch") as pool:
        watching = pool.submit(stopwatch.watch, done)
        try:
            yield stopwatch
        finally:
            done.set()
        watching.result()

"""Checks partitions on all usable cores.

The calling thread checks one partition after another. If that takes longer than starting a process would, worker
processes join in. They are optional: the caller checks any partition that a worker did not finish, for whatever reason.
"""

from __future__ import annotations

import gc
import os
import signal
from collections.abc import Callable, Sequence
from contextlib import suppress
from heapq import heappop, heappush
from multiprocessing import current_process, get_context, parent_process, resource_tracker
from multiprocessing.connection import Connection
from multiprocessing.process import BaseProcess
from threading import Condition, Thread
from typing import Any

from finality.core.errors import FinalityError
from finality.verify.resource_limits import is_short_of_memory, usable_cores

__all__ = ["check_all"]

Verdict = dict[str, Any]
Check = Callable[[int], Verdict]
_RARELY = 500_000  # allocations between two runs of the cycle collector
_ALONE_S = 1.0  # about as long as a worker needs to start


def check_all(
    check: Check,
    partitions: Sequence[int],
    progress: Callable[[int], None] = lambda done: None,
    cores: int = 0,
    alone_s: float = _ALONE_S,
) -> list[Verdict]:
    """Run `check` on each partition, in parallel if worthwhile, and return the results in the order of `partitions`.

    It raises the error of the first partition that has one. `check` must be picklable. `progress` gets the number of
    finished partitions. `cores` defaults to all usable ones.
    """
    workers = 0 if current_process().daemon else min(len(partitions), cores or usable_cores()) - 1
    return _Checks(check, partitions, progress).run(workers, alone_s)


class _Checks:
    """Schedules the checks. A `place` is a partition's index in the list. The condition guards all fields."""

    def __init__(self, check: Check, partitions: Sequence[int], progress: Callable[[int], None]) -> None:
        self._check, self._partitions, self._progress = check, partitions, progress
        self._changed = Condition()
        self._waiting = list(range(len(partitions)))  # a heap
        self._results: dict[int, Verdict | FinalityError] = {}
        self._needed = len(partitions)  # Results after the first error are not needed.
        self._processes: list[BaseProcess] = []

    def run(self, workers: int, alone_s: float) -> list[Verdict]:
        try:
            with suppress(RuntimeError):  # The limit on processes also applies to threads.
                for _ in range(workers):
                    Thread(target=self._supervise, args=(alone_s,), name="verify", daemon=True).start()
            while (place := self._take(waits=True)) is not None:
                self._finish(place, _result_of(self._check, self._partitions[place]))
        finally:
            with self._changed:
                self._needed = 0
                self._changed.notify_all()
            for process in self._processes:
                process.kill()
                process.join()
        verdicts = []
        for place in range(len(self._partitions)):
            if isinstance(result := self._results[place], FinalityError):
                raise result
            verdicts.append(result)
        return verdicts

    def _has_work(self) -> bool:
        return bool(self._waiting) and self._waiting[0] < self._needed

    def _take(self, waits: bool) -> int | None:
        """Return the list index of the next partition to check.

        With `waits`, None means that all needed results exist.
        """
        with self._changed:
            if waits:
                self._changed.wait_for(lambda: self._has_work() or self._results.keys() >= {*range(self._needed)})
            return heappop(self._waiting) if self._has_work() else None

    def _finish(self, place: int, result: Verdict | FinalityError | None) -> None:
        with self._changed:
            self._changed.notify_all()
            if result is None:
                heappush(self._waiting, place)
                return
            self._results[place] = result
            if isinstance(result, FinalityError):
                self._needed = min(self._needed, place)
            elif self._needed:
                self._progress(len(self._results))

    def _supervise(self, alone_s: float) -> None:
        """Start one worker when it is worthwhile, and hand it partitions. Closing the pipe ends it."""
        with suppress(OSError, EOFError), self._start(alone_s) as pipe:
            pipe.recv()  # It is ready.
            while not is_short_of_memory() and (place := self._take(waits=False)) is not None:
                result = None
                try:
                    pipe.send(self._partitions[place])
                    result = pipe.recv()
                finally:
                    self._finish(place, result)

    def _start(self, alone_s: float) -> Connection:
        """Start a worker process after `alone_s` seconds, and return the pipe to it.

        Raises `EOFError` if no worker is needed or memory is short, and `OSError` if it cannot be started.
        """
        with self._changed:
            if self._changed.wait_for(lambda: not self._has_work(), alone_s) or is_short_of_memory():
                raise EOFError
            spawning = get_context("spawn")  # A forked child would inherit Kafka's client, but not its threads.
            resource_tracker.ensure_running()  # This resets the signal mask, so it must come first.
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})  # The worker inherits it, and ignores Ctrl-C.
            ours, theirs = spawning.Pipe()
            with theirs:
                process = spawning.Process(target=_work, args=(self._check, theirs), daemon=True)
                process.start()
            self._processes.append(process)
            return ours


def _result_of(check: Check, partition: int) -> Verdict | FinalityError:
    """Check one partition. Cycle collection is deferred to the end, because its state becomes garbage only then."""
    thresholds = gc.get_threshold()
    gc.set_threshold(_RARELY, *thresholds[1:])
    try:
        return check(partition)
    except FinalityError as error:
        return error
    finally:
        gc.set_threshold(*thresholds)
        gc.collect()


def _work(check: Check, pipe: Connection) -> None:
    Thread(target=_end_with_parent, daemon=True).start()
    with suppress(Exception):  # The parent checks the partition again, and reports an unexpected error itself.
        pipe.send(None)
        while True:
            pipe.send(_result_of(check, pipe.recv()))


def _end_with_parent() -> None:
    if (parent := parent_process()) is not None:
        parent.join()
        os._exit(1)

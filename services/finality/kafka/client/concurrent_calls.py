"""Does the same work for several partitions or sites, and overlaps it if that takes long (ADR 71).

Work that makes a dozen Kafka calls takes a second at a distant site, nearly all of it waiting. At a near site, it is
over before more threads would have opened their connections. The caller therefore starts alone, and threads join it
after a moment.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import suppress
from typing import Generic, TypeVar

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")
_ALONE_S = 0.1
_MAX_THREADS = 8  # Each may need a consumer at each site.


def map_concurrently(work: Callable[[_Item], _Result], items: Iterable[_Item]) -> list[_Result]:
    """Call `work` on each item, using threads if that is slow, and return the results in the order of the items.

    After an error, no further item starts. The error of the first failed item is raised once the running calls have
    ended.
    """
    listed = list(items)
    if len(listed) < 2:
        return [work(item) for item in listed]
    return _Calls(work, listed).run()


class _Calls(Generic[_Item, _Result]):
    def __init__(self, work: Callable[[_Item], _Result], items: list[_Item]) -> None:
        self._work = work
        self._waiting = deque(enumerate(items))
        self._results: dict[int, _Result] = {}
        self._errors: dict[int, BaseException] = {}
        self._helpers: list[threading.Thread] = []

    def run(self) -> list[_Result]:
        timer = threading.Timer(_ALONE_S, self._add_helpers)
        timer.daemon = True
        timer.start()
        try:
            self._take_items(Exception)  # An interruption of the caller must not wait for the helpers.
        finally:
            self._waiting.clear()
            timer.cancel()
        timer.join()
        for helper in self._helpers:
            helper.join()
        if self._errors:
            raise self._errors[min(self._errors)]
        return [self._results[index] for index in sorted(self._results)]

    def _add_helpers(self) -> None:
        with suppress(RuntimeError):  # If no more threads can start, the others do the work.
            for _ in range(min(len(self._waiting), _MAX_THREADS - 1)):
                helper = threading.Thread(target=self._take_items, args=(BaseException,), name="calls", daemon=True)
                helper.start()
                self._helpers.append(helper)

    def _take_items(self, caught: type[BaseException]) -> None:
        while True:
            try:
                index, item = self._waiting.popleft()
            except IndexError:
                return
            try:
                self._results[index] = self._work(item)
            except caught as error:
                self._errors[index] = error
                self._waiting.clear()


def call_in_background(call: Callable[[], _Result]) -> Future[_Result]:
    """Start a call that may never return. Its thread is a daemon, so it cannot delay the exit of the process."""
    future: Future[_Result] = Future()

    def run() -> None:
        try:
            future.set_result(call())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, name="blocking-call", daemon=True).start()
    return future

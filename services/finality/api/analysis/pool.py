"""Shares the worker processes between the tenants."""

from __future__ import annotations

from collections.abc import Callable
from threading import Condition

from litestar.exceptions import TooManyRequestsException

from finality.api.analysis.worker import Budget, Worker
from finality.core.errors import Retry

_WORKERS = 2
# Each waiting request holds a thread of the server.
_WAITING = 12
_WAITING_OF_TENANT = 4
_Tenants = frozenset[str] | None


class InProcess:
    """Runs calls in the caller's thread and without limits, for an API that a program builds from its own data."""

    is_isolated = False

    def run[T](self, tenants: _Tenants, call: Callable[[], T]) -> T:
        """Run `call` for a caller with these tenants. `call` must be a `partial` of a module-level function."""
        return call()

    def close(self) -> None:
        """Abort all running calls."""


class WorkerPool(InProcess):
    """Runs calls in worker processes that start on demand.

    A tenant uses one worker at a time, so it cannot block other tenants.
    """

    is_isolated = True

    def __init__(self, budget: Budget, wait_s: float = 20.0) -> None:
        self._budget = budget
        self._wait_s = wait_s
        self._changed = Condition()
        self._idle: list[Worker] = []
        self._busy: dict[Worker, _Tenants] = {}
        self._waiting: dict[object, _Tenants] = {}  # oldest first
        self._is_closed = False

    def run[T](self, tenants: _Tenants, call: Callable[[], T]) -> T:
        """Run `call` in a worker. Raises the errors of `Worker.run`, and `TooManyRequestsException` if no worker
        becomes free.
        """
        with self._changed:
            self._await_turn(tenants)
            while self._idle and not self._idle[-1].is_reusable:
                self._idle.pop().close()
            worker = self._idle.pop() if self._idle else Worker(self._budget)
            self._busy[worker] = tenants
        try:
            return worker.run(call)
        finally:
            with self._changed:
                del self._busy[worker]
                if worker.is_reusable:
                    self._idle.append(worker)
                else:
                    worker.close()
                self._changed.notify_all()

    def close(self) -> None:
        """End all calls and processes."""
        with self._changed:
            self._is_closed = True
            for worker in self._busy:
                worker.kill()
            while self._idle:
                self._idle.pop().close()
            self._changed.notify_all()

    def _await_turn(self, tenants: _Tenants) -> None:
        own = sum(_overlap(tenants, other) for other in self._waiting.values())
        wait_s = self._wait_s if own < _WAITING_OF_TENANT and len(self._waiting) < _WAITING else 0
        self._waiting[ticket := object()] = tenants
        has_turn = self._changed.wait_for(lambda: self._is_closed or self._next() is ticket, wait_s)
        del self._waiting[ticket]
        self._changed.notify_all()
        if self._is_closed:
            raise Retry("the API is stopping; retry the request")
        if not has_turn:
            text = "other dry runs, checks or analyses are in progress; retry in a moment"
            raise TooManyRequestsException(text, headers={"Retry-After": "5"})

    def _next(self) -> object:
        busy = self._busy.values()
        ready = (key for key, own in self._waiting.items() if not any(_overlap(own, other) for other in busy))
        return next(ready, None) if len(busy) < _WORKERS else None


def _overlap(one: _Tenants, other: _Tenants) -> bool:
    """Whether two callers share a tenant. Callers with access to all tenants count as one separate tenant."""
    return one == other or bool(one and other and one & other)

"""Reports a block of a Python program as one run, as `finality exec` does for a command."""

from __future__ import annotations

import inspect
import logging
import os
import sys
import traceback
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextlib import AsyncExitStack, ExitStack, aclosing, suppress
from functools import partial, wraps
from types import TracebackType
from typing import Any, TypeVar, cast

from finality.features.scripts.reported_run import ReportedRun

_Function = TypeVar("_Function", bound=Callable[..., Any])


def job(name: str, *, tenant: str = "", url: str = "", token: str = "") -> ReportedBlock:
    """Report a `with` or `async with` block, or each call of a decorated function, as one run.

    The block gets an object whose `metric(name, value)` adds a metric. The arguments default to FINALITY_TENANT,
    FINALITY_URL and FINALITY_TOKEN. An exception fails the run and is raised again. Problems with reporting are logged
    as warnings. An invalid name raises `UsageError` when the run starts.
    """
    return ReportedBlock(partial(ReportedRun, name, logging.getLogger("finality.client").warning, tenant, url, token))


class ReportedBlock:
    """The context manager and decorator that `job` returns."""

    def __init__(self, new_run: Callable[[], ReportedRun]) -> None:
        self._new_run = new_run

    def __enter__(self) -> ReportedRun:
        self._run, self._cpu_before, self._process = self._new_run(), _cpu_seconds(), os.getpid()
        self._run.begin()
        return self._run

    def __exit__(self, kind: object, error: BaseException | None, frames: TracebackType | None) -> None:
        phase = "SUCCEEDED"
        reason = ""
        message = ""
        if error is not None and not (isinstance(error, SystemExit) and error.code in (None, 0)):
            phase, reason = ("CANCELLED", "SIGNAL") if isinstance(error, KeyboardInterrupt) else ("FAILED", "ERROR")
            message = "".join(traceback.format_exception(type(error), error, frames))
        if isinstance(error, GeneratorExit):
            phase = "CANCELLED"
            reason = ""
            message = "The generator was closed before its end."
        if os.getpid() == self._process:  # A forked worker that leaves the block does not end the run.
            used = {"cpu_seconds": round(_cpu_seconds() - self._cpu_before, 3), **_peak_memory()}
            self._run.end(phase, reason, message, used)

    async def __aenter__(self) -> ReportedRun:
        return self.__enter__()

    async def __aexit__(self, kind: object, error: BaseException | None, frames: TracebackType | None) -> None:
        """Report the end of the run on a worker thread, because that can take seconds and must not block the event
        loop.
        """
        import asyncio  # It is slow to import, and most programs never get here.

        try:
            sending = asyncio.get_running_loop().run_in_executor(None, self.__exit__, kind, error, frames)
        except RuntimeError:  # The loop is shutting down, or belongs to another library.
            self.__exit__(kind, error, frames)
        else:
            await asyncio.shield(sending)

    def __call__(self, function: _Function) -> _Function:
        """Wrap a function so that each call is reported as a run.

        For a coroutine or generator, the run lasts until it finishes.
        """
        block = partial(ReportedBlock, self._new_run)

        async def coroutine(*arguments: Any, **options: Any) -> Any:
            async with block():
                return await function(*arguments, **options)

        def generator(*arguments: Any, **options: Any) -> Generator[Any, Any, Any]:
            with block():
                return (yield from function(*arguments, **options))

        async def async_generator(*arguments: Any, **options: Any) -> AsyncGenerator[Any, Any]:
            async with block(), aclosing(function(*arguments, **options)) as inner:
                step = inner.asend(None)
                with suppress(StopAsyncIteration):
                    while True:
                        item = await step
                        try:
                            step = inner.asend((yield item))
                        except Exception as error:
                            step = inner.athrow(error)

        def plain(*arguments: Any, **options: Any) -> Any:
            with ExitStack() as started:
                started.enter_context(current := block())
                result = function(*arguments, **options)
                if inspect.iscoroutine(result):  # Another decorator may hide that the function is asynchronous.
                    started.pop_all()
                    return _finish(current, result)
                return result

        kinds: dict[Callable[[Any], bool], Callable[..., Any]] = {
            inspect.iscoroutinefunction: coroutine,
            inspect.isgeneratorfunction: generator,
            inspect.isasyncgenfunction: async_generator,
        }
        return cast(_Function, wraps(function)(next((one for is_it, one in kinds.items() if is_it(function)), plain)))


async def _finish(started: ReportedBlock, work: Awaitable[Any]) -> Any:
    async with AsyncExitStack() as ending:
        ending.push_async_exit(started)
        return await work


def _cpu_seconds() -> float:
    return sum(os.times()[:4])


def _peak_memory() -> dict[str, int]:
    if sys.platform == "win32":
        return {}
    import resource

    unit = 1 if sys.platform == "darwin" else 1024
    return {"peak_memory_bytes": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit}

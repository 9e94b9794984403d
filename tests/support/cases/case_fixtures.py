"""Case factories for fixtures. Each case gets its own folder and is closed after the test."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from finality.lab.stack import Stack
from support.cases.fault_case import Case


def case_factory[C: Case](folder: Path, begin: Callable[..., C]) -> Iterator[Callable[..., C]]:
    """Yield a factory that calls `begin` with a new folder and the factory's own keyword arguments."""
    made: list[C] = []

    def make(**options: Any) -> C:
        own = folder / f"case-{len(made)}"
        own.mkdir()
        made.append(begin(own, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()


def case_factory_on(stack: Stack, folder: Path) -> Iterator[Callable[..., Case]]:
    """Yield a factory for cases on the primary site of a stack."""
    return case_factory(folder, lambda own, **options: Case(own, stack.primary.bootstrap, stack.redis_url, **options))


@contextmanager
def case_with_broker_restart(stack: Stack, folder: Path, **options: Any) -> Iterator[Case]:
    """Yield a case whose brokers may be killed. All brokers are restarted afterwards."""
    here = Case(folder, stack.primary.bootstrap, stack.redis_url, **options)
    try:
        yield here
    finally:
        for broker in stack.brokers():
            broker.start(deadline_s=120)
        here.close()

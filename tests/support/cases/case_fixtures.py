"""Cases for fixtures: made on demand, each with a folder of its own, ended and removed when the test is over."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

from finality.lab.stack import Stack
from support.cases.fault_case import Case

__all__ = ["case_on_brokers_that_return", "cases", "cases_on"]

C = TypeVar("C", bound=Case)


def cases(folder: Path, begin: Callable[..., C]) -> Iterator[Callable[..., C]]:
    """Gives a maker of cases; what it is called with goes to `begin`, behind the case's folder."""
    made: list[C] = []

    def make(**options: Any) -> C:
        own = folder / f"case-{len(made)}"
        own.mkdir()
        made.append(begin(own, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()


def cases_on(stack: Stack, folder: Path) -> Iterator[Callable[..., Case]]:
    """A maker of cases on the first site of a stack."""
    return cases(folder, lambda own, **options: Case(own, stack.primary.bootstrap, stack.redis_url, **options))


@contextmanager
def case_on_brokers_that_return(stack: Stack, folder: Path, **options: Any) -> Iterator[Case]:
    """A case whose brokers may be killed: all of them run again when it is over."""
    here = Case(folder, stack.primary.bootstrap, stack.redis_url, **options)
    try:
        yield here
    finally:
        for broker in stack.brokers():
            broker.start(deadline_s=120)
        here.close()

"""Stacks of real Kafka and Redis. Each pytest process starts one when a test first needs it and deletes it at the end.

The tests of one process share its stack, each in a namespace of its own. They run one after the other, so a test may
freeze, kill or empty a server without disturbing another test, provided that the server runs again when the test ends.
With FINALITY_TEST_STACK=FOLDER, the stacks are kept running in that folder, which saves their start in the next run.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from finality.core.errors import DependencyError
from finality.kafka.client.connection import KafkaSettings
from finality.lab.stack import Stack
from support.servers.kafka_case import KafkaCase

VARIABLE = "FINALITY_TEST_STACK"
SESSION_TIMEOUT_MS = 3_000  # a killed broker is noticed after this
FEW_THREADS = {"num.network.threads": "1", "num.io.threads": "2"}  # Fewer threads keep the CPU caches warm.
DEADLINE_S = 180.0  # for starting a stack on a busy machine


@contextmanager
def running_stack(name: str, brokers: int) -> Iterator[Stack]:
    """A stack of that many primary brokers and one at the second site."""
    given = os.environ.get(VARIABLE)
    folder = Path(given) if given else Path(tempfile.mkdtemp(prefix="finality-stack-"))
    try:
        stack = Stack.start(
            folder,
            name + os.environ.get("PYTEST_XDIST_WORKER", ""),
            brokers=brokers,
            session_timeout_ms=SESSION_TIMEOUT_MS,
            overrides=FEW_THREADS,
            deadline_s=DEADLINE_S,
            tied=not given,  # The stacks die with the test process.
        )
        try:
            yield stack
        finally:
            if not given:
                stack.delete()
    finally:
        if not given:
            shutil.rmtree(folder, ignore_errors=True)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """A failed test may leave a server frozen or dead. Restore it, so that the next tests do not fail as well."""
    report = yield
    if report.failed:
        for value in (getattr(item, "funcargs", None) or {}).values():
            if isinstance(value, Stack) and value.home.exists():
                with suppress(DependencyError):
                    value.heal(DEADLINE_S)
    return report


@pytest.fixture(scope="session")
def stack1() -> Iterator[Stack]:
    """One broker per site, and Redis."""
    with running_stack("one", 1) as stack:
        yield stack


@pytest.fixture(scope="session")
def stack3() -> Iterator[Stack]:
    """Three brokers at the primary site, one at the other, and Redis."""
    with running_stack("three", 3) as stack:
        yield stack


@pytest.fixture(scope="session")
def kafka(stack1: Stack) -> KafkaCase:
    """The primary broker of `stack1`."""
    return KafkaCase(KafkaSettings.of({"bootstrap.servers": stack1.primary.bootstrap}))


@pytest.fixture
def broker_pid(stack1: Stack) -> int:
    """Process id of that broker."""
    pid = stack1.brokers()[0].pid
    assert pid is not None, "an earlier test left the broker dead"
    return pid

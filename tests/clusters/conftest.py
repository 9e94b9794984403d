"""One broker with access rules and logins for all of these tests, started when the first one asks."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from clusters import secured as servers
from clusters.secured import Secured
from finality.kafka.client.connection import KafkaSettings
from support.cases.case_fixtures import case_factory
from support.cases.fault_case import Case
from support.cases.site_case import SiteCase
from support.servers.kafka_case import KafkaCase


@pytest.fixture(scope="session")
def secured() -> Iterator[Secured]:
    """The broker, and Redis."""
    with servers.secured_stack() as running:
        yield running


@pytest.fixture(scope="session")
def kafka(secured: Secured) -> KafkaCase:
    """Its open listener."""
    return KafkaCase(KafkaSettings.of({"bootstrap.servers": secured.open_address}))


@pytest.fixture
def case(secured: Secured, tmp_path: Path) -> Iterator[Callable[..., Case]]:
    """Makes cases on it that are ended and removed when the test is over. servers: another way in than the open one.
    redis: another server than the stack's."""

    def begin(folder: Path, servers: str = "", redis: str = "", **options: object) -> Case:
        return Case(folder, servers or secured.open_address, redis or secured.stack.redis_url, **options)

    yield from case_factory(tmp_path, begin)


@pytest.fixture
def sites(secured: Secured, tmp_path: Path) -> Iterator[Callable[..., SiteCase]]:
    """Cases on both clusters."""
    yield from case_factory(tmp_path, lambda folder, **options: SiteCase(folder, secured.stack, **options))

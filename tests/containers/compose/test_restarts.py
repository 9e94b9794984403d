"""Every service is stopped and killed while events flow: nothing is lost, and nothing is told twice."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from support.engine.engine import Engine
from support.engine.load import Load
from support.engine.project import SERVICES, Project, running

pytestmark = pytest.mark.release


@pytest.fixture
def sites(engine: Engine) -> Iterator[Project]:
    with running(Project(engine)) as project:
        yield project


def test_stopping_and_killing_each_service_loses_and_duplicates_nothing(sites: Project, tmp_path: Path) -> None:
    load = Load(sites, tmp_path, 2 * len(SERVICES))
    ended = {}
    for words in ("stop", "kill --signal KILL"):
        for service in SERVICES:
            with load.replaying_next_batch():
                sites.compose(f"{words} {service}")
                ended[words, service] = {row["Service"]: row["ExitCode"] for row in sites.states()}[service]
                sites.start(service)
    assert ended == {(words, service): 137 * (words != "stop") for words, service in ended}
    load.judge()

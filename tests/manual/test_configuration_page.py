"""The complete example of `docs/reference/CONFIGURATION.md`, with other addresses, sets up two sites that are found."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.command import finality
from support.configuration_page import EXAMPLE
from support.servers.redis_servers import RedisServer, flavours

pytestmark = pytest.mark.release


@pytest.fixture
def witness() -> Iterator[RedisServer]:
    with RedisServer(flavours()["valkey"]) as server:
        yield server


def test_the_example_starts(stack1: Stack, witness: RedisServer, tmp_path: Path) -> None:
    text = EXAMPLE.replace('namespace = "finality"', 'namespace = "page"')
    for shown, here in (
        (r'"kafka-\d[^"]*"', f'"{stack1.primary.bootstrap}"'),
        (r'"kafka-dr[^"]*"', f'"{stack1.dr.bootstrap}"'),
        (r'"redis://redis-witness[^"]*"', f'"{witness.url}"'),
        (r'"redis://redis-[^"]*"', f'"{stack1.redis_url}"'),
    ):
        text, count = re.subn(shown, here, text)
        assert count
    (tmp_path / "finality.toml").write_text(text)
    at = ("--config", "finality.toml")
    done = finality(*at, "setup", "apply", "--partitions", "1", folder=tmp_path)
    assert done.code == 0, done
    assert finality(*at, "setup", "check", folder=tmp_path).code == 0
    status = finality(*at, "site", "status", "--json", folder=tmp_path).document
    assert [(site["site"], site["active"], site["quorum"]) for site in status["sites"]] == [
        ("primary", True, 2),
        ("dr", False, 2),
    ]
    assert [site["unreachable"] for site in status["sites"]] == [[], []]

"""Two real clusters for drills that do not bring their own."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.cases.case_fixtures import case_factory
from support.cases.site_case import SiteCase


@pytest.fixture
def sites(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., SiteCase]]:
    """Cases on one broker a site."""
    yield from case_factory(tmp_path, lambda own, **options: SiteCase(own, stack1, **options))

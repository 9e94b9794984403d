"""Cases on two real clusters: the copier, the standby, and what they make of faults."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.cases.case_fixtures import case_factory
from support.cases.site_case import SiteCase


def _cases(stack: Stack, folder: Path) -> Iterator[Callable[..., SiteCase]]:
    return case_factory(folder, lambda own, **options: SiteCase(own, stack, **options))


@pytest.fixture
def sites(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., SiteCase]]:
    """Cases on one broker a site."""
    yield from _cases(stack1, tmp_path)


@pytest.fixture
def large_sites(stack3: Stack, tmp_path: Path) -> Iterator[Callable[..., SiteCase]]:
    """Cases whose first site has three brokers."""
    yield from _cases(stack3, tmp_path)

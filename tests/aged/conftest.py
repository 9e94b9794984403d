"""Installations that have outlived the retention of their topics. See `support.servers.aging`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.cases.case_fixtures import case_factory, case_factory_on
from support.cases.fault_case import Case
from support.cases.site_case import SiteCase


@pytest.fixture
def case(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., Case]]:
    """Makes installations with one site."""
    yield from case_factory_on(stack1, tmp_path)


@pytest.fixture
def sites(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., SiteCase]]:
    """Makes installations with two sites."""
    yield from case_factory(tmp_path, lambda own, **options: SiteCase(own, stack1, **options))

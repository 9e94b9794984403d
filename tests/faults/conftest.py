"""Cases on the shared stack of one broker."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.cases.case_fixtures import case_factory_on
from support.cases.fault_case import Case


@pytest.fixture
def case(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., Case]]:
    """Makes cases that are ended and removed when the test is over."""
    yield from case_factory_on(stack1, tmp_path)

"""A pytest plugin that keeps Python's garbage collector from scanning the imported modules and collected tests.

Those objects live until the process ends, and scanning them again and again takes a tenth of the unit tests' CPU time.
"""

from __future__ import annotations

import gc
from collections.abc import Generator

import pytest

ALLOCATIONS = 5_000  # The collector runs after this many new objects. Python's default is 700.


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Import the tests without the collector, and then exempt everything that exists from it."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(ALLOCATIONS)
        gc.enable()

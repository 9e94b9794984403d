"""A pytest plugin that gives tests the markers that follow from their folder. `pyproject.toml` describes them."""

from __future__ import annotations

import pytest

_RELEASE = ("tests/containers/", "tests/release/", "tests/systems/")
_QUICK = ("tests/unit/", "tests/property/")
_COMPUTING = ("tests/accelerator/", "tests/lint/", "tests/operations/", "tests/promises/", "tests/simulation/")
_WITHOUT_SERVERS = (*_QUICK, *_COMPUTING)
_ONE_JOB = "tests/stack/test_testing_module.py::test_testing_module_works_with_its_own_stack"


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark a test. One that needs servers gets one retry, unless it belongs to the release check."""
    if item.nodeid.startswith(_RELEASE):
        item.add_marker("release")
    if not item.nodeid.startswith((*_QUICK, _ONE_JOB)):
        item.add_marker("slow")
    if not item.nodeid.startswith(_WITHOUT_SERVERS):
        item.add_marker("servers")
        if not item.get_closest_marker("release"):
            item.add_marker(pytest.mark.flaky(reruns=1))

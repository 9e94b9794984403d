"""A pytest plugin that divides the tests into groups for pytest-xdist's `--dist loadgroup`.

A group is a file, so its tests keep their order and share their module fixtures. Tests that need one of the expensive
fixtures in `_SHARED` form one group across files, so that only one worker sets it up. The saved stories
have no group: they are a large part of CI's work, and all workers share them after the groups have been handed out.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Generator

import pytest

_SHARED = ("stack3", "secured", "engine", "player")
_TIDY = "tests/unit/tidy/"  # These tests parse all source code, which one worker does only once.
_UNGROUPED = "tests/promises/test_regressions.py::test_saved_story_has_no_violations"


def _group_of(item: pytest.Item) -> str:
    if item.nodeid.startswith(_TIDY):
        return "tidy"
    if item.nodeid.startswith(_UNGROUPED):
        return ""
    needed = getattr(item, "fixturenames", ())
    return next((name for name in _SHARED if name in needed), item.nodeid.partition("::")[0])


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Keep each group together, also in a run without workers."""
    groups: dict[str, list[pytest.Item]] = defaultdict(list)
    for item in items:
        groups[_group_of(item)].append(item)
    items[:] = [item for group in groups.values() for item in group]


def pytest_itemcollected(item: pytest.Item) -> None:
    """Name the test's group."""
    if group := _group_of(item):
        item.add_marker(pytest.mark.xdist_group(group))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """End an expensive fixture after the last test of its group. Three idle brokers use a fifth of a core."""
    yield
    group = _group_of(item)
    if group in _SHARED and nextitem is not None and _group_of(nextitem) != group:
        item._fixtureinfo.name2fixturedefs[group][-1].finish(item._request)

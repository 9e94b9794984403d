"""A pytest plugin that divides the tests into units for pytest-xdist and starts the longest units first.

A unit is a file, so its tests keep their order and share their module fixtures. Tests that need one of the expensive
servers in `SHARED_SERVERS` form one unit across files, so that only one worker starts that server. The expected
seconds per file come from `durations.json`. They affect only the order, and a file without an entry starts early.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path

import pytest

DURATIONS = Path(__file__).with_name("durations.json")
SHARED_SERVERS = ("stack3", "secured", "engine")
TIDY = "tests/unit/tidy/"  # These tests parse all source code, which one worker does only once.
UNKNOWN_FILE_S = 300.0  # The heavy suites have no entries, and would otherwise run alone at the end.


def file_of(test: str) -> str:
    """The path in a test's ID."""
    return test.partition("::")[0]


def unit_of(item: pytest.Item) -> str:
    """The name of the unit that a test belongs to."""
    if item.nodeid.startswith(TIDY):
        return "tidy"
    needed = getattr(item, "fixturenames", ())
    return next((name for name in SHARED_SERVERS if name in needed), file_of(item.nodeid))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep each unit together. In a worker, also put the longest unit first."""
    units: dict[str, list[pytest.Item]] = defaultdict(list)
    for item in items:
        units[unit_of(item)].append(item)
        item.add_marker(pytest.mark.xdist_group(unit_of(item)))
    ordered = list(units.values())
    if hasattr(config, "workerinput"):
        known = json.loads(DURATIONS.read_text("utf-8"))
        ordered.sort(key=lambda unit: -sum(known.get(file, UNKNOWN_FILE_S) for file in _files(unit)))
    items[:] = [item for unit in ordered for item in unit]


def _files(unit: list[pytest.Item]) -> list[str]:
    return sorted({file_of(item.nodeid) for item in unit})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None, None, None]:
    """Stop an expensive server after the last test of its unit. Three idle brokers use a fifth of a core."""
    yield
    unit = unit_of(item)
    if unit in SHARED_SERVERS and nextitem is not None and unit_of(nextitem) != unit:
        item._fixtureinfo.name2fixturedefs[unit][-1].finish(item._request)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> object:
    """Use our scheduler for `--dist loadgroup`, which is the project's default."""
    from support.runner.scheduler import LongestFirst

    return LongestFirst(config, log) if config.getvalue("dist") == "loadgroup" else None

"""The slices of the chaos tests that CI can include, and a pytest plugin that marks the tests of one slice.

A slice lists prefixes of test IDs. With `--chaos-slice NAME`, the chaos tests that match get the marker `in_slice`.
"""

from __future__ import annotations

import os

import pytest

VARIABLE = "FINALITY_CHAOS_SLICE"
UPGRADE = "tests/containers/compose/test_upgrade.py::test_an_upgrade_one_service_after_the_other_and_back"
SLICES: dict[str, tuple[str, ...]] = {
    "none": (),
    "upgrade": (f"{UPGRADE}[2a43e19]",),
    "secured": ("tests/containers/compose/test_secured.py",),
}
SLICES["all"] = tuple(prefix for prefixes in SLICES.values() for prefix in prefixes)


def chosen_slice() -> str:
    """The slice that the environment names, or else `none`. Raises `SystemExit` for a wrong name."""
    name = os.environ.get(VARIABLE) or "none"
    if name not in SLICES:
        raise SystemExit(f"{VARIABLE}={name} is not a chaos slice: choose one of {', '.join(SLICES)}")
    return name


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add `--chaos-slice`."""
    parser.addoption("--chaos-slice", choices=list(SLICES), default="none", help="Mark this slice as `in_slice`.")


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark the chaos tests of the chosen slice."""
    if item.get_closest_marker("chaos") and item.nodeid.startswith(SLICES[item.config.getoption("chaos_slice")]):
        item.add_marker("in_slice")

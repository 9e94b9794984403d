"""Ties each workload of the chart and of Compose to the test that shows it doing its job.

A test names its workloads with `shows_working`. When the test has ended, its folder's fixture `workloads_have_run`
fails it unless the cluster or the engine has really started them. Another test compares the names with what we ship.
"""

from __future__ import annotations

import inspect
from importlib import import_module

import pytest

from support.tree import ROOT

_NOT_ALWAYS_RUN = {"outside_data", "skip", "skipif", "xfail"}


def shows_working(*workloads):
    """The names are the chart's label `app.kubernetes.io/component`, or the services of Compose."""

    def declare(test):
        test.workloads = frozenset(workloads)
        return pytest.mark.usefixtures("workloads_have_run")(test)

    return declare


def shown_by(system):
    """The workloads of the tests that every run of a folder in `tests/systems` includes."""
    found = set()
    for path in (ROOT / "tests" / "systems" / system).glob("test_*.py"):
        module = import_module(".".join(path.relative_to(ROOT / "tests").with_suffix("").parts))
        for name, test in inspect.getmembers(module, inspect.isfunction):
            if name.startswith("test_") and _NOT_ALWAYS_RUN.isdisjoint(_marks(module) | _marks(test)):
                found |= getattr(test, "workloads", set())
    return found


def _marks(owner):
    marks = getattr(owner, "pytestmark", [])
    return {mark.name for mark in (marks if isinstance(marks, list) else [marks])}

"""What every test may ask for: running stacks, and data that is not in the repository."""

from __future__ import annotations

import os

from hypothesis import settings

from support.failures import failures
from support.histories.fuzz import disable_source_constants
from support.outside_data import outside_data, pytest_collection_modifyitems, pytest_configure, pytest_terminal_summary
from support.servers.stack_fixture import broker_pid, kafka, pytest_runtest_makereport, stack1, stack3

__all__ = [
    "broker_pid",
    "failures",
    "kafka",
    "outside_data",
    "pytest_collection_modifyitems",
    "pytest_configure",
    "pytest_runtest_makereport",
    "pytest_terminal_summary",
    "stack1",
    "stack3",
]

os.environ["FINALITY_BACKGROUND"] = "none"  # A wrapper whose report is not sent would leave a process behind.
disable_source_constants()
settings.load_profile("ci")  # This profile has fixed examples and no time limits, so a slow machine fails no test.

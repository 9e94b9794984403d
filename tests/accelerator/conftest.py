"""These tests compare the accelerator with Python, so they exist only where it is in use."""

from __future__ import annotations

import os
import shutil

import pytest

from finality.accelerator import ACCELERATOR

collect_ignore_glob = [] if ACCELERATOR.module or (os.environ.get("CI") and shutil.which("cargo")) else ["test_*.py"]


@pytest.fixture(autouse=True)
def _in_use():
    assert ACCELERATOR.module is not None, f"the accelerator is {ACCELERATOR.status}; run make setup"

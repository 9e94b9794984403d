"""Finality notices, explains and survives faults that leave most of a site working."""

import os
import subprocess
import sys

import pytest

from support.tree import ROOT


@pytest.mark.parametrize("story", ["damaged_index", "slow_clock"])
def test_site_handles_partial_fault(story):
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    arguments = [sys.executable, "-m", "promises.partial_faults", story]
    done = subprocess.run(arguments, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

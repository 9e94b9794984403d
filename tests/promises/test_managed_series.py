"""Sharing reveals only a status, switched-off series get no reruns, and pauses and retirements survive a failover.

A healthy run under `finishBy` is left alone although the validator is down when it ends.
"""

import os
import subprocess
import sys

import pytest

from support.tree import ROOT


@pytest.mark.parametrize("story", ["sharing", "reruns", "failover", "finish_time"])
def test_teams_manage_their_series(story):
    words = [sys.executable, "-m", "promises.managed_series", story]
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    done = subprocess.run(words, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

"""Sharing reveals only a status, inactive series get no reruns, and pauses and retirements survive a failover.

A healthy run under `finishBy` causes no alert or rerun, although the validator is down when it finishes.
The slots that a job misses before its first report move to the series of that report, together with their alert.
"""

import os
import subprocess
import sys

import pytest

from support.tree import ROOT


@pytest.mark.parametrize("story", ["sharing", "reruns", "failover", "finish_time", "restored", "first_slots"])
def test_teams_manage_their_series(story):
    arguments = [sys.executable, "-m", "promises.managed_series", story]
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

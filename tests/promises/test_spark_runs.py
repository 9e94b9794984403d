"""Spark's runs get the right outcomes and alerts. Each story needs a process of its own."""

import os
import subprocess
import sys

import pytest

from support.tree import ROOT


@pytest.mark.parametrize("story", ["wrapped", "plain", "proof"])
def test_recorded_spark_runs_get_correct_outcomes_and_alerts(story):
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    done = subprocess.run(
        [sys.executable, "-m", "promises.spark_runs", story],
        env=os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"},
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr.decode()

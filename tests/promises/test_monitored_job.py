"""One command gives a job a contract and a destination. The story needs a process of its own."""

import json
import os
import subprocess
import sys

from support.command import faults_of
from support.tree import ROOT


def test_a_job_is_monitored_with_one_command():
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    done = subprocess.run(
        [sys.executable, "-m", "promises.monitored_job"],
        env=os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr.decode()
    assert faults_of("series-monitor", json.loads(done.stdout)) == []

"""A team's destination and its live Slack message survive a restart and a failover."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_incident_thread_survives_restart_and_failover():
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    done = subprocess.run(
        [sys.executable, "-m", "promises.team_channel"], env=variables, capture_output=True, check=False
    )
    assert done.returncode == 0, done.stderr.decode()

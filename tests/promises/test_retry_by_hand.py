"""`exec --retry` reports a rerun by hand as the next attempt of the failed run."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_manual_retry_repairs_failed_run():
    arguments = [sys.executable, "-m", "promises.virtual.retry_by_hand"]
    variables = os.environ | {"PYTHONPATH": f"{ROOT}/services:{ROOT}/tests", "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

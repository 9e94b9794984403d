"""A cleanup does not satisfy the failed run. The story needs a process of its own."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_a_cleanup_does_not_satisfy_the_failed_run():
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    arguments = [sys.executable, "-m", "promises.cleanup_action"]
    done = subprocess.run(arguments, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

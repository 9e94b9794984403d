"""Adding the first token lists the series that it locks out, and their missed slots mention the rejected reports."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_first_token_reports_the_series_it_locks_out():
    arguments = [sys.executable, "-m", "promises.virtual.first_token"]
    variables = os.environ | {"PYTHONPATH": f"{ROOT}/services:{ROOT}/tests", "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

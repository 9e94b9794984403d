"""The first token lists the series that it cuts off, and their missed slots say why their reports are missing."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_the_first_token_breaks_nothing_silently():
    words = [sys.executable, "-m", "promises.virtual.first_token"]
    variables = os.environ | {"PYTHONPATH": f"{ROOT}/services:{ROOT}/tests", "PYTHONHASHSEED": "0"}
    done = subprocess.run(words, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

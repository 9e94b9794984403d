"""An auditor sees who changed a result, and nobody sees the text of a redacted job."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_senders_the_audit_trail_and_redaction():
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    done = subprocess.run(
        [sys.executable, "-m", "promises.virtual.accountability"],
        env=variables,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr.decode()

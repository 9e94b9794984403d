"""The audit trail shows who changed a result, and no view shows the text of a redacted job."""

import os
import subprocess
import sys

from support.tree import ROOT


def test_senders_and_changes_are_audited_and_redaction_hides_text():
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    done = subprocess.run(
        [sys.executable, "-m", "promises.virtual.accountability"],
        env=variables,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr.decode()

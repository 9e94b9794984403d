"""Runs every sample case from public bug reports, with the runner that is kept beside them."""

import subprocess
import sys
from pathlib import Path

import pytest

# This case expects a Spark application to succeed although its only query has failed. Spark reports COMPLETE for an
# application that crashes too, so that would satisfy a failed run. Everything else in the case must be as expected.
FAILED_QUERY = "ol-marquez-export: run/0193e5b0-1111-7aaa-8000-00000000000a: phase 'INCONCLUSIVE', not 'SUCCEEDED'"


@pytest.mark.outside_data
def test_every_case_gives_its_expected_result(outside_data):
    cases = outside_data.parent / "cases"
    count = len(list(cases.glob("*/case.json")))
    command = [sys.executable, str(cases / "run.py"), str(Path(sys.executable).with_name("finality"))]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    *wrong, total = done.stdout.splitlines()
    assert [line.partition(" / or: ")[0] for line in wrong] == [FAILED_QUERY], done.stderr
    assert total == f"{count - 1} right of {count}"

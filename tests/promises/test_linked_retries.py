"""A retry under a new ID hides no failure, and leaves no text of a redacted run visible."""

import os
import subprocess
import sys

import pytest

from promises.linked_retries import STORIES
from promises.releases.turns import take_turn, unpack_release
from support.tree import ROOT

RELEASE_1_3 = "e615541a"


@pytest.mark.parametrize("story", STORIES)
def test_linked_jobs_count_as_their_run(story):
    arguments = [sys.executable, "-m", "promises.linked_retries", story]
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()


def test_an_upgrade_divides_the_stored_runs_and_verifies_the_saved_reports(tmp_path):
    take_turn("linked_jobs", "before_upgrade", tmp_path, unpack_release(RELEASE_1_3, tmp_path))
    take_turn("linked_jobs", "after_upgrade", tmp_path)

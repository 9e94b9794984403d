"""A renamed job stays one job, and a rename or a deletion can be undone."""

import os
import subprocess
import sys

import pytest

from promises.renamed_jobs import STORIES
from support.tree import ROOT

IN_CI = ("run_arrives_during_a_restart", "mistaken_merge_is_undone", "ping_pairs_across_a_rename_and_an_edit")


@pytest.mark.parametrize(
    "story", [name if name in IN_CI else pytest.param(name, marks=pytest.mark.release) for name in STORIES]
)
def test_a_job_keeps_its_identity(story):
    arguments = [sys.executable, "-m", "promises.renamed_jobs", story]
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

"""Renaming, pausing, retiring and deleting keep a team's notifications working, and cause no false ones."""

import os
import subprocess
import sys

import pytest

from support.tree import ROOT


@pytest.mark.parametrize(
    "story",
    [
        "rename",
        "rename_out_of_a_pattern",
        "host_keeps_the_old_name",
        "pause_set_within_its_window",
        "contract_in_a_rollout",
        "no_one_to_notify",
        "delete",
        "maintenance",
        "replaced_host",
    ],
)
def test_a_monitor_follows_its_job(story):
    words = [sys.executable, "-m", "promises.changing_jobs", story]
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    done = subprocess.run(words, env=variables, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

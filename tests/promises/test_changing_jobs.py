"""Renaming, pausing, retiring and deleting keep a team's notifications working, and cause no false ones."""

import os
import subprocess
import sys

import pytest

from support.tree import ROOT

pytestmark = pytest.mark.release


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
def test_notifications_survive_changes_to_a_job(story):
    arguments = [sys.executable, "-m", "promises.changing_jobs", story]
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()

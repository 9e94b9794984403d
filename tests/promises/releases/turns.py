"""Runs one turn on a stored virtual site, in a process that has either a release's code or the current code."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

from support.released_source import unpack_source
from support.tree import ROOT


def unpack_release(commit, folder):
    """Return the root of a release's source and tests, to which this package has been added."""
    root = unpack_source(commit, folder, "tests/promises", "tests/support")
    shutil.copytree(Path(__file__).parent, root / "tests/promises/releases", dirs_exist_ok=True)
    return root


def take_turn(module, function, folder, root=ROOT):
    """Call a function of this package with the site in the folder, using the code below `root`."""
    paths = os.pathsep.join(str(root / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    words = [sys.executable, "-m", "promises.releases.stored_site", module, function, str(folder), str(root)]
    done = subprocess.run(words, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr

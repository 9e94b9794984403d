"""A figure, the list behind it and its export agree. Each story needs a process of its own."""

import os
import subprocess
import sys

import pytest

from operations.figure_stories import STORIES
from support.tree import ROOT


@pytest.mark.parametrize("name", STORIES)
def test_the_story_holds(name):
    variables = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    words = [sys.executable, "-m", "operations.figure_stories", name]
    done = subprocess.run(
        words, cwd=ROOT / "tests", env=variables, capture_output=True, text=True, check=False, timeout=300
    )
    assert done.returncode == 0, done.stderr

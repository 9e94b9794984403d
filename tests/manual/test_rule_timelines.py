"""The timelines on the rule pages show what the product does with their stories."""

import json
import os
import subprocess
import sys

import pytest

from manual.timelines.story import load_stories
from manual.timelines.tables import COMMAND, TIMELINE, pages_with_timelines, with_timelines
from support.tree import ROOT, name_of

pytestmark = pytest.mark.release


def test_each_story_is_shown_once():
    shown = [name for path in pages_with_timelines() for name, _ in TIMELINE.findall(path.read_text("utf-8"))]
    assert sorted(shown) == sorted(load_stories())


def test_the_timelines_are_current():
    variables = os.environ | {"PYTHONPATH": f"{ROOT}/services:{ROOT}/tests", "PYTHONHASHSEED": "0"}
    command = [sys.executable, "-m", "manual.timelines", "--json"]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    timelines = json.loads(done.stdout)
    for path in pages_with_timelines():
        page = path.read_text("utf-8")
        advice = f"Check that the rules in {name_of(path)} still hold, and then run {COMMAND}"
        assert page == with_timelines(page, timelines), advice

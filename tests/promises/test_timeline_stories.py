"""The timeline shows the runs, slots, deadlines and outages of a night as they happened."""

import os
import subprocess
import sys

import pytest

from finality.core.notes import Notes
from finality.features.schedules.outage_history import OUTAGES, outages_between, record_outages
from support.tree import ROOT

HOUR = 3_600 * 10**9


@pytest.mark.parametrize("story", ["night", "busy_series", "pipeline"])
def test_timeline_matches_the_events(story):
    arguments = [sys.executable, "-m", "promises.timeline_stories", story]
    paths = os.pathsep.join(str(ROOT / name) for name in ("services", "tests"))
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()


def test_outage_is_stored_once_and_listed_on_each_day():
    notes = Notes()
    now = 100 * HOUR
    record_outages(notes, [(2 * HOUR, 3 * HOUR), (23 * HOUR, 24 * HOUR)], now)
    record_outages(notes, [(23 * HOUR, 50 * HOUR)], now)
    writes = OUTAGES.changes(notes)
    record_outages(notes, [(2 * HOUR, 3 * HOUR), (23 * HOUR, 40 * HOUR)], now)
    assert OUTAGES.changes(notes) == writes
    assert outages_between(notes, 0, 24 * HOUR, now) == [(2 * HOUR, 3 * HOUR), (23 * HOUR, 50 * HOUR)]
    assert outages_between(notes, 48 * HOUR, 72 * HOUR, now) == [(23 * HOUR, 50 * HOUR)]

"""The soak's check finds a leak of each resource, and accepts a warm-up, spikes and the notes of misses."""

from __future__ import annotations

import subprocess
import sys

import pytest

from release.levels import Sample, levels
from release.measured_installation import NoteCount, resources_of

TIMES = range(0, 45 * 60, 5)
MISSES = range(0, 45 * 60, 12)
LEAKY = """
import os, sys, threading
kept = []
while print(flush=True) or sys.stdin.readline():
    kept += [os.urandom(2**20), open(os.devnull)]
    threading.Thread(target=threading.Event().wait, daemon=True).start()
"""


def healthy(at):
    """Memory grows for ten minutes, every fourth sample has a spike, and each miss leaves two notes."""
    spike = 40 * (at % 20 == 0)
    return Sample(at, 300 + min(at, 600) / 6, 120 + spike, 200 + spike, 1, 60, 30, at // 12 * 2, at)


def growing(samples, causes=MISSES):
    return [level.name for level in levels(samples, causes) if level.grows]


def test_a_healthy_run_levels_off():
    assert growing([healthy(at) for at in TIMES]) == []


@pytest.mark.parametrize(
    ("name", "per_minute"),
    [
        ("memory_mb", 2),
        ("threads", 0.5),
        ("descriptors", 1),
        ("children", 0.2),
        ("state_notes", 0.5),
        ("state_note_kb", 1),
        ("history_notes", 20),
    ],
)
def test_a_slow_leak_is_found(name, per_minute):
    samples = [one._replace(**{name: getattr(one, name) + per_minute * one.at / 60}) for one in map(healthy, TIMES)]
    assert growing(samples) == [name]


def test_notes_that_are_written_ever_more_often_are_found():
    assert growing([healthy(at)._replace(note_writes=at**2 // 100) for at in TIMES]) == ["note_writes_per_minute"]


def test_history_notes_need_a_cause():
    assert growing([healthy(at) for at in TIMES], causes=()) == ["history_notes"]


def test_too_few_samples_are_not_a_pass():
    with pytest.raises(AssertionError, match="too few"):
        levels([healthy(at) for at in TIMES[:5]], ())


def test_the_leaks_of_a_real_process_are_found():
    samples = []
    notes = NoteCount()
    with subprocess.Popen([sys.executable, "-c", LEAKY], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        for at in range(30):
            process.stdout.readline()
            for key, value in ((b"timetable/%d" % at, b"{}"), (b"alert/%d" % at, b"{}"), (b"alert/%d" % at, None)):
                notes.read(key, value)
            samples.append(Sample(at, *resources_of([process.pid]), *notes.metrics()))
            process.stdin.write(b"\n")
            process.stdin.flush()
        process.kill()
    assert growing(samples, causes=()) == ["memory_mb", "threads", "descriptors", "state_notes"]

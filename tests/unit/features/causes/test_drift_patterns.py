"""Each drift pattern explains its own history, as the real fold records it, and no other pattern does."""

from __future__ import annotations

import json
from itertools import chain
from random import Random

import msgspec
import pytest
from msgspec.structs import replace

from finality.core.contracts.read_yaml import load_contract
from finality.core.event import encode_event
from finality.core.records import COMMAND, EVENT
from finality.features.causes.from_files import Recording
from finality.features.causes.report import report_of
from support.api.incident import CONTRACT, key_of, run_events


def contract(**spec):
    found, faults = load_contract(json.dumps({**CONTRACT, "spec": CONTRACT["spec"] | spec}), "contract")
    assert found is not None, faults
    return found


def clock(key, at):
    """Two runs that advance the log time."""
    return [event for name in "ab" for event in run_events(f"{key}-{name}", (at, at + 1, at + 2))]


def failure(key, at, wait):
    return run_events(key, (at, at + wait, at + 60), "FAILED", reason="OOM")


def slow_job(key, at, wait):
    return run_events(key, (at, at + wait, at + 900))


def long_wait(key, at, wait):
    return run_events(key, (at, at + 580 + wait, at + 640))


def eviction(key, at, wait):
    return run_events(key, (at, at + wait, at + 60), "FAILED", reason="EVICTED")


def two_writers(key, at, wait):
    *events, last = run_events(key, (at, at + wait, at + 60))
    return [*events, replace(last, revision="7"), replace(last, revision="7", phase="FAILED")]


def late_ending(key, at, wait):
    """The run fails at once, but its ending arrives only after the deadline, which another job lets pass."""
    *events, last = run_events(key, (at, at + wait, at + 60), "FAILED", labels={"zone": "far"})
    return [*events, *clock(key, at + 1_500), last]


def lost_revision(key, at, wait):
    first, second, _ = run_events(key, (at, at + wait, at + 60), labels={"zone": "far"})
    return [replace(first, revision="1"), replace(second, revision="3"), *clock(key, at + 1_500)]


def new_image(key, at, wait):
    """The series gets a new image while one of its runs is open."""
    own = {"series": key, "labels": {"image": "v1"}}
    before = [run_events(f"{key}-old{n}", (at + n, at + n + 1, at + 9), **own) for n in range(3)]
    *open_run, ending = run_events(key, (at + 10, at + 10 + wait, at + 90), "FAILED", **own)
    own["labels"] = {"image": "v2"}
    after = [run_events(f"{key}-new{n}", (at + 50 + n, at + 60, at + 70), **own) for n in range(3)]
    return [*chain(*before), *open_run, *chain(*after), ending]


HISTORIES = {
    failure: ("job failure", "the job failed (OOM)", {}),
    slow_job: ("job failure", "without meeting latency", {}),
    long_wait: ("scheduling drift", "without its wait", {}),
    eviction: ("scheduling drift", "EVICTED", {}),
    two_writers: ("concurrent writers", "conflicting states at one revision", {}),
    late_ending: ("late delivery", "zone far", {"deadline": "10m"}),
    lost_revision: (
        "late delivery",
        "revisions were missing",
        {"deadline": "10m", "ordering": {"revisions": "contiguous"}},
    ),
    new_image: ("change race", "changed from v1 to v2", {}),
}


def fold(recording, events):
    for event in events:
        recording._step(EVENT, encode_event(event))


@pytest.mark.parametrize("history", HISTORIES, ids=lambda history: history.__name__)
def test_only_the_planted_pattern_explains_a_history(history):
    pattern, evidence, spec = HISTORIES[history]
    dice = Random(1)
    recording = Recording([contract(**spec)])
    for number in range(30):
        at = 2_000 * number
        key = key_of(str(number))
        wait = dice.uniform(0.1, 20)
        fold(recording, history(key, at, wait) if number % 3 == 0 else run_events(key, (at, at + wait, at + 60)))
    (found,) = report_of(recording.latest()).patterns
    assert found.pattern == pattern
    assert found.missed == 10
    assert found.share == 1
    assert all(evidence in group.text for group in found.evidence)
    assert found.examples[0] == key_of("0")


@pytest.mark.parametrize(("phase", "pattern"), [("SUCCEEDED", "change race"), ("FAILED", "job failure")])
def test_a_run_that_was_open_while_its_contract_changed_raced_with_it_unless_it_failed(phase, pattern):
    recording = Recording([contract()])
    *open_run, ending = run_events(key_of("open"), (0, 1, 900), phase)
    fold(recording, open_run)
    command = {"document": msgspec.Raw(contract(limits={"latency": "1h"}).document), "epoch": 1, "number": 2}
    recording._step(COMMAND, msgspec.json.encode(command | {"op": "contract"}))
    fold(recording, [*run_events(key_of("next"), (100, 101, 200)), ending])
    assert [(one.pattern, one.missed) for one in report_of(recording.latest()).patterns] == [(pattern, 1)]


def test_a_commit_that_changes_with_every_run_is_no_race():
    recording = Recording([contract()])
    for n in range(10):
        fold(
            recording, run_events(key_of(str(n)), (n, n + 1, n + 60), "FAILED", series="ci", labels={"commit": str(n)})
        )
    assert [one.pattern for one in report_of(recording.latest()).patterns] == ["job failure"]


def test_a_run_without_an_ending_is_unknown():
    recording = Recording([contract(deadline="10m")])
    fold(recording, [*run_events(key_of("silent"), (0, 1)), *clock(key_of("next"), 900)])
    assert [one.pattern for one in report_of(recording.latest()).patterns] == ["unknown"]

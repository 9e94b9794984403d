"""Taking observations one by one gives what all of them give at once, and each costs the same."""

from __future__ import annotations

import json
import sys
from random import Random

import pytest

from finality.verify.refold.job_state import Job
from finality.verify.refold.merge_events import Observation
from finality.verify.refold.parse_events import ENDED, STEPS, read_event
from finality.verify.refold.requirements.contracts import built_in
from support.histories.whole_evidence import ReferenceDescription, ReferenceEvidence

JOB = "acme/canonical/prod/run/1"


def event(**fields):
    return read_event(json.dumps({"job": JOB, **fields}).encode())


def drawn(random, spread):
    """An event with few possible values, so that ties are common."""

    def number():
        return str(random.randrange(spread))

    def names(count):
        return [f"n{random.randrange(count)}" for _ in range(random.randrange(6))]

    fields = {
        **{name: number() for name in ("at", "start", "end", "created", "slot", "revision")},
        **{name: number() for name in ("name", "series", "url", "message", "word")},
        "phase": random.choice(["RUNNING", "RUNNING", *STEPS[1:], *ENDED]),
        "attempt": random.randrange(spread),
        "deleted": random.random() < 0.1,
        "metrics": {name: number() for name in names(random.choice([2, 120]))},
        "labels": {name: number() for name in names(random.choice([2, 60]))},
        "conditions": {name: random.random() < 0.5 for name in names(200)},
        "parts": names(5),
    }
    share = random.choice([0.1, 0.3, 0.6])
    chosen = {name: value for name, value in fields.items() if random.random() < share}
    return event(**chosen)


def assert_same(job, seen):
    whole = ReferenceEvidence(seen)
    names = [*vars(whole), "ended", "conflict", "attempts", "start", "begun", "earliest"]
    names.remove("rare")
    assert {name: getattr(job.evidence, name) for name in names} == {name: getattr(whole, name) for name in names}
    assert (job.rare or job.evidence.rare) == whole.rare
    for name, value in vars(ReferenceDescription(seen)).items():
        assert getattr(job.description, name) == value, name


def take(job, seen, one, version=3, counts=True):
    job.observe(one, version, counts)
    seen.append(Observation(one, counts, version, job.slot_counts(one, version)))


@pytest.mark.parametrize("spread", [2, 5, 50])
def test_incremental_and_batch_evidence_match_also_after_packing(spread):
    random = Random(spread)
    for _ in range(6):
        job = Job(JOB, built_in("acme", 0))
        seen = []
        for _ in range(random.choice([10, 100])):
            take(job, seen, drawn(random, spread), random.choice([2, 3, 3]), random.random() < 0.9)
            if random.random() < 0.2:
                job.pack()
            assert_same(job, seen)


@pytest.mark.parametrize("is_numbered", [False, True])
def test_the_bounds_keep_the_same_attempts_and_parts_in_any_order(is_numbered):
    random = Random(1)
    job = Job(JOB, built_in("acme", 0))
    seen = []
    for step in range(500):
        number = random.randrange(1, 900)
        parts = [f"p{random.randrange(9000)}" for _ in range(15)]
        take(job, seen, event(start=str(random.randrange(9000)), attempt=number * is_numbered, parts=parts))
        if step % 100 == 99:
            assert_same(job, seen)
            job.pack()
    assert job.evidence.bounded


def lines_for(attempts, is_v4, is_numbered):
    """How many lines of Python run for a job with this many attempts."""
    job = Job(JOB, built_in("acme", 0))
    count = 0
    job.is_v4 = is_v4
    events = [
        event(phase=phase, attempt=number * is_numbered, at=str(number), start=str(number), metrics={"n": str(number)})
        for number in range(1, attempts + 1)
        for phase in ("RUNNING", "RETRYING")
    ]

    def trace(frame, what, argument):
        nonlocal count
        count += 1
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        for one in events:
            job.observe(one, 4)
            job.description.fields()
    finally:
        sys.settrace(before)
    return count


@pytest.mark.parametrize("is_numbered", [False, True])
@pytest.mark.parametrize("is_v4", [False, True])
@pytest.mark.parametrize("attempts", [25, 300])
def test_the_work_is_linear_in_the_attempts(attempts, is_v4, is_numbered):
    assert lines_for(4 * attempts, is_v4, is_numbered) < 4.6 * lines_for(attempts, is_v4, is_numbered)

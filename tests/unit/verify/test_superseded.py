"""Dropping superseded observations changes nothing that the second implementation derives, now or later."""

from __future__ import annotations

import json
from random import Random

import pytest

from finality.verify.refold.describing import Description
from finality.verify.refold.events import read_event
from finality.verify.refold.evidence import Evidence, Observation
from finality.verify.refold.jobs import FEW, Job, without_superseded
from finality.verify.refold.owed.contracts import built_in

JOB = "acme/canonical/prod/run/1"


def event(**fields):
    return read_event(json.dumps({"job": JOB, **fields}).encode())


def drawn(random, spread):
    """An observation with few possible values, so that ties are common."""

    def number():
        return str(random.randrange(spread))

    def names(count):
        return [f"n{random.randrange(count)}" for _ in range(random.randrange(6))]

    fields = {
        **{name: number() for name in ("at", "start", "end", "created", "slot", "revision")},
        **{name: number() for name in ("name", "series", "url", "message", "word")},
        "phase": random.choice(["RUNNING", "RUNNING", "FAILED", "SUCCEEDED", "UNKNOWN"]),
        "attempt": random.randrange(3),
        "deleted": random.random() < 0.1,
        "metrics": {name: number() for name in names(random.choice([2, 120]))},
        "labels": {name: number() for name in names(random.choice([2, 60]))},
        "conditions": {name: random.random() < 0.5 for name in names(200)},
        "parts": names(5),
    }
    share = random.choice([0.1, 0.3, 0.6])
    chosen = {name: value for name, value in fields.items() if random.random() < share}
    return Observation(event(**chosen), random.random() < 0.9, random.choice([2, 3, 3]), random.random() < 0.9)


def derived(seen):
    evidence = Evidence(seen)
    return vars(evidence), Description(seen, evidence).row()


@pytest.mark.parametrize("spread", [2, 5, 50])
def test_the_rest_gives_the_same_as_all_observations(spread):
    random, dropped = Random(spread), 0
    for _ in range(6):
        everything, kept = [], []
        for _ in range(random.choice([10, 150])):
            everything.append(drawn(random, spread))
            kept.append(everything[-1])
            kept = without_superseded(kept, Evidence(kept))
            assert derived(kept) == derived(everything)
        dropped += len(everything) - len(kept)
    assert dropped > 20


def test_progress_reports_do_not_accumulate():
    job = Job(JOB, built_in("acme", 0))
    for step in range(1, 1001):
        job.observe(event(phase="RUNNING", at=str(step), metrics={"step": str(step)}, message=f"step {step}"), 3)
    assert (job.evidence.created, job.description.fields()) == (
        1,
        {"metrics": {"step": "1000"}, "message": "step 1000"},
    )
    assert len(job._seen) <= FEW

"""Timed histories whose runs have many attempts."""

from __future__ import annotations

from functools import partial

from finality.core.log.genesis import FOLD_VERSION
from support.histories import timed_runs
from support.histories.timed_runs import PHASES, STEP, random_subset, timed_history

LONG_RUN = "default/s/prod/run/long"


def contract(rng, name, rare):
    """A timed contract that may also have requirements whose result differs between attempts."""
    document = timed_runs.contract(rng, name, rare)
    further = {
        "splitBy": [],
        "after": [{"series": "import"}],
        "stages": ["read", "write"],
        "limits": rng.choice(({"retries": 1}, {"retries": 0, "runTime": "40s"})),
        "reconcilePolicy": "strict",
        "ordering": {"revisions": "contiguous"},
    }
    spec = document["spec"] | random_subset(rng, rare, further)
    if rng.random() < rare:
        spec["jobLease"] = {"ttl": "30s", "keepAlive": "10s", "longestStep": "10s"}
        spec["predicates"] = [{"name": "p", "cel": rng.choice(("fenced", "!fenced", "attempts < 2"))}]
    if "after" in spec:
        spec["evidenceWait"] = "1m"
    return document | {"spec": spec}


def event(rng, job, now, rare):
    """A timed event. Some belong to one run that is tried again throughout the history."""
    drawn = timed_runs.event(rng, job - job % 2, now, rare)
    further = {
        "conditions": {rng.choice(("read", "write")): True},
        "lease": {"holder": "w", "op": "grant"},
        "revision": str(now // STEP % 7),
        "phase": rng.choice(("PAUSED", "CANCELLING", "UNKNOWN")),
    }
    drawn |= random_subset(rng, 0.3, {"message": rng.choice("xy")}) | random_subset(rng, rare, further)
    if rng.random() < rare / 10:
        prefix = rng.choice(("m", "finality.m")) + rng.choice("ab")
        drawn["metrics"] = {f"{prefix}{number}": "1" for number in range(40)}
        drawn["conditions"] = dict.fromkeys(drawn["metrics"], True)
    if rng.random() < 0.7:
        return drawn
    return drawn | {"job": LONG_RUN, "at": str(now - rng.randrange(STEP)), "phase": rng.choice(PHASES)}


def numbered_event(rng, job, now, rare):
    """The same, where the long run numbers its attempts."""
    drawn = event(rng, job, now, rare)
    return drawn | {"attempt": job + 1} if drawn["job"] == LONG_RUN and rng.random() < 0.8 else drawn


def unnumbered_event(rng, job, now, rare):
    """The same, where only their starts tell attempts apart."""
    drawn = event(rng, job, now, rare)
    drawn.pop("attempt", None)
    if drawn["job"] == LONG_RUN and rng.random() < 0.8:
        drawn.pop("start", None)
    return drawn


def with_withdrawn_slot(draw_event, rng, job, now, rare):
    """Some events have the condition by which the validator takes a slot back."""
    return draw_event(rng, job, now, rare) | random_subset(
        rng, 0.1, {"conditions": {"finality.fills_slot": job % 4 == 0}}
    )


def crowded_event(rng, job, now, rare):
    """Events of runs that come close to the limits on metrics and conditions, one limit at a time."""
    drawn = timed_runs.event(rng, job, now, 0)
    prefix = rng.choice(("m", "m", "m", "n", "finality.m", "finality.m"))
    names = [f"{prefix}{number}" for number in range(rng.choice((1, 32, 33, 63, 64)))]
    crowd = {"metrics": dict.fromkeys(names, "1"), "conditions": dict.fromkeys(names[: rng.choice((1, 64))], True)}
    return drawn | random_subset(rng, 0.4, crowd)


def retried_history(seed, length=200, log_time="ticks", version=FOLD_VERSION, first=None):
    """The history and its entries. `timed_history` describes the arguments."""
    draw_event = (event, numbered_event, unnumbered_event)[seed // 3 % 3]
    draw_event = draw_event if version < 6 else partial(with_withdrawn_slot, draw_event)
    return timed_history(seed, length, log_time, version, first, contract, draw_event)

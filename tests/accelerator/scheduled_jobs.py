"""Histories of scheduled and imported runs, with times on both sides of every limit that depends on a slot."""

from __future__ import annotations

import json
from random import Random

from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.records import COMMAND, EVENT, KIND, TICK, Record
from support.histories.drawn import History
from support.histories.timed_runs import random_subset, tick

STEP = 5 * 10**9
PHASES = ("PENDING", "RUNNING", "RUNNING", "SUCCEEDED", "SUCCEEDED", "FAILED", "CANCELLED", "SKIPPED", "", "")


def contract(rng, name):
    usual = {
        "deadline": rng.choice(("20s", "2m", "1h")),
        "expect": {"cron": "0 * * * *", **random_subset(rng, 0.4, {"reports": "end"})},
    }
    further = {
        "limits": rng.choice(({"runTime": "40s"}, {"latency": "90s"})),
        "targetState": {"phase": rng.choice((["SUCCEEDED", "SKIPPED"], ["CANCELLED", "SUCCEEDED"], ["FAILED"]))},
        "compensations": [{"on": "VIOLATED", "action": "again", "expires": "2m"}],
    }
    spec = random_subset(rng, 0.85, usual) | random_subset(rng, 0.35, further)
    spec |= {"selector": {"kind": name}, "settle": rng.choice(("none", "5s", "10s", "20s"))}
    return {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name}, "spec": spec}


def key(job):
    return f"default/s/i/c{job % 3}/{job}"


def event(rng, job, now):
    def time():
        return str(now + STEP * (rng.randint(-6, 1) - (0, 0, 0, 20, 2_000)[job % 5]))

    if rng.random() < 0.06:
        return {"job": key(job - job % 4), "ends_children": True, **random_subset(rng, 0.8, {"at": time()})}
    if rng.random() < 0.15:
        return {"job": key(job), "slot": time(), **random_subset(rng, 0.7, {"stored": str(now)})}
    usual = {"start": time(), "end": time(), "slot": time(), "parent": key(job - job % 4 + 4), "name": "a"}
    rare = {
        "created": time(),
        "reason": "NEVER_BEGAN",
        "labels": {"trigger": rng.choice(("manual", "backfill", "push"))},
        "metrics": {"rows": "1"},
        "attempt": rng.randint(1, 2),
    }
    arrival = random_subset(
        rng, 0.8 if job % 2 else 0.05, {"history": True, "stored": str(now + rng.choice((0, 0, STEP)))}
    )
    head = {"job": key(job), "phase": rng.choice(PHASES), **random_subset(rng, 0.9, {"at": time()})}
    return head | random_subset(rng, 0.25, usual) | random_subset(rng, 0.08, rare) | arrival


def scheduled_history(seed, length=300, version=FOLD_VERSION, first=None):
    """One in three has reports that are behind. It starts on the fold version `first`, if one is given."""
    rng = Random(seed)
    now = 10**15
    voters = (Voters(1, "primary", ("r1",)),)
    genesis = Genesis(1, str(now), "n", Parameters(digest_every=20), 1, "primary", voters, first or version)
    history = History(encode_genesis(genesis))
    commands = 0

    def add(kind, document):
        history.records.append(Record(0, 0, None, json.dumps(document).encode(), ((KIND, kind),)))

    for number in range(length):
        if number % 100 < 3 or number == 60:
            commands += 1
            applied = {"op": "contract", "document": contract(rng, f"c{number % 3}")}
            add(
                COMMAND,
                {"epoch": 1, "number": commands, **({"op": "fold", "fold": version} if number == 60 else applied)},
            )
        elif rng.random() < 0.25:
            now += STEP * rng.choice((1, 1, 1, 2, 12))
            add(TICK, tick(rng, now) if seed % 3 == 0 else {"at": str(now)})
        else:
            add(EVENT, event(rng, number // 4 + rng.randrange(4), now))
    return history

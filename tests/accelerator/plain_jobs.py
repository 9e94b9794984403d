"""Histories in which most events are of the kind that the accelerator folds, mixed with all that it leaves."""

from __future__ import annotations

import json
from contextlib import contextmanager
from random import Random

from finality.accelerator import ACCELERATOR
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.records import COMMAND, EVENT, KIND, TICK, Record
from support.histories.drawn import History

PHASES = ("PENDING", "RUNNING", "RUNNING", "RETRYING", "SUCCEEDED", "SUCCEEDED", "FAILED", "CANCELLED", "")
TEXTS = ("a", "b", "load", 'say "no"', "é€😀", "x\n\t\x00\x0b\x1f\x7f", "back\\slash", "a+b", "/", "\u2028")
NUMBERS = ("0", "-0", "1", "007", "1.50", "-0.010", "1.5", "2", "0.8", "9" * 38, "9" * 40, "0." + "0" * 37 + "1")
DAY = 86_400 * 10**9


@contextmanager
def python_alone():
    """What is created and run in this block does not use the accelerator."""
    module, ACCELERATOR.module = ACCELERATOR.module, None
    try:
        yield
    finally:
        ACCELERATOR.module = module


def contract(rng: Random, name: str) -> dict:
    bounds = {"rows": rng.choice((">= 1.5", "< 2", "== 0", "!= 1", "> -1")), "wait": "<= 800 ms"}
    parts = {
        "selector": rng.choice(({"job": "a"}, {"series": "b*"}, {"labels": {"team": "a"}}, {}, {"kind": "run"})),
        "deadline": rng.choice(("9ns", "40ns", "1h")),
        "limits": rng.choice(({"runTime": "5ns"}, {"retries": 1, "latency": "1h3ms"})),
        "targetState": rng.choice(({"metrics": bounds}, {"metrics": {"rows": "> 0 KiB"}}, {"phase": "CANCELLED"})),
        "compensations": [{"on": rng.choice(("VIOLATED", "UNPROVEN")), "action": "again", "expires": "4ns"}],
    }
    rare = {"cascade": {"with": "root"}, "stages": ["x"], "expect": {"cron": "0 * * * *"}, "follow": "latest"}
    spec = {key: value for key, value in parts.items() if rng.random() < 0.5}
    spec |= {key: value for key, value in rare.items() if rng.random() < 0.06}
    spec |= {"settle": rng.choice(("none", "3ns", "7ns"))}
    return {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name}, "spec": spec}


def event(rng: Random, number: int, now: int) -> dict:
    def key(near):
        return f"default/s/i/{('run', 'task')[near % 2]}/{near}"

    def time():
        return str(now + rng.randint(-6, 6) if rng.random() < 0.9 else rng.choice((0, -5, now - 2 * DAY, 2**63 - 1)))

    job = number // 4 + rng.randint(0, 3) - 8 * (rng.random() < 0.03)
    usual = {
        **{field: time() for field in ("at", "start", "end", "created", "slot")},
        **{field: rng.choice(TEXTS) for field in ("name", "series", "url", "message", "word")},
        "attempt": rng.randint(1, 3),
        "labels": {name: rng.choice(TEXTS) for name in rng.sample(("team", "zone", "finality.delayed"), 2)},
        "metrics": {name: rng.choice(NUMBERS) for name in rng.sample(("rows", "wait", "a+b"), 2)},
        "parent": key(job - job % 5 - 1),
        "reason": "ERROR",
        "revision": str(rng.randint(0, 9)),
    }
    rare = {"deleted": True, "ends_children": True, "phase": "UNKNOWN", "parts": ["p"], "revision_epoch": "2"}
    fields = {name: value for name, value in usual.items() if rng.random() < (0.85 if name == "at" else 0.3)}
    return {
        "job": key(job),
        "phase": rng.choice(PHASES),
        **fields,
        **{n: v for n, v in rare.items() if rng.random() < 0.012},
    }


def plain_history(seed: int, length: int = 300, version: int = FOLD_VERSION, omit: tuple[str, ...] = ()) -> History:
    """`omit` names fields that no event has."""
    rng = Random(seed)
    now = 10 * DAY
    commands = 0
    parameters = Parameters(digest_every=rng.choice((7, 50)), max_finished=rng.choice((3, 10**6)), settle="0")
    genesis = Genesis(1, str(now), "n", parameters, 1, "primary", (Voters(1, "primary", ("r1",)),), version)
    history = History(encode_genesis(genesis))

    def add(kind, document):
        document = {name: item for name, item in document.items() if name not in omit}
        value = json.dumps(document, ensure_ascii=rng.random() < 0.02).encode()
        history.records.append(Record(0, 0, None, value, ((KIND, kind),)))

    for number in range(length):
        dice = rng.random()
        last = None
        if number < 3 or dice < 0.03:
            job = event(rng, number, now)["job"]
            others = (
                {"op": "fold", "fold": 3},
                {"op": rng.choice(("close", "quarantine", "release")), "job": job},
                {"op": "limit", "tenant": "default", "upto": rng.choice((0, 0, 4))},
                {"op": "rollout", "document": contract(rng, "c0"), "upto": 50},
                {"op": "rerun", "job": job, "name": "again\nops", "upto": 9},
            )
            applied = {"op": "contract", "document": contract(rng, f"c{number % 3}")}
            commands += 1
            add(
                COMMAND, {"epoch": 1, "number": commands, **(applied if number < 3 else rng.choice((applied, *others)))}
            )
        elif dice < 0.2:
            now += rng.randint(1, 4) if rng.random() < 0.95 else 20 * DAY
            add(TICK, {"at": str(now)})
        else:
            for _ in range(1 + (rng.random() < 0.05)):
                add(EVENT, last := last or event(rng, number, now))
    return history

"""Histories on a scale of minutes that reach the rules for values, limits, imports and reruns."""

from __future__ import annotations

from random import Random

from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.records import COMMAND, EVENT, EVIDENCE, TICK
from support.histories.history_writer import HistoryWriter

STEP = 10 * 10**9
PHASES = ("PENDING", *["RUNNING"] * 4, "RETRYING", "SUCCEEDED", "SUCCEEDED", "FAILED", "CANCELLED", "SKIPPED", "", "")
SELECTORS = ({"job": "a"}, {"series": "b"}, {"labels": {"quality": "ok"}}, {"instance": "prod"}, {})


def random_subset(rng, share, fields):
    return {name: value for name, value in fields.items() if rng.random() < share}


def contract(rng, name, rare):
    usual = {
        "deadline": rng.choice(("30s", "2m")),
        "limits": random_subset(rng, 0.7, {"runTime": "40s", "latency": "90s"}),
        "targetState": {"metrics": {"rows": ">= 1"}, **random_subset(rng, rare, {"phase": ["SKIPPED", "SUCCEEDED"]})},
        "compensations": [{"on": rng.choice(("VIOLATED", "EXPIRED")), "action": "again", "expires": "2m"}],
    }
    unusual = {
        "expect": {
            "cron": "0 * * * *",
            **random_subset(rng, 0.4, {"finishBy": "06:00", "per": "series", "reports": "end"}),
        },
        "predicates": [{"name": "p", "cel": rng.choice(('labels.quality == "ok"', "latency_ms > metrics.rows"))}],
        "splitBy": ["host"],
        **random_subset(
            rng, 0.3, {"follow": "latest", "cascade": {"parent": "root"}, "ordering": {"revisions": "contiguous"}}
        ),
        **random_subset(rng, 0.2, {"after": [{"series": "import"}]}),
    }
    spec = random_subset(rng, 0.6, usual) | random_subset(rng, 2 * rare, unusual)
    spec |= {"selector": rng.choice(SELECTORS), "settle": rng.choice(("none", "20s"))}
    if "finishBy" in spec.get("expect", {}):
        spec.pop("deadline", None)
    return {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name}, "spec": spec}


def event(rng, job, now, rare):
    def time():
        return now + STEP * (rng.randint(-8, 1) - 500 * (job % 5 == 0))

    usual = {
        **{"start": str(time()), "stored": str(now), "attempt": rng.randint(1, 3), "name": "a", "series": "b"},
        "labels": {"quality": rng.choice(("ok", "bad"))},
        "metrics": {rng.choice(("rows", "rows", "finality.peak")): rng.choice("012")},
    }
    unusual = {
        **{"history": True, "slot": str(time()), "revision": str(rng.randrange(4))},
        "metrics": rng.choice(({"rows": "NaN"}, {"finality.finish_by": str(rng.choice((0, time() // 10**9 + 40)))})),
        **random_subset(rng, 0.3, {"parent": f"default/s/prod/run/{job - 1}", "reason": "NEVER_BEGAN"}),
        **random_subset(
            rng, 0.3, {"labels": {rng.choice(("finality.dev/order", "finality.delayed")): rng.choice(("", "a" * 32))}}
        ),
    }
    times = random_subset(rng, 0.85, {"at": str(time())}) | random_subset(
        rng, 0.1, {"end": str(time()), "created": str(time())}
    )
    head = {"job": f"default/s/{'prod' if job % 3 else 'test'}/run/{job}", "phase": rng.choice(PHASES)}
    return head | times | random_subset(rng, 0.35, usual) | random_subset(rng, rare, unusual)


def tick(rng, now):
    """A tick that may name sources that are behind and a gap, or be invalid."""
    behind = rng.choice(([], [], [], ["*"], ["default/"], ["default/s", "x/"], ["default/other"], ["\n"]))
    if behind == ["default/other"]:
        behind = [("default/other", "validator", "collector:default/s", "collector:*/s")[now // STEP % 4], "validator"]
    gaps = [[str(now - 3 * STEP), str(now - rng.randint(-1, 4) * STEP)]] * (rng.random() < 0.15)
    return {"at": str(now)} | {name: value for name, value in (("behind", behind), ("gaps", gaps)) if value}


def evidence(rng, entry, number):
    """The validator's evidence for an entry of a job with terms across runs."""
    finding = {"actual": "x", "job": "", "verdict": rng.choice(("MET", "UNMET"))}
    return {"basis": entry["basis"], "items": {"after.import": finding}, "job": entry["job"], "number": number}


def timed_history(
    seed, length=200, log_time="ticks", version=FOLD_VERSION, first=None, draw_contract=contract, draw_event=event
):
    """The history and its entries. One in three has no rare features.

    It starts on the fold version `first`, if one is given, and switches to `version` after a quarter of its records.
    """
    rng = Random(seed)
    now = 10**15
    rare = 0.2 * (seed % 3 > 0)
    parameters = Parameters(digest_every=50, settle="0", log_time=log_time)
    voters = (Voters(1, "primary", ("r1",)),)
    writer = HistoryWriter(
        encode_genesis(Genesis(1, str(now), "n", parameters, 1, "primary", voters, first or version))
    )
    entries = writer.entries
    add = writer.add
    for number in range(length):
        dice = rng.random()
        drawn = draw_event(rng, number // 8 + rng.randrange(4), now, rare)
        requests = [entry["id"] for entry in entries[-15:] if entry["kind"] == "command"]
        if number == length // 4:
            add(COMMAND, {"op": "fold", "fold": version})
        elif number < 3 or dice < 0.03:
            op = rng.choice(("contract", "rollout")) if number > 2 else "contract"
            add(COMMAND, {"op": op, "document": draw_contract(rng, f"c{number % 3}", rare), "upto": 50})
        elif dice < 0.07:
            op = rng.choice(("close", "quarantine", "release", "release", "rerun", "rerun"))
            add(COMMAND, {"op": op, "job": drawn["job"], "name": "again\nops", "upto": 90})
        elif dice < 0.3:
            now += STEP * rng.randint(1, 5)
            add(TICK, tick(Random(f"{seed}/{now}"), now) if seed % 3 == 1 else {"at": str(now)})
        elif version >= 5 and dice > 0.85 and "basis" in entries[-1]:
            add(EVIDENCE, evidence(rng, entries[-1], number))
        elif requests and dice < 0.45:
            add(EVENT, drawn | {"job": "default/s/prod/rerun/" + requests[-1], "repairs": requests[-1]})
        else:
            add(EVENT, drawn)
    return writer.history, entries

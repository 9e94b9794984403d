"""Drawn histories in which contracts are rolled out, adopted and reverted."""

from __future__ import annotations

import json
from random import Random

from finality.core.log.genesis import FOLD_VERSION
from finality.core.records import COMMAND, EVENT, KIND
from support.histories.drawn import HistoryOptions, drawn_history
from support.histories.history_writer import HistoryWriter

CHANGES = (
    {"deadline": "9ns"},
    {"targetState": {"phase": "FAILED"}},
    {"targetState": {}, "limits": {}, "predicates": [], "stages": []},
    {"predicates": [{"name": "team", "cel": "size(labels) > 0"}]},
    {"limits": {"retries": 0}},
    {"settle": "7ns"},
)


def rollout_history(seed, version=FOLD_VERSION):
    """A drawn history with rollout commands in between, and its entries."""
    rng = Random(seed)
    drawn = drawn_history(rng, 50, HistoryOptions(plain=seed % 2 == 0, malformed=False, fold=version))
    writer = HistoryWriter(drawn.genesis)
    control = writer.control

    def command(**body):
        writer.add(COMMAND, body)

    catch_all = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "z", "tenant": "t"}}
    command(op="contract", document={**catch_all, "spec": {"settle": rng.choice(("none", "none", "2ns"))}})
    for number, record in enumerate(drawn.records):
        event = {"job": f"t/s/i/run/{rng.randint(number // 4, number // 4 + 2)}", "at": str(number), "start": "1"}
        event |= {"phase": rng.choice(("RUNNING", "SUCCEEDED", "SUCCEEDED", "FAILED")), "attempt": rng.randint(1, 2)}
        event |= rng.choice(({}, {"labels": {"team": "red"}}))
        writer.add(EVENT, event)
        if (KIND, COMMAND) not in record.headers:
            writer.append(record)
        elif (body := json.loads(record.value))["op"] != "epoch":
            command(**body)
        for place, stable in list(control.newest.items()):
            if rng.random() < (0.05 if place in control.rollouts else 0.7):
                document = json.loads(stable.bytes)
                document["spec"] |= rng.choice(CHANGES)
                command(op="rollout", document=document, upto=rng.choice((0, 50, 100, 100)), job="plan é")
            elif rng.random() < 0.02:
                command(op="rollout-end", tenant=stable.tenant, name=stable.name)
    return writer.history, writer.entries

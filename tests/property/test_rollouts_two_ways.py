"""Both implementations of the fold agree on histories with rollouts, also when they continue from a saved state."""

from __future__ import annotations

import json
from random import Random

import pytest

from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, EVENT, KIND, Record
from property.test_fold_two_ways import compare
from property.test_refold_restored import compare as compare_restored
from support.histories.drawn import HOME, History, HistoryOptions, build

CHANGES = (
    {"deadline": "9ns"},
    {"targetState": {"phase": "FAILED"}},
    {"targetState": {}, "limits": {}, "predicates": [], "stages": []},
    {"predicates": [{"name": "team", "cel": "size(labels) > 0"}]},
    {"limits": {"retries": 0}},
    {"settle": "7ns"},
)


def with_rollouts(seed: int) -> tuple[History, list[dict]]:
    """A drawn history on fold version 3 with rollout commands in between, and its entries."""
    rng = Random(seed)
    drawn = build(rng, [rng.randrange(2**32) for _ in range(50)], HistoryOptions(plain=seed % 2 == 0, malformed=False))
    genesis = json.dumps(json.loads(drawn.genesis) | {"fold_version": 3}, sort_keys=True, separators=(",", ":"))
    history = History(genesis.encode())
    entries = []
    replica = Replica(history.genesis, 0, HOME)
    replica.feed(history.all[0])
    state = replica.fold.state

    def add(record=None, **body):
        body |= {"epoch": state.control_epoch, "number": state.control_number + 1}
        history.records.append(record or Record(0, 0, None, json.dumps(body).encode(), ((KIND, COMMAND),)))
        replica.feed(history.records[-1])

    catch_all = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "z", "tenant": "t"}}
    add(op="contract", document={**catch_all, "spec": {"settle": rng.choice(("none", "none", "2ns"))}})
    for number, record in enumerate(drawn.records):
        event = {"job": f"t/s/i/run/{rng.randint(number // 4, number // 4 + 2)}", "at": str(number), "start": "1"}
        event |= {"phase": rng.choice(("RUNNING", "SUCCEEDED", "SUCCEEDED", "FAILED")), "attempt": rng.randint(1, 2)}
        event |= rng.choice(({}, {"labels": {"team": "red"}}))
        add(Record(0, 0, None, json.dumps(event).encode(), ((KIND, EVENT),)))
        if (KIND, COMMAND) not in record.headers:
            add(record)
        elif (command := json.loads(record.value))["op"] != "epoch":
            add(**command)
        for stable in [one for named in state.latest.values() for one in named.values()]:
            if rng.random() < (0.05 if f"{stable.tenant}/{stable.name}" in state.rollouts else 0.7):
                document = json.loads(stable.document)
                document["spec"] |= rng.choice(CHANGES)
                add(op="rollout", document=document, upto=rng.choice((0, 50, 100, 100)), job="plan é")
            elif rng.random() < 0.02:
                add(op="rollout-end", tenant=stable.tenant, name=stable.name)
    entries += [json.loads(row.entry) for row in replica.window]
    return history, entries


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("first", range(0, 8, 4))
def test_both_folds_agree_on_adopted_and_reverted_rollouts(first):
    adopted = returned = 0
    for seed in range(first, first + 4):
        history, entries = with_rollouts(seed)
        compare(history, states_every=10)
        compare_restored(history, Random(seed), 50)
        tried = {row["version"] for row in entries if row.get("op") == "rollout" and "error" not in row}
        tried -= {row.get("version") for row in entries if row.get("op") == "contract"}
        on_trial = [row for row in entries if row.get("contract", ("", ""))[1] in tried]
        assert {row.get("outcome") for row in on_trial if row["kind"] != "command"} <= {"SATISFIED"}
        jobs = {row["job"] for row in on_trial}
        adopted += len(jobs)
        returned += sum(row["kind"] == "amendment" and row["job"] in jobs and row not in on_trial for row in entries)
    assert min(adopted, returned) > 0

"""Both implementations agree on values, limits, imports and reruns, also after they have loaded a saved state."""

from __future__ import annotations

import json
import os
from random import Random

import pytest

from finality.core.contracts.contract import compile_contract
from finality.core.event import decode_event
from finality.core.jobs.job import NO_TIME, Job
from finality.core.jobs.serialize_job import export_job
from support.histories.three_ways import compare
from support.histories.timed_runs import contract, event, timed_history

ROUNDS = range(int(os.environ.get("FINALITY_EFFORT", "0")) or 1)


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("first", [40 * number for number in ROUNDS])
def test_all_implementations_agree(first):
    reached = set()
    for seed in range(first, first + 40):
        history, entries = timed_history(seed, log_time="ticks" if seed % 5 else "events")
        compare(history)
        contracts = {}
        for entry in entries:
            reached |= {*entry.get("marks", ()), *entry.get("actual", {}).values(), *entry.get("delta", ()), *entry}
            if "contract" in entry and contracts.setdefault(entry["job"], entry["contract"][0]) != entry["contract"][0]:
                reached.add("selected again")
    marks = {"OVERDUE", "CUT_SHORT", "HISTORY", "RERUN", "CANARY", "GAP_IN_REPORTS"}
    assert marks | {"UNREADABLE", "deadline", "finishBy", "reruns", "selected again"} <= reached


def test_values_do_not_depend_on_the_order_or_repetition_of_events():
    for seed in range(200):
        rng = Random(seed)
        found = []
        rules = compile_contract(json.dumps(contract(rng, "c", 0.5)).encode())
        events = [decode_event(json.dumps(event(rng, 1, 10**15, 0.3)).encode()) for _ in range(8)]
        for order in (events, rng.sample(events * 2, 16)):
            job = Job(events[0].job, rules, is_v7=True)
            for one in order:
                job.merge(one, int(one.at or NO_TIME), is_single=True)
            found.append((export_job(job), job.more().metrics))
        assert found[0] == found[1], seed

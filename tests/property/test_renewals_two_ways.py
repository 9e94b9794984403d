"""The fold and the verifier agree on histories in which the executor renews its requests."""

import json
import re
from random import Random

import pytest
from msgspec.structs import replace

from finality.core.log.accept_input import Home
from finality.core.quorum.replica import Replica
from finality.core.records import EVENT, KIND
from support.histories.drawn import HOME, History
from support.histories.retried_runs import retried_history
from support.histories.three_ways import compare


def with_renewals(history, rng):
    """Return the history with renewals in place of some events, and how many of them have restarted a timer."""
    replica = Replica(history.genesis, 0, Home(*HOME))
    replica.feed(history.all[0])
    records = []
    restarted = 0
    for record in history.records:
        waiting = [job for job in replica.fold.state.jobs.values() if job.extra and job.extra.command]
        if waiting and (KIND, EVENT) in record.headers and rng.random() < 0.5:
            job = rng.choice(waiting)
            timer = job.extra.command_timer
            answer = {"command": f"{job.extra.command}/running", "ok": True}
            records.append(replace(record, value=json.dumps({"job": job.key, "answers": answer}).encode()))
            replica.feed(records[-1])
            restarted += job.extra.command_timer not in (0, timer)
        else:
            records.append(record)
            replica.feed(record)
    return History(history.genesis, records), restarted


def with_shared_actions(history):
    """Return the history with a first compensation in each contract that has the same action for another outcome."""
    first = b'"compensations":[{"action":"again","expires":"45s","on":"UNPROVEN"},'
    records = [
        replace(record, value=re.sub(rb'"compensations": ?\[(?={)', first, record.value)) for record in history.records
    ]
    return History(history.genesis, records)


@pytest.mark.parametrize("has_shared_actions", [False, True])
def test_both_implementations_renew_requests_alike(has_shared_actions):
    restarted = 0
    for seed in range(30):
        history = retried_history(seed, 150, "ticks")[0]
        history, count = with_renewals(with_shared_actions(history) if has_shared_actions else history, Random(seed))
        compare(history, restore_every=23)
        restarted += count
    assert restarted > 10

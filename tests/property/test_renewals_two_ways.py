"""The fold and the verifier agree on histories in which the executor renews its requests."""

import json
from random import Random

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


def test_both_implementations_renew_requests_alike():
    restarted = 0
    for seed in range(30):
        history, count = with_renewals(retried_history(seed, 150, "ticks")[0], Random(seed))
        compare(history, restore_every=23)
        restarted += count
    assert restarted > 10

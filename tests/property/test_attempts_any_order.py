"""A run's last certified outcome does not depend on the order, the delay or the repetition of its reports."""

from __future__ import annotations

import os
from itertools import permutations
from random import Random

import pytest

from support.histories.attempted_runs import (
    deliver,
    let_timers_fire,
    random_contract,
    random_reports,
    random_retry_reports,
)
from support.histories.long_partition import LongPartition
from support.histories.small_partition import JOB

RUNS = 12 * (int(os.environ.get("FINALITY_EFFORT", "0")) or 1)
SEEDS = [*range(RUNS), *(pytest.param(seed, marks=pytest.mark.release) for seed in range(RUNS, 3 * RUNS))]
ALL_ORDERS = 6  # reports
SAMPLED_ORDERS = 40


def result(spec, reports, rng):
    """The run's last outcome once it is quiet and an operator has closed what still hangs."""
    part = LongPartition(spec)
    deliver(part, reports, rng)
    let_timers_fire(part)
    part.command(op="close", job=JOB)
    let_timers_fire(part)
    last = [entry for entry in part.entries if "outcome" in entry][-1]
    attempts = [
        (one["number"], one["phase"], one.get("start"), one.get("end"), one.get("unmet"))
        for one in last.get("attempt_history", ())
    ]
    decides = [one["number"] for one in last.get("attempt_history", ()) if one.get("decides")]
    return last["outcome"], last["phase"], last.get("start"), last.get("end"), last.get("message"), attempts, decides


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("draw", [random_reports, random_retry_reports])
def test_the_last_outcome_is_the_same_in_every_order(draw, seed):
    rng = Random(seed)
    spec = random_contract(rng)
    reports = draw(rng)
    expected = result(spec, reports, rng)
    if len(reports) <= ALL_ORDERS:
        orders = map(list, permutations(reports))
    else:
        orders = (rng.sample(reports, len(reports)) for _ in range(SAMPLED_ORDERS))
    for order in orders:
        for repeated in rng.sample(reports, rng.randint(0, min(2, len(reports)))):
            order.insert(rng.randint(order.index(repeated), len(order)), repeated)
        assert result(spec, order, rng) == expected, (spec, order)

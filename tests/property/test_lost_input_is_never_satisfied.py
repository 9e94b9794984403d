"""No loss of input makes a run SATISFIED that would not have been, and no loss changes a run that it cannot touch.

Each case cuts the reports of one run in three places. A saved state covers the first part. The second was processed
before it was deleted, the third was deleted unread, and the last arrives after the loss.
"""

from __future__ import annotations

from random import Random
from typing import NamedTuple

import pytest

from support.histories.attempted_runs import (
    deliver,
    let_timers_fire,
    random_contract,
    random_reports,
    random_retry_reports,
)
from support.histories.long_partition import SECOND
from support.histories.lost_input import LosingPartition
from support.histories.small_partition import JOB

QUICK_SEEDS = range(200)
FURTHER_SEEDS = range(200, 5_000)


class Case(NamedTuple):
    spec: dict
    saved: list[dict]
    processed: list[dict]
    unread: list[dict]
    later: list[dict]
    pauses_s: list[int]


class Result(NamedTuple):
    was_open: bool
    at_loss: str | None
    outcome: str | None


def draw_case(seed):
    rng = Random(seed)
    spec = random_contract(rng)
    if rng.random() < 0.2:
        spec["limits"]["retries"] = rng.choice((0, 1))
    reports = rng.choice((random_reports, random_retry_reports))(rng)
    if rng.random() < 0.3:
        rng.shuffle(reports)
    first, second, third = sorted(rng.randint(0, len(reports)) for _ in range(3))
    third = rng.choice((second, third))
    later = reports[third:] + rng.sample(reports, rng.choice((0, 0, 1)))
    pauses_s = rng.choices((0, 0, 10, 100), k=2)
    return Case(spec, reports[:first], reports[first:second], reports[second:third], later, pauses_s)


def play(seed, case, has_loss):
    rng = Random(seed)
    part = LosingPartition(case.spec)
    deliver(part, case.saved, rng)
    part.wait(1)
    part.wait(case.pauses_s[0] * SECOND + 1)
    part.save()
    deliver(part, case.processed, rng)
    part.wait(1)
    part.wait(case.pauses_s[1] * SECOND + 1)
    was_open = JOB in part.state.jobs
    at_loss = last_outcome(part)
    if has_loss:
        part.lose_input()
        part.wait(max([part.time, *(report["at"] for report in case.unread)]) - part.time + 1)
    else:
        deliver(part, case.unread, rng)
    deliver(part, case.later, rng)
    let_timers_fire(part)
    return Result(was_open, at_loss, last_outcome(part))


def last_outcome(part):
    return next((entry["outcome"] for entry in reversed(part.entries) if "outcome" in entry), None)


def check(seed):
    """Check one case, and return its outcomes without and with the loss."""
    case = draw_case(seed)
    real = play(seed, case, has_loss=False)
    rebuilt = play(seed, case, has_loss=True)
    # An unread report of a run that was not open leaves no trace, like a report that was never sent.
    if rebuilt.outcome == "SATISFIED" and (rebuilt.was_open or not case.unread):
        assert real.outcome == "SATISFIED", (seed, case)
    if not (case.saved or case.processed or case.unread):
        assert rebuilt.outcome == real.outcome, (seed, case)
    return real.outcome, rebuilt.outcome


def check_duplicates(seed):
    """Check that a certified success survives the loss, also if all its reports are sent again."""
    case = draw_case(seed)
    rng = Random(seed)
    part = LosingPartition(case.spec)
    deliver(part, case.saved, rng)
    part.save()
    deliver(part, case.processed + case.unread + case.later, rng)
    let_timers_fire(part)
    last = part.last(JOB)
    if last.get("outcome") == "SATISFIED" and not last.get("attempt_history"):
        part.lose_input()
        deliver(part, sorted(case.saved + case.processed + case.unread + case.later, key=lambda row: row["at"]), rng)
        let_timers_fire(part)
        assert last_outcome(part) == "SATISFIED", (seed, case)


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [QUICK_SEEDS, pytest.param(FURTHER_SEEDS, marks=pytest.mark.release)])
def test_a_run_is_satisfied_after_a_loss_only_if_it_would_have_been(seeds):
    outcomes = [check(seed) for seed in seeds]

    assert ("SATISFIED", "SATISFIED") in outcomes


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [QUICK_SEEDS, pytest.param(FURTHER_SEEDS, marks=pytest.mark.release)])
def test_a_certified_success_survives_a_loss_and_its_duplicates(seeds):
    for seed in seeds:
        check_duplicates(seed)

"""Retries without a number of their own, and retries of a run that had succeeded.

In a story, `R1@2` is RUNNING with the attempt 1, reported at second 2. Only a capital R has a start. `due@40`
is the validator's finish time.
"""

from __future__ import annotations

from itertools import permutations

import pytest

from support.histories.long_partition import SECOND, START, LongPartition
from support.histories.small_partition import JOB

PHASES = {"R": "RUNNING", "F": "FAILED", "S": "SUCCEEDED", "C": "CANCELLED", "P": "PENDING", "Y": "RETRYING"}
RUN_TIME = {"limits": {"runTime": "20s"}}
DEADLINE = {"deadline": "40s"}
LATENCY = {"limits": {"latency": "40s"}}
FINISH_BY = {"expect": {"cron": "0 6 * * *", "finishBy": "09:00"}}


def reports_of(story, has_revisions=False):
    for revision, word in enumerate(story.split(), 1):
        name, second = word.split("@")
        at = START + int(second) * SECOND
        if name == "due":
            yield {"phase": "", "at": START, "metrics": {"finality.finish_by": str(at // SECOND)}}
            continue
        report = {"phase": PHASES[name[0].upper()], "attempt": int(name[1:] or 0), "at": at}
        yield report | ({"start": at} if name[0] == "R" else {}) | ({"revision": revision} if has_revisions else {})


def play(reports, spec=None, pause_s=0, then_s=120):
    """Deliver each report no earlier than it was made, and let time pass second by second between them."""
    usual = {"settle": "10s"} | ({} if spec is FINISH_BY else {"deadline": "1h"})
    part = LongPartition(usual | (spec or {}))
    for report in reports:
        while part.time < report["at"]:
            part.wait(SECOND)
        part.event(**report)
        passes(part, pause_s)
    passes(part, then_s)
    return part


def passes(part, seconds):
    if seconds:
        part.wait(1)
        part.wait(seconds * SECOND)


def outcomes(part):
    return [entry["outcome"] for entry in part.entries if "outcome" in entry]


def last_outcomes(story, spec=None, has_revisions=False):
    orders = list(permutations(reports_of(story, has_revisions)))
    sample = orders[:: 1 + len(orders) // 100 * 2]
    return {outcomes(play(order, spec, pause_s))[-1] for order in sample for pause_s in (0, 14)}


@pytest.mark.parametrize("has_revisions", [False, True])
@pytest.mark.parametrize(
    ("story", "outcome"),
    [
        ("R1@0 F1@2 Y1@3 C1@23", "VIOLATED"),
        ("R1@0 F1@2 R1@4 C1@24", "VIOLATED"),
        ("R1@0 F1@2 P1@4 C1@6", "VIOLATED"),
        ("R@0 F@2 P@4 C@6", "VIOLATED"),
        ("r@0 F@2 r@4 C@6", "VIOLATED"),
        ("F1@0 C1@20", "VIOLATED"),
        ("R1@0 S1@2 R1@17 C1@20", "SATISFIED"),
        ("r@0 S@2 r@4 C@6", "SATISFIED"),
        ("S1@0 C1@20", "SATISFIED"),
        ("R1@0 r1@1 F1@2 C1@6", "CANCELLED"),
        ("R@0 r@2 F@2 C@6", "CANCELLED"),
    ],
)
def test_a_cancellation_corrects_only_an_ending_that_was_neither_settled_nor_retried(story, outcome, has_revisions):
    assert set(outcomes(play(reports_of(story, has_revisions)))) == {outcome}
    assert last_outcomes(story, None, has_revisions) == {outcome}


@pytest.mark.parametrize("story", ["R1@0 S1@2 R2@17 F2@19 R3@21 S3@41", "R@0 S@2 R@17 F@19 R@28 F@30 R@39 S@60"])
def test_a_prompt_retry_after_a_success_never_makes_the_run_a_miss(story):
    assert set(outcomes(play(reports_of(story)))) == {"SATISFIED"}


@pytest.mark.parametrize(
    ("story", "outcome"),
    [
        ("S1@2 F2@19", "VIOLATED"),
        ("S1@2 F2@19 R3@28", "SATISFIED"),
        ("S1@2 F2@19 R3@29", "VIOLATED"),
        ("S1@2 F2@19 R3@21 C3@23", "VIOLATED"),
        ("S1@2 F2@19 R3@21 F3@23", "VIOLATED"),
        ("S1@2 R2@17 F2@19 R3@21 S3@41", "SATISFIED"),
    ],
)
def test_the_retry_of_a_further_attempt_decides_in_every_order(story, outcome):
    assert last_outcomes(story) == {outcome}


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("delay_s", [0, 600])
def test_the_failure_of_a_further_attempt_is_published_after_settle(restarts, delay_s):
    part = play(reports_of("R1@0 S1@2 R2@17"), then_s=2 + delay_s)
    part.event(**next(reports_of("F2@19")))
    passes(part, 9)
    if restarts:
        part.restart()
    assert set(outcomes(part)) == {"SATISFIED"}
    passes(part, 1)
    assert outcomes(part)[-1] == "VIOLATED"
    assert part.state.watches == {}


@pytest.mark.parametrize(
    ("story", "spec"), [("S1@2 R2@17 F2@19", {"settle": "none"}), ("R1@0 S1@2 R2@17 F2@38 R3@39", RUN_TIME)]
)
def test_a_further_attempt_gets_no_wait_without_settle_or_beyond_a_limit(story, spec):
    assert outcomes(play(reports_of(story), spec, then_s=0))[-1] == "VIOLATED"


def test_an_earlier_success_that_is_reported_late_does_not_withdraw_a_failure():
    assert set(outcomes(play(reports_of("F2@19 S1@2"), pause_s=14))) == {"VIOLATED"}


def test_a_prompt_retry_after_a_success_has_its_time_limit():
    part = play(reports_of("S1@2 R2@17 F2@19 R3@21"), DEADLINE)
    assert outcomes(part)[-2:] == ["SATISFIED", "EXPIRED"]


@pytest.mark.parametrize(
    ("story", "outcome"),
    [
        ("r@0 S@2 r@47 S@50", "SATISFIED"),
        ("R1@0 S1@2 R1@47 S1@50", "SATISFIED"),
        ("r@0 S@2 R@47 S@50", "SATISFIED"),
        ("r@0 S@2 r@47 F@50", "VIOLATED"),
        ("r@0 S@2 R@47 S@90", "EXPIRED"),
        ("r@0 S@35 S@41", "EXPIRED"),
        ("r@0 S@41 S@60", "EXPIRED"),
        ("r@0 F@2 r@4 S@50", "EXPIRED"),
    ],
)
def test_the_deadline_starts_again_after_a_success_that_had_settled(story, outcome):
    assert last_outcomes(story, DEADLINE) == {outcome}


@pytest.mark.parametrize("spec", [LATENCY, FINISH_BY])
@pytest.mark.parametrize(
    ("story", "is_met"),
    [
        ("R1@0 S1@2 R2@100 S2@110", True),
        ("R@0 S@2 R@100 S@110", True),
        ("r@0 S@2 r@100 S@110", True),
        ("R1@0 S1@2 S2@110", True),
        ("R1@0 S1@2 R2@100 F2@103 S3@110", True),
        ("R1@0 S1@2 R2@100", None),
        ("R1@0 S1@2 R2@100 F2@110", False),
        ("R1@0 S1@2 R2@20 S2@70", False),
        ("R1@0 F1@2 R2@100 S2@110", False),
        ("R1@0 S1@50 R2@100 S2@110", False),
        ("r@0 S@50 r@100 S@110", False),
    ],
)
def test_a_repeat_of_a_punctual_success_has_its_own_limits(story, spec, is_met):
    is_met = spec is FINISH_BY if is_met is None else is_met  # A repeat that hangs can exceed only `latency`.
    found = last_outcomes(f"{story} due@40" if spec is FINISH_BY else story, spec)
    assert {outcome == "SATISFIED" for outcome in found} == {is_met}


def test_the_latency_of_a_repeat_counts_from_its_start():
    assert play(reports_of("R1@0 S1@2 R2@100 S2@107"), LATENCY).last(JOB)["actual"]["latency"] == "7s"


def test_a_run_stays_satisfied_after_more_repeats_than_it_lists():
    story = " ".join(f"R{number}@{50 * number} S{number}@{50 * number + 2}" for number in range(1, 15))
    assert set(outcomes(play(reports_of(story), LATENCY))) == {"SATISFIED"}


@pytest.mark.parametrize(
    ("story", "outcome"),
    [
        ("r@0 F@10 r@55 S@65", "SATISFIED"),
        ("r@0 F@10 r@55 F@60 r@62 S@90", "SATISFIED"),
        ("r@0 F@10 r@55 S@99", "EXPIRED"),
        ("r@0 F@10 r@12 r@55 S@65", "EXPIRED"),
        ("r@0 S@10 r@55 S@99", "EXPIRED"),
    ],
)
def test_a_repeat_without_a_number_or_a_start_has_its_own_deadline(story, outcome):
    assert outcomes(play(reports_of(story), DEADLINE))[-1] == outcome


def test_a_deciding_cancelled_attempt_lists_its_unmet_requirements():
    entry = play(reports_of("R1@0 S1@2 R2@17 C2@47"), RUN_TIME).last(JOB)
    assert entry["outcome"] == "CANCELLED"
    assert entry["marks"] == ["CUT_SHORT"]
    assert entry["attempt_history"][1]["unmet"] == {"phase": "CANCELLED", "runTime": "30s"}

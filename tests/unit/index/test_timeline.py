"""The timeline's rules, on executions that list all their attempts."""

import pytest

from finality.index.series_members import Member
from finality.index.timeline.records import Attempt, EmptySlot, Execution
from finality.index.timeline.slots import slot_of
from finality.index.timeline.standing import Standing, recovers, standing_of, streak_of
from finality.index.timeline.verdicts import judge, judge_slot

MINUTE = 60 * 10**9
PROD = Member("prod")


def execution(job, *results, start=10, member=PROD, **fields):
    """Each attempt takes one minute, and the next starts ten minutes later. A trailing `!` marks a rerun."""
    starts = [(start + 10 * number) * MINUTE for number in range(len(results))]
    attempts = tuple(
        Attempt(number, result.rstrip("!"), started, started + MINUTE, result.endswith("!"))
        for number, (result, started) in enumerate(zip(results, starts, strict=True), 1)
    )
    is_over = results[-1] != "open"
    known = {"has_started": True, "has_ended": is_over, "has_outcome": is_over, "reported": 1_000 * MINUTE} | fields
    return Execution(job, ("load", "v"), "load", member, attempts, starts[0], **known)


def missed_slot(minute, *reruns, rule="calendar", **fields):
    empty = EmptySlot(rule, (minute - 5) * MINUTE, (minute + 5) * MINUTE, False)
    slot = {"slot": minute * MINUTE, "empty_slot": empty, "member": Member()}
    return execution(f"slot-{minute}", "missed", *reruns, start=minute - 1, **slot | fields)


@pytest.mark.parametrize(
    ("results", "category", "missed_minute"),
    [
        (["missed", "met"], "met", None),
        (["missed", "cancelled"], "missed", 11),
        (["missed", "open"], "missed", 11),
        (["met", "cancelled"], "met", None),
        (["met", "open"], "met", None),
        (["met", "missed"], "missed", 21),
        (["cancelled", "open"], "open", None),
        (["missed", "missed"], "missed", 21),
        (["missed", "missed!"], "missed", 11),
        (["missed", "met!", "missed!"], "missed", 31),
        (["missed", "waiting!"], "missed", 11),
        (["waiting"], "open", 11),
        (["not_judged"], "not_judged", 11),
    ],
)
def test_the_deciding_attempt_gives_the_category_and_the_time(results, category, missed_minute):
    verdict = judge(execution("a", *results))
    assert verdict.category == category
    assert (verdict.miss and verdict.miss.at // MINUTE) == missed_minute


@pytest.mark.parametrize(
    ("success", "is_recovery"),
    [
        ({"start": 61}, True),
        ({"start": 59}, False),
        ({"start": 61, "trigger": "push"}, False),
        ({"start": 61, "trigger": "manual"}, True),
        ({"start": 61, "trigger": "backfill", "slot": 30 * MINUTE}, False),
        ({"start": 61, "trigger": "backfill", "slot": 60 * MINUTE}, True),
        ({"start": 61, "member": Member("staging")}, False),
    ],
)
def test_scheduler_miss_recovery_depends_on_start_and_trigger(success, is_recovery):
    miss = judge(missed_slot(60, needs_scheduler=True, member=PROD)).miss
    assert recovers(judge(execution("b", "met", **success)).success, miss) == is_recovery


def test_the_rerun_of_a_slot_recovers_no_later_slot():
    make_up = judge(execution("b", "met!", start=100, slot=30 * MINUTE)).success
    assert [recovers(make_up, judge(missed_slot(minute)).miss) for minute in (10, 60)] == [True, False]


@pytest.mark.parametrize(
    ("reruns", "result", "start", "category", "stands"),
    [
        ([], "met", 58, "repaired", False),
        ([], "met", 66, "missed", False),
        ([], "missed", 61, "missed", True),
        ([], "open", 61, "missed", True),
        (["missed!"], "met", 61, "repaired", False),
        (["met!"], "missed", 61, "met", False),
        (["met!"], "missed", 80, "missed", True),
    ],
)
def test_a_missed_slot_and_its_run_count_once(reruns, result, start, category, stands):
    verdicts = judge_slot(missed_slot(60, *reruns), execution("late", result, start=start, slot=60 * MINUTE))
    assert [one.category for one in verdicts if one.is_counted] == [category]
    successes = [one.success for one in verdicts if one.success]
    misses = [one.miss for one in verdicts if one.miss]
    assert any(not any(recovers(success, miss) for success in successes) for miss in misses) == stands


def test_late_start_stays_a_miss_after_false_overdue_is_corrected():
    late = execution("late", "met", start=66, slot=60 * MINUTE, was_corrected=True)
    assert [one.category for one in judge_slot(missed_slot(60), late)] == ["missed", "missed"]


def test_another_instance_does_not_recover_a_slot_whose_run_is_known_to_be_open():
    slot, _ = judge_slot(missed_slot(60), execution("late", "open", start=61, reported=70 * MINUTE))
    staging = [judge(execution("b", "met", start=start, member=Member("staging"))).success for start in (66, 75)]
    assert [recovers(success, slot.miss) for success in staging] == [True, False]


@pytest.mark.parametrize(
    ("rule", "result", "fields", "minute"),
    [
        ("calendar", "met", {"slot": 60 * MINUTE}, 60),
        ("calendar", "met", {"slot": 60 * MINUTE, "trigger": "backfill"}, None),
        ("calendar", "met", {}, None),
        ("calendar", "open", {}, 64),
        ("calendar", "open", {"reported": 63 * MINUTE}, None),
        ("every", "met", {}, 64),
        ("every", "met", {"trigger": "manual"}, None),
        ("successEvery", "met", {"trigger": "manual"}, 64),
        ("successEvery", "missed", {}, None),
    ],
)
def test_run_is_matched_to_its_missed_slot(rule, result, fields, minute):
    slots = [missed_slot(60, rule=rule), missed_slot(64, rule=rule)]
    found = slot_of(execution("late", result, start=63, **fields), slots, ())
    assert (found and found.slot // MINUTE) == minute


def test_dismissed_miss_falls_back_to_earlier_unresolved_miss():
    failure = Standing(1, "failed", judge(execution("a", "missed")).miss)
    slot = Standing(2, "missed", judge(missed_slot(60)).miss)
    assert standing_of(Standing(3, "running"), [slot, failure]) == slot
    assert standing_of(slot, [slot, failure], lambda miss: "paused" * miss.is_slot) == failure
    assert standing_of(slot, [slot], lambda miss: "paused") == Standing(2, "cancelled", None, "paused")


def test_a_push_interrupts_a_streak_of_failures_but_not_of_missed_slots():
    neighbours = [None, judge(execution("b", "met", trigger="push")).success, None]
    assert streak_of(judge(execution("a", "missed")).miss, neighbours) == 1
    assert streak_of(judge(missed_slot(60, needs_scheduler=True)).miss, neighbours) == 2

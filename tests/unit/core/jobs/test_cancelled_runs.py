"""From fold version 7, a timeout fails a run, and a cancelled scheduled run is a miss. Both implementations agree."""

import pytest

from support.histories.long_partition import START, LongPartition, key
from support.histories.small_partition import JOB

SCHEDULED = {"labels": {"trigger": "scheduled"}}


def site(fold=7, **spec):
    return LongPartition({"settle": "none", **spec}, fold)


@pytest.mark.parametrize(
    ("fold", "fields", "marks"),
    [
        (7, SCHEDULED, ["CUT_SHORT"]),
        (7, SCHEDULED | {"reason": "DELETED"}, ["CUT_SHORT"]),
        (7, SCHEDULED | {"reason": "USER"}, None),
        (7, SCHEDULED | {"reason": "REMOVED"}, None),
        (7, {"labels": {"trigger": "push"}}, None),
        (6, SCHEDULED, None),
    ],
)
def test_a_cancelled_scheduled_run_is_a_miss_unless_a_person_cancelled_it(fold, fields, marks):
    part = site(fold)
    assert part.result("CANCELLED", JOB, at=START, **fields) == "CANCELLED"
    assert part.last(JOB).get("marks") == marks


def test_a_contract_can_accept_the_cancellation():
    part = site(targetState={"phase": ["SUCCEEDED", "CANCELLED"]})
    assert part.result("CANCELLED", JOB, at=START, **SCHEDULED) == "SATISFIED"


def test_a_late_trigger_amends_the_outcome():
    part = site()
    part.event("CANCELLED", at=START)
    (amendment,) = part.event("RUNNING", at=START - 1, **SCHEDULED)
    assert amendment["class"] == "outcome"
    assert amendment["marks"] == ["CUT_SHORT"]
    assert amendment["fold"] == 7


@pytest.mark.parametrize("before", ["", "RUNNING", "CANCELLED"])
@pytest.mark.parametrize(("fields", "phase"), [({}, "FAILED"), ({"parent": key("whole")}, "CANCELLED")])
def test_a_timeout_fails_a_run_but_not_a_step(before, fields, phase):
    part = site()
    if before:
        part.event(before, at=START - 1)
    part.event("CANCELLED", at=START, reason="TIMEOUT", **fields)
    assert part.last(JOB)["phase"] == phase


def test_a_run_from_before_the_switch_keeps_the_old_rules():
    part = site(6)
    part.event("RUNNING", at=START, **SCHEDULED)
    part.command(op="fold", fold=7)
    assert part.result("CANCELLED", JOB, at=START + 1, reason="TIMEOUT") == "CANCELLED"
    assert part.last(JOB).keys().isdisjoint(("marks", "fold"))
    assert part.result("CANCELLED", key("new"), at=START + 1, reason="TIMEOUT") == "VIOLATED"

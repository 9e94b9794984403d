"""A scheduled run that reports only its end is judged by that time. Both implementations fold every record."""

from __future__ import annotations

import pytest

from support.histories.long_partition import HOUR, MINUTE, START, LongPartition, key
from support.histories.small_partition import JOB

CONTRACT = {"selector": {"job": "load"}, "expect": {"cron": "0 5 * * *"}, "deadline": "1h", "settle": "none"}


@pytest.mark.parametrize(
    ("took", "more", "outcome"),
    [
        (HOUR, {}, "SATISFIED"),
        (90 * MINUTE, {}, "EXPIRED"),
        (90 * MINUTE, {"labels": {"trigger": "backfill"}}, "SATISFIED"),
    ],
)
@pytest.mark.parametrize("is_slot_late", [False, True])
def test_the_deadline_counts_from_the_slot_to_the_reported_end(took, more, outcome, is_slot_late):
    part = LongPartition(CONTRACT, digest_every=1)
    slot = {"slot": part.time - took, **more}
    part.event("SUCCEEDED", key(1), name="load", at=part.time, **({} if is_slot_late else slot))
    part.event("", key(1), **slot)
    said = part.last(key(1))
    assert (said["outcome"], said["actual"].get("deadline")) == (outcome, "1h30m" if outcome == "EXPIRED" else None)


def test_a_cancelled_run_is_no_miss_once_its_slot_is_taken_back():
    part = LongPartition({"settle": "none", "expect": {"cron": "0 * * * *"}})
    part.event("CANCELLED", at=START, start=START)
    part.event("", slot=START)
    assert part.last(JOB)["marks"] == ["CUT_SHORT"]
    part.event("", conditions={"finality.fills_slot": False})
    assert "marks" not in part.last(JOB)
    assert "slot" not in part.last(JOB)


OWN_DEADLINE = {"finality.own_deadline": True}


def start_retry(part):
    """Start a job 50 minutes after the slot that it names, and return the fields of its reports."""
    fields = {"name": "load", "slot": part.time - 50 * MINUTE, "start": part.time, "created": part.time}
    part.event("RUNNING", key(1), at=part.time, **fields)
    return fields


@pytest.mark.parametrize(("took", "outcome"), [(HOUR, "SATISFIED"), (HOUR + MINUTE, "EXPIRED")])
@pytest.mark.parametrize("is_told_late", [False, True])
def test_a_retry_with_its_own_deadline_counts_from_its_start(took, outcome, is_told_late):
    part = LongPartition(CONTRACT, digest_every=1)
    fields = start_retry(part)
    if not is_told_late:
        part.event("", key(1), conditions=OWN_DEADLINE)
    part.wait(took)
    part.event("SUCCEEDED", key(1), at=fields["start"] + took, **fields)
    if is_told_late:
        assert part.last(key(1))["outcome"] == "EXPIRED"
        part.event("", key(1), conditions=OWN_DEADLINE)
    assert part.last(key(1))["outcome"] == outcome
    assert part.last(key(1))["slot"] == str(fields["slot"])


def test_a_hung_retry_expires_at_its_own_deadline():
    part = LongPartition(CONTRACT, digest_every=1)
    start_retry(part)
    part.event("", key(1), conditions=OWN_DEADLINE)
    part.wait(59 * MINUTE)
    assert "outcome" not in part.last(key(1))
    part.wait(2 * MINUTE)
    assert part.last(key(1))["outcome"] == "EXPIRED"

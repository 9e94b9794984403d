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

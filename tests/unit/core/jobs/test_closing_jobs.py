"""Jobs that an operator closes, or that were silent for too long, end without a guess."""

from __future__ import annotations

from typing import Any

import pytest

from finality.core.records import CHECKPOINT
from support.histories.long_partition import DAY, HOUR, START, LongPartition, key
from support.histories.small_partition import kinds

JOB = key(1)
AT_ONCE = {"settle": "none"}


def ending(part: LongPartition, job: str = JOB) -> tuple[str, list[str]]:
    entry = part.last(job)
    return entry.get("outcome", "open"), entry.get("marks", [])


def test_a_closed_job_is_unproven_until_its_real_ending_amends_it() -> None:
    part = LongPartition({**AT_ONCE, "compensations": [{"on": "UNPROVEN", "action": "rerun"}]})
    part.event("RUNNING", at=START)
    control, outcome = part.command(op="close", job=f"{key('unknown')}\n{JOB}\n{JOB}")
    assert control["closed"] == 1
    assert outcome["outcome"] == "UNPROVEN"
    assert outcome["marks"] == ["CLOSED"]
    part.event("FAILED", at=START + 1)
    assert part.outcomes() == ["outcome UNPROVEN", "amendment VIOLATED"]


@pytest.mark.parametrize(
    ("fields", "outcome"),
    [({"at": START + HOUR}, "SATISFIED"), ({"at": START + 2 * DAY}, "EXPIRED"), ({}, "SATISFIED")],
)
def test_closing_a_job_does_not_lift_its_deadline(fields: dict[str, Any], outcome: str) -> None:
    part = LongPartition({**AT_ONCE, "deadline": "1d"})
    part.event("RUNNING", at=START)
    part.command(op="close", job=JOB)
    assert part.result("SUCCEEDED", JOB, **fields) == outcome


def test_jobs_that_may_have_succeeded_or_are_disputed_cannot_be_closed() -> None:
    part = LongPartition({"settle": "1h", "ordering": {"revisions": "contiguous"}})
    part.event("SUCCEEDED", key("settling"), at=START)
    part.event("RUNNING", key("held"), revision=1)
    part.event("SUCCEEDED", key("held"), revision=3)
    part.event("RUNNING", key("disputed"))
    part.command(op="quarantine", job=key("disputed"))
    [control] = part.command(op="close", job="\n".join(part.state.jobs))
    assert "closed" not in control
    assert len(part.state.jobs) == 3


def test_closing_a_root_cancels_no_child() -> None:
    part = LongPartition({**AT_ONCE, "cascade": {"parent": "root"}})
    part.event("RUNNING")
    part.event("RUNNING", key("before"), root=JOB)
    part.command(op="close", job=JOB)
    part.event("RUNNING", key("after"), root=JOB)
    part.command(op="quarantine", job=key("before"))
    part.command(op="release", job=key("before"))
    assert sorted(part.state.jobs) == [key("after"), key("before")]


@pytest.mark.parametrize("mode", ["ticks", "events"])
@pytest.mark.parametrize("fields", [{}, {"at": 1}, {"at": START}, {"at": 2**62}])
def test_a_job_without_a_deadline_is_closed_after_30_silent_days(mode: str, fields: dict[str, Any]) -> None:
    part = LongPartition(log_time=mode)
    part.event("RUNNING", **fields)
    part.days(20)
    part.event("RUNNING", **fields)  # Even a duplicate shows that the job is alive.
    part.days(15)
    part.restart()
    part.days(15)
    assert ending(part) == ("open", [])
    part.days(2)
    assert ending(part) == ("UNPROVEN", ["STALE"])
    assert part.result("SUCCEEDED", JOB) == "SATISFIED"


def test_a_long_deadline_is_honoured_and_one_from_an_absurd_slot_is_bounded() -> None:
    part = LongPartition({**AT_ONCE, "deadline": "40d", "selector": {"source": "s"}, "expect": {"cron": "0 5 * * *"}})
    part.event("RUNNING", at=START)
    part.event("PENDING", key("slot"), slot=2**62)
    part.days(73)
    assert ending(part) == ("EXPIRED", [])
    assert ending(part, key("slot")) == ("UNPROVEN", ["STALE"])


@pytest.mark.parametrize(("memory", "silence"), [(0, 30), (2, 30), (45, 45)])
def test_the_silence_is_the_memory_period_but_at_least_30_days(memory: int, silence: int) -> None:
    part = LongPartition(memory=str(memory * DAY))
    part.event("RUNNING")
    part.days(1 + silence)
    assert ending(part) == ("open", [])
    part.days(1)
    assert ending(part) == ("UNPROVEN", ["STALE"])


def test_a_quarantined_job_is_never_stale() -> None:
    part = LongPartition()
    part.event("RUNNING")
    part.command(op="quarantine", job=JOB)
    part.days(40)
    assert ending(part) == ("open", ["QUARANTINED"])


def test_silence_starts_after_a_stop() -> None:
    part = LongPartition()
    part.event("RUNNING", key("backlog"))
    part.wait(40 * DAY)
    part.days(30)
    assert len(part.state.jobs) == 1
    part.days(1)
    assert len(part.state.jobs) == 0


def test_a_checkpoint_record_is_followed_by_a_digest() -> None:
    assert kinds(LongPartition().record(CHECKPOINT, b"")) == ["digest"]


@pytest.mark.parametrize(
    ("names", "error"),
    [
        (["dr", "new", "primary"], None),
        (["primary"], None),
        (["primary", "dr"], None),  # This is the order of the genesis record.
        (["primary", "new"], "SITES_DIFFER"),
        (["primary", "primary"], "SITES_DIFFER"),
        (["dr"], "SITES_DIFFER"),
    ],
)
def test_a_command_can_add_and_remove_sites(names: list[str], error: str | None) -> None:
    sites = [{"quorum": 1, "site": name, "voters": ["r1"]} for name in names]
    assert LongPartition().command(op="voters", sites=sites)[0].get("error") == error

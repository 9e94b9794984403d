"""In events mode, log time jumps only when two jobs agree."""

from __future__ import annotations

import pytest

from support.histories.long_partition import DAY, HOUR, MINUTE, START, YEAR, LongPartition, key

DEADLINE = {"deadline": "8m", "settle": "none", "selector": {"source": "s"}}


def running() -> LongPartition:
    part = LongPartition(DEADLINE, log_time="events")
    part.event("RUNNING", key("waiting"), at=START)
    return part


@pytest.mark.parametrize("ahead", [HOUR, YEAR])
def test_one_job_with_a_wrong_clock_expires_no_other_job(ahead: int) -> None:
    part = running()
    part.event("RUNNING", key("odd"), at=START + ahead)
    part.event("SUCCEEDED", key("odd"), at=START + ahead + MINUTE)
    assert part.outcomes(key("odd")) == ["outcome SATISFIED"]
    assert part.outcomes(key("waiting")) == []


def test_two_absurd_times_with_a_normal_event_between_them_do_not_confirm_each_other() -> None:
    part = running()
    part.event("SUCCEEDED", key("odd"), at=START + YEAR)
    part.event("RUNNING", key("normal"), at=START)
    part.event("SUCCEEDED", key("odd too"), at=START + YEAR)
    assert part.state.log_time == START
    assert max(int(row.get("time", 0)) for row in part.entries) == START


@pytest.mark.parametrize("times", [(DAY, YEAR), (YEAR, DAY)])
def test_a_second_job_confirms_the_smaller_jump(times: tuple[int, int]) -> None:
    part = running()
    part.event("RUNNING", key("first"), at=START + times[0])
    part.restart()
    part.event("RUNNING", key("second"), at=START + times[1])
    assert part.state.log_time == START + DAY
    assert [part.outcomes(key(name)) for name in ("waiting", "first", "second")] == [["outcome EXPIRED"], [], []]


def test_a_job_that_is_alone_in_a_recording_is_judged_by_its_own_times() -> None:
    part = running()
    part.event("SUCCEEDED", key("waiting"), at=START + HOUR)
    assert part.last(key("waiting"))["outcome"] == "EXPIRED"

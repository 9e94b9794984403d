"""No event can block forgetting, move a horizon or cause other jobs to be rejected."""

from __future__ import annotations

from typing import Any

import pytest

from finality.core.jobs.ageing import eviction
from finality.verify.refold import evict_old_jobs
from support.histories.long_partition import DAY, HOUR, MINUTE, SECOND, START, YEAR, LongPartition, key

MODES = pytest.mark.parametrize("mode", ["ticks", "events"])
ODD_TIMES: dict[str, dict[str, Any]] = {
    "none": {},
    "next year": {"at": START + YEAR},
    "next week": {"at": START + 7 * DAY},
    "the greatest": {"at": 2**63 - 1},
    "1970": {"at": 1},
    "the least": {"at": -(2**63) + 1},
    "an end next year": {"end": START + YEAR},
}


def daily_jobs(part: LongPartition, days: int) -> set[str]:
    """Finish one job a day, and return their outcomes."""
    results = set()
    for _ in range(days):
        part.days(1)
        results.add(part.result("SUCCEEDED", key(part.time), at=part.time))
    return results


@MODES
@pytest.mark.parametrize("odd", ODD_TIMES)
def test_a_job_with_an_odd_time_is_forgotten_like_any_other(mode: str, odd: str) -> None:
    part = LongPartition(log_time=mode)
    part.event("SUCCEEDED", key("odd"), **ODD_TIMES[odd])
    daily_jobs(part, 29)
    assert key("odd") in part.state.tombstones
    assert daily_jobs(part, 11) == {"SATISFIED"}
    assert key("odd") not in part.state.tombstones
    assert 30 <= len(part.state.tombstones) <= 33
    assert part.state.horizons["default/s/i"] < part.time - 30 * DAY


@MODES
@pytest.mark.parametrize("odd", ODD_TIMES)
def test_evicting_a_job_with_an_odd_time_rejects_no_other_job(mode: str, odd: str) -> None:
    part = LongPartition(log_time=mode, max_finished=2)
    part.event("SUCCEEDED", key("odd"), **ODD_TIMES[odd])
    assert daily_jobs(part, 8) == {"SATISFIED"}


def test_a_future_time_does_not_move_the_horizon_past_an_import_of_old_jobs() -> None:
    part = LongPartition()
    part.event("SUCCEEDED", key("odd"), at=START + 20 * DAY)
    part.days(60)
    assert part.result("SUCCEEDED", key("old"), at=START - YEAR) == "SATISFIED"


@MODES
def test_a_retired_source_is_forgotten_and_later_its_horizon_too(mode: str) -> None:
    part = LongPartition(log_time=mode)
    last = key("last", "retired")
    part.event("SUCCEEDED", last, at=START)
    part.days(33)
    assert len(part.state.tombstones) == 0
    assert part.result("SUCCEEDED", last, at=START) == "beyond-memory"
    part.wait(361 * DAY)
    assert [item for item in part.state.items() if item.startswith(b"s/")] == []


def test_the_sources_that_were_used_last_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(eviction, "MAX_SOURCES", 3)
    monkeypatch.setattr(evict_old_jobs, "SOURCES", 3)
    part = LongPartition()
    for name in "edcba":
        part.event("SUCCEEDED", key(1, name), at=part.time)
        part.days(1)
    part.days(35)
    assert sorted(part.state.horizons) == ["default/a/i", "default/b/i", "default/c/i"]


@MODES
def test_after_a_month_a_job_without_a_time_counts_and_a_dated_duplicate_does_not(mode: str) -> None:
    part = LongPartition(log_time=mode)
    part.event("SUCCEEDED", key("dated"), at=START)
    part.event("SUCCEEDED", key("ended", "other"), end=START)
    part.days(33)
    assert part.result("SUCCEEDED", key("new")) == "SATISFIED"
    assert part.result("SUCCEEDED", key("dated"), at=START) == "beyond-memory"
    assert part.result("SUCCEEDED", key("ended", "other"), end=START) == "beyond-memory"


def test_jobs_that_finish_while_log_time_is_held_after_a_long_stop_are_remembered() -> None:
    part = LongPartition()
    part.event("SUCCEEDED", key("backlog"), at=START + 40 * DAY)
    part.wait(40 * DAY)
    part.days(29)
    assert key("backlog") in part.state.tombstones
    part.days(2)
    assert part.result("SUCCEEDED", key("backlog"), at=START + 40 * DAY) == "beyond-memory"


def test_a_job_is_remembered_while_its_further_attempt_can_exceed_a_limit():
    part = LongPartition({"limits": {"runTime": "72h"}})
    for name in ("repeated", "other"):
        part.event("SUCCEEDED", key(name), attempt=1, start=part.time - SECOND, end=part.time, at=part.time)
        part.wait(MINUTE)
    part.wait(HOUR)
    part.days(29)
    part.event("RUNNING", key("repeated"), attempt=2, start=part.time, at=part.time)
    for _ in range(11):
        part.wait(6 * HOUR)
    assert key("other") not in part.state.tombstones
    part.restart()

    part.days(2)
    assert part.last(key("repeated"))["outcome"] == "EXPIRED"
    assert not part.state.tombstones
    assert not part.state.watches


def test_the_limit_on_finished_jobs_also_removes_one_with_an_open_attempt():
    part = LongPartition({"limits": {"runTime": "72h"}}, max_finished=1)
    for name in ("repeated", "other"):
        part.event("SUCCEEDED", key(name), attempt=1, start=part.time - SECOND, end=part.time, at=part.time)
        part.wait(MINUTE)
    part.event("RUNNING", key("repeated"), attempt=2, start=part.time, at=part.time)
    assert part.state.watches

    part.wait(HOUR)
    assert list(part.state.tombstones) == [key("other")]

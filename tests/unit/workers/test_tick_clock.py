"""Which time a leader writes into ticks when its clocks disagree."""

from __future__ import annotations

from typing import Any

import pytest

from finality.core.quorum.votes import VoterState
from finality.redis import server_clock
from finality.redis.server_connection import RedisOptions
from finality.workers.reconciler.tick_clock import TickClock
from finality.workers.reconciler.voter_clocks import Clocks
from support.histories.long_partition import DAY, HOUR, MINUTE, SECOND, START, YEAR


def error_at(
    clock: TickClock, now: int, voters: int, reference: int | None = None, log_time: int = START
) -> int | None:
    """How far the chosen time is off, if the two clocks are off by `voters` and `reference`."""
    at = clock.read(START + now + voters, None if reference is None else START + now + reference, log_time, now)
    return None if at is None else at - START - now


def test_clock_jump_is_accepted_after_a_sixtieth_of_its_size() -> None:
    """This is what a machine sees when it wakes up from suspend."""
    clock = TickClock()
    assert error_at(clock, 0, 0) == 0
    assert error_at(clock, SECOND, 8 * HOUR) is None
    assert clock.doubt is not None
    assert "8h ahead of the time that has really passed" in clock.doubt.text
    assert error_at(clock, 8 * MINUTE, 8 * HOUR) is None
    assert error_at(clock, 8 * MINUTE + SECOND, 8 * HOUR) == 8 * HOUR
    assert clock.doubt is None


def test_the_wait_starts_again_when_the_clock_jumps_again() -> None:
    clock = TickClock()
    error_at(clock, 0, 0)
    for now, skew in ((1, HOUR), (30, 0), (59, HOUR), (100, HOUR), (110, HOUR // 2), (130, HOUR // 2)):
        assert error_at(clock, now * SECOND, skew) == (None if skew else 0)


@pytest.mark.parametrize(("stop", "first"), [(31 * DAY, 0), (401 * DAY, None)])
def test_downtime_over_a_month_is_accepted_after_five_minutes(stop: int, first: int | None) -> None:
    clock = TickClock()
    assert error_at(clock, 0, 0, 0, START - stop) == first
    assert error_at(clock, 5 * MINUTE, 0, 0, START - stop) == 0


@pytest.mark.parametrize("skew", [YEAR, -YEAR])
def test_a_reference_that_jumps_is_outvoted(skew: int) -> None:
    clock = TickClock()
    error_at(clock, 0, 0, 0)
    assert error_at(clock, SECOND, 0, skew) == 0
    assert clock.doubt is not None


@pytest.mark.parametrize(("reference", "error"), [(30 * SECOND, 0), (HOUR, None), (YEAR, None), (-YEAR, None)])
def test_a_wrong_reference_at_the_start_never_puts_log_time_ahead(reference: int, error: int | None) -> None:
    clock = TickClock()
    assert error_at(clock, 0, 0, reference) == error
    assert clock.doubt is not None


def test_log_time_that_is_already_ahead_is_reported() -> None:
    clock = TickClock()
    assert error_at(clock, 0, 0, log_time=START + YEAR) is None
    assert clock.doubt is not None
    assert "365d behind log time" in clock.doubt.text


def test_a_clock_that_changed_while_the_leader_was_paused_does_not_count_yet() -> None:
    clocks = Clocks()
    for now, told in ((0, START), (SECOND, START + SECOND), (DAY, START + 2 * SECOND)):
        clocks.look({"r2": VoterState("r2", "boot", told, ())}, now)
    assert clocks.moving(DAY) == {}


def test_redis_clock_is_read_once_a_second_and_rarely_until_it_responds(monkeypatch: pytest.MonkeyPatch) -> None:
    answers: list[Any] = [None, [[b"1800000000", b"250000"]], None, [[b"1800000002", b"0"]]]
    monkeypatch.setattr(server_clock.RedisService, "begin", lambda *_: True)
    monkeypatch.setattr(server_clock.RedisService, "finish", lambda _: answers.pop(0))
    now = 0.0
    clock = server_clock.RedisClock(["redis://127.0.0.1:1"], RedisOptions(), lambda: now)
    told = []
    for step in (0, 29, 1, 0.5, 0.5, 1):
        now += step
        told.append(clock())
    assert told == [None, None, START + SECOND // 4, START + 3 * SECOND // 4, None, START + 2 * SECOND]


def test_a_voter_does_not_count_as_stopped_before_its_clock_could_move() -> None:
    """A reconciler that shuts down right after its start must still save its state."""
    clocks = Clocks()
    rows = {"r1": VoterState("r1", "boot", START, ())}
    clocks.look(rows, HOUR)
    assert clocks.not_stopped(HOUR + SECOND) == {"r1"}
    clocks.look(rows, HOUR + 4 * SECOND)
    assert clocks.not_stopped(HOUR + 4 * SECOND) == set()

"""What keeps a service from working is said when it begins, rarely while it lasts, and when it ends."""

from __future__ import annotations

from collections.abc import Mapping
from threading import Thread

import pytest

from finality.core.interfaces import Level
from finality.runtime.service_log import ServiceLog


class Said:
    """A log with a clock of its own, and what it has said: (event, state, text)."""

    def __init__(self) -> None:
        self.now = 1_000.0
        self.rows: list[tuple[str, object, str]] = []
        self.log = ServiceLog(self._write, lambda: self.now)

    def _write(self, level: Level, event: str, text: str, values: Mapping[str, object]) -> None:
        self.rows.append((event, values.get("state"), text))

    def states(self) -> list[object]:
        """Begin, repetition and end in the order in which they were said."""
        return [state for _, state, _ in self.rows]

    def pass_time(self, seconds: int) -> None:
        """A loop that looks ten times a second."""
        for _ in range(seconds * 10):
            self.now += 0.1
            self.log.look()


@pytest.fixture
def said() -> Said:
    return Said()


def test_repeated_state_is_logged_once(said: Said) -> None:
    for number in range(1_000):
        said.log.begins("waiting", f"waiting: no answer after {number} s")
    assert said.rows == [("waiting", "began", "waiting: no answer after 0 s")]
    assert said.log.states == {"waiting": "waiting: no answer after 999 s"}


def test_ongoing_state_is_logged_every_five_minutes_and_resolved_once(said: Said) -> None:
    said.log.begins("waiting", "waiting: no broker")
    said.pass_time(299)
    assert said.states() == ["began"]
    said.pass_time(602)
    assert said.states() == ["began", "lasts", "lasts", "lasts"]
    assert said.rows[-1][2] == "for 15 min now: waiting: no broker"
    said.log.ends("waiting")
    said.log.ends("waiting")
    said.pass_time(400)
    assert said.states()[4:] == ["over"]
    assert said.rows[-1][2] == "resolved after 901 s: waiting: no broker"
    assert said.log.states == {}


def test_changed_cause_is_logged_a_limited_number_of_times(said: Said) -> None:
    for number in range(50):
        said.log.begins("waiting", f"waiting: {chr(97 + number % 26)}")
    assert said.states() == ["began", "lasts", "lasts", "lasts", "lasts"]


def test_state_resolves_after_its_quiet_period(said: Said) -> None:
    for _ in range(3):
        said.log.begins("waiting", "waiting: silence", quiet_period_s=15)
        said.pass_time(14)
    assert said.states() == ["began"]
    said.pass_time(2)
    assert said.rows[1:] == [("waiting", "over", "resolved after 28 s: waiting: silence")]


def test_polled_check_opens_a_state_only_if_the_problem_persists(said: Said) -> None:
    trouble = ""
    said.log.asks("redis_away", lambda: trouble, "primary", patience=3)
    said.pass_time(5)
    trouble = "no answer"
    said.pass_time(2)
    trouble = ""
    said.pass_time(5)
    assert said.rows == [], "a moment is no state"
    trouble = "no answer"
    said.pass_time(20)
    trouble = "connection refused"
    said.pass_time(20)
    assert said.states() == ["began"]
    trouble = ""
    said.pass_time(10)
    assert said.states() == ["began", "over"]


def test_flapping_state_logging_is_throttled(said: Said) -> None:
    trouble = ""
    said.log.asks("redis_away", lambda: trouble)
    for _ in range(360):  # an hour
        trouble = "no answer"
        said.pass_time(4)
        trouble = ""
        said.pass_time(6)
    assert len(said.rows) < 24


def test_states_with_different_keys_are_independent(said: Said) -> None:
    said.log.begins("alert", "STALLED: a", "a")
    said.log.begins("alert", "STALLED: b", "b")
    said.log.ends("alert", "STALLED is over: a", "a")
    assert [text for _, _, text in said.rows] == ["STALLED: a", "STALLED: b", "STALLED is over: a"]
    assert said.log.states == {"alert": "STALLED: b"}


def test_state_from_concurrent_threads_is_logged_once(said: Said) -> None:
    threads = [
        Thread(target=lambda: [said.log.begins("kafka_client", "refused") for _ in range(2_000)]) for _ in range(8)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert said.states() == ["began"]


def test_broken_log_pipe_does_not_stop_the_service() -> None:
    def write(level: Level, event: str, text: str, values: Mapping[str, object]) -> None:
        raise BrokenPipeError

    ServiceLog(write).event("running", "ingest is running")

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


def test_a_state_is_said_once_however_often_it_is_noted(said: Said) -> None:
    for number in range(1_000):
        said.log.begins("waiting", f"waiting: no answer after {number} s")
    assert said.rows == [("waiting", "began", "waiting: no answer after 0 s")]
    assert said.log.states == {"waiting": "waiting: no answer after 999 s"}


def test_it_is_repeated_every_five_minutes_and_ended_once(said: Said) -> None:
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


def test_another_cause_is_news_but_not_without_end(said: Said) -> None:
    for number in range(50):
        said.log.begins("waiting", f"waiting: {chr(97 + number % 26)}")
    assert said.states() == ["began", "lasts", "lasts", "lasts", "lasts"]


def test_what_is_not_noted_any_more_is_over(said: Said) -> None:
    for _ in range(3):
        said.log.begins("waiting", "waiting: silence", calm_s=15)
        said.pass_time(14)
    assert said.states() == ["began"]
    said.pass_time(2)
    assert said.rows[1:] == [("waiting", "over", "resolved after 28 s: waiting: silence")]


def test_a_question_begins_a_state_when_the_trouble_lasts(said: Said) -> None:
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


def test_what_comes_and_goes_is_said_less_and_less(said: Said) -> None:
    trouble = ""
    said.log.asks("redis_away", lambda: trouble)
    for _ in range(360):  # an hour
        trouble = "no answer"
        said.pass_time(4)
        trouble = ""
        said.pass_time(6)
    assert len(said.rows) < 24


def test_states_of_several_things_are_apart(said: Said) -> None:
    said.log.begins("alert", "STALLED: a", "a")
    said.log.begins("alert", "STALLED: b", "b")
    said.log.ends("alert", "STALLED is over: a", "a")
    assert [text for _, _, text in said.rows] == ["STALLED: a", "STALLED: b", "STALLED is over: a"]
    assert said.log.states == {"alert": "STALLED: b"}


def test_threads_say_it_once(said: Said) -> None:
    threads = [
        Thread(target=lambda: [said.log.begins("kafka_client", "refused") for _ in range(2_000)]) for _ in range(8)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert said.states() == ["began"]


def test_a_reader_that_has_gone_ends_no_service() -> None:
    def write(level: Level, event: str, text: str, values: Mapping[str, object]) -> None:
        raise BrokenPipeError

    ServiceLog(write).event("running", "ingest is running")

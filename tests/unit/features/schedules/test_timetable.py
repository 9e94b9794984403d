"""Which run fills which slot, and which slots were missed."""

from __future__ import annotations

from finality.core.contracts.contract import Contract, contract_of_tree
from finality.features.schedules.timetable import StartedRun, Timetable

MINUTE = 60 * 10**9
HOUR = 60 * MINUTE


def contract(cron: str = "0 5 * * *", grace: str = "1h") -> Contract:
    """Of runs called nightly."""
    tree = {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": "StatefulJob",
        "metadata": {"name": "nightly"},
        "spec": {"selector": {"job": "nightly"}, "expect": {"cron": cron, "grace": grace}},
    }
    made, faults = contract_of_tree(tree)
    assert made is not None, faults
    return made


def test_a_run_fills_only_the_slot_in_whose_window_it_starts() -> None:
    table = Timetable(contract(), 0)
    assert table.began(StartedRun("early", 4 * HOUR + 30 * MINUTE)) == 5 * HOUR
    assert table.began(StartedRun("early", 29 * HOUR)) is None, "a retry is the same run"
    assert table.began(StartedRun("late", 30 * HOUR)) == 29 * HOUR
    assert table.began(StartedRun("too late", 78 * HOUR + 1)) is None
    assert table.decide(6 * HOUR) == []
    assert table.decide(78 * HOUR) == [53 * HOUR, 77 * HOUR]
    assert table.decide(78 * HOUR) == []
    assert table.decide(126 * HOUR) == [101 * HOUR, 125 * HOUR]


def test_a_slot_is_not_missed_until_the_input_for_its_window_has_been_read() -> None:
    table = Timetable(contract(), 0)
    assert table.decide(6 * HOUR - 1) == []
    assert table.began(StartedRun("just in time", 6 * HOUR)) == 5 * HOUR
    assert table.decide(7 * HOUR) == []


def test_a_run_for_an_old_day_fills_neither_that_slot_nor_todays() -> None:
    table = Timetable(contract(), 0)
    assert table.began(StartedRun("makes up", 29 * HOUR, slot=5 * HOUR)) is None
    assert table.began(StartedRun("for long ago", 29 * HOUR, slot=-19 * HOUR)) is None
    assert table.decide(30 * HOUR) == [5 * HOUR, 29 * HOUR]


def test_an_early_run_is_not_taken_for_the_slot_before() -> None:
    table = Timetable(contract("*/10 * * * *", "10m"), 0)
    runs = [table.began(StartedRun(f"{at}", at * MINUTE)) for at in (10, 19, 31, 44)]
    assert runs == [10 * MINUTE, 20 * MINUTE, 30 * MINUTE, 40 * MINUTE]

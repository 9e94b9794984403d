"""Numbers in messages get the singular or the plural of their noun."""

from __future__ import annotations

from finality.core.plurals import counted


def test_only_one_takes_the_singular() -> None:
    assert [counted(number, "record") for number in (0, 1, 2)] == ["0 records", "1 record", "2 records"]


def test_an_irregular_plural_can_be_given() -> None:
    assert [counted(number, "entry", "entries") for number in (1, 2)] == ["1 entry", "2 entries"]


def test_thousands_are_separated_only_on_request() -> None:
    assert counted(1234, "job") == "1234 jobs"
    assert counted(1234, "job", grouped=True) == "1,234 jobs"

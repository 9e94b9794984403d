"""The judge uses exactly the listed exemptions, each has a ground, and the manual shows the present list."""

import ast
from pathlib import Path

import pytest

from promises.exemption_tables import PAGE, with_tables
from promises.exemptions import EXEMPTIONS, exempt

# For each function that takes the name of an exemption, the place of that argument.
_NAME_AT = {"exempt": 0, "_doubt": 1, "undecided": 1}


def names_in(source):
    """The names that the code passes to one of those functions, or assigns to a run's `doubt`."""
    values = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") in _NAME_AT:
            values.append(node.args[_NAME_AT[node.func.id]])
        elif isinstance(node, ast.Assign) and getattr(node.targets[0], "attr", "") == "doubt":
            values.append(node.value)
    return {part.value for value in values for part in ast.walk(value) if isinstance(part, ast.Constant)} - {""}


def test_the_judge_uses_every_listed_exemption_and_no_other():
    files = [path for path in Path(__file__).parent.rglob("*.py") if not path.name.startswith("test_")]
    used = {name for path in files for name in names_in(path.read_text("utf-8"))}
    assert used == {name for name, exemption in EXEMPTIONS.items() if exemption.is_played}


def test_an_exemption_that_is_not_listed_stops_the_judge_even_where_it_does_not_apply():
    with pytest.raises(LookupError, match="bad-luck"):
        exempt("bad-luck", applies=False)


@pytest.mark.parametrize("name", EXEMPTIONS)
def test_an_exemption_has_one_ground(name):
    exemption = EXEMPTIONS[name]
    assert sum(map(bool, (exemption.quote, exemption.stories, exemption.fault))) == 1
    assert len(set(exemption.stories)) in (0, 2)
    assert exemption.is_played or exemption.fault


@pytest.mark.outside_data
def test_each_quotation_is_a_whole_sentence_of_the_specification(outside_data):
    text = " ".join((outside_data.parent / "spec/promises.md").read_text("utf-8").split())
    quotes = {name: exemption.quote for name, exemption in EXEMPTIONS.items() if exemption.quote}
    whole = {name for name, quote in quotes.items() if any(f"{mark} {quote}" in text for mark in ".|-")}
    assert {name for name, quote in quotes.items() if name not in whole or not quote.endswith(".")} == set()


def test_the_manual_has_the_present_tables():
    page = PAGE.read_text("utf-8")
    assert with_tables(page) == page, "run `python -m promises.exemption_tables`"

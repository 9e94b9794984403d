"""The judge uses exactly the listed exemptions, each has a justification, and the manual shows the current list."""

import ast
from pathlib import Path

import pytest

from promises.exemption_tables import PAGE, with_tables
from promises.exemptions import EXEMPTIONS, exempt

# For each function that takes the name of an exemption, the position of that argument.
_NAME_ARGUMENT_INDEX = {"exempt": 0, "_exempt_result": 1, "undecided": 1}


def names_in(source):
    """Return the names that the code passes to one of those functions, or assigns to a run's `exemption`."""
    values = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") in _NAME_ARGUMENT_INDEX:
            values.append(node.args[_NAME_ARGUMENT_INDEX[node.func.id]])
        elif isinstance(node, ast.Assign) and getattr(node.targets[0], "attr", "") == "exemption":
            values.append(node.value)
    return {part.value for value in values for part in ast.walk(value) if isinstance(part, ast.Constant)} - {""}


def test_judge_uses_exactly_the_listed_exemptions():
    files = [path for path in Path(__file__).parent.rglob("*.py") if not path.name.startswith("test_")]
    used = {name for path in files for name in names_in(path.read_text("utf-8"))}
    assert used == {name for name, exemption in EXEMPTIONS.items() if exemption.is_played}


def test_unlisted_exemption_raises_even_if_it_does_not_apply():
    with pytest.raises(LookupError, match="bad-luck"):
        exempt("bad-luck", applies=False)


@pytest.mark.parametrize("name", EXEMPTIONS)
def test_exemption_has_exactly_one_justification(name):
    exemption = EXEMPTIONS[name]
    assert sum(map(bool, (exemption.quote, exemption.stories, exemption.fault))) == 1
    assert len(set(exemption.stories)) in (0, 2)
    assert exemption.is_played or exemption.fault


@pytest.mark.outside_data
def test_quotes_are_whole_sentences_of_the_specification(outside_data):
    text = " ".join((outside_data.parent / "spec/promises.md").read_text("utf-8").split())
    quotes = {name: exemption.quote for name, exemption in EXEMPTIONS.items() if exemption.quote}
    whole = {name for name, quote in quotes.items() if any(f"{mark} {quote}" in text for mark in ".|-")}
    assert {name for name, quote in quotes.items() if name not in whole or not quote.endswith(".")} == set()


def test_exemption_tables_in_manual_are_up_to_date():
    page = PAGE.read_text("utf-8")
    assert with_tables(page) == page, "run `python -m promises.exemption_tables`"

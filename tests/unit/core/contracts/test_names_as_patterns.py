"""A name becomes a pattern that matches only it, and that pattern gives the name back."""

import json
from fnmatch import fnmatchcase
from itertools import product

import pytest

from finality.core.contracts.contract_set import outline_of
from finality.core.contracts.document import Selector
from finality.core.contracts.glob import Glob, literal_pattern
from finality.features.contracts.sentences import _selection

TEXTS = ["".join(chars) for size in range(1, 5) for chars in product("a*?[]!", repeat=size)]


def test_every_name_survives_its_pattern():
    for name in TEXTS:
        glob = Glob(literal_pattern(name))
        assert (glob.name, glob.example(), glob.matches(name)) == (name, name, True)


def test_a_pattern_with_one_name_matches_no_other():
    for glob in map(Glob, TEXTS[:258]):
        if glob.name:
            assert [name for name in TEXTS if fnmatchcase(name, glob.pattern)] == [glob.name]


@pytest.mark.parametrize("pattern", ["a*", "a?", "[ab]", "[!a]", "[[]*", "[α-ω]", "[*?]"])
def test_a_pattern_with_a_wildcard_has_an_example_but_no_name(pattern):
    glob = Glob(pattern)
    assert glob.name == ""
    assert glob.matches(glob.example())


def test_people_are_shown_the_name():
    pattern = literal_pattern("[stage] export")
    assert outline_of(json.dumps({"spec": {"selector": {"series": pattern}}}).encode()).named == "[stage] export"
    assert _selection(Selector(series=pattern)) == "It applies to runs of the series [stage] export."

"""Which contract a job gets: the most specific one, and always the same one."""

from __future__ import annotations

import re
import time
from itertools import permutations
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from finality.core.contracts.contract import Contract, select
from finality.core.contracts.glob import Glob
from finality.verify.refold.requirements.contracts import Contract as SecondContract
from finality.verify.refold.requirements.select_contract import rank_of
from support.contract_documents import DETERMINISTIC, contract


def _named(name: str, **selector: Any) -> Contract:
    return contract({"selector": selector}, name)


RULES = [
    _named("all"),
    _named("source", source="openlineage"),
    _named("kind", kind="run"),
    _named("labels", labels={"team": "data"}),
    _named("more-labels", labels={"team": "data", "tier": "1"}),
    _named("glob", job="prod.*"),
    _named("longer-glob", job="prod.daily.*"),
    _named("exact", job="prod.daily.etl"),
    _named("elsewhere", job="test.*"),
]


@pytest.mark.parametrize(
    ("source", "kind", "name", "labels", "chosen"),
    [
        ("slurm", "job", "x", {}, "all"),
        ("openlineage", "job", "x", {}, "source"),
        ("openlineage", "run", "x", {}, "kind"),
        ("slurm", "job", "x", {"team": "data"}, "labels"),
        ("slurm", "job", "x", {"team": "data", "tier": "1"}, "more-labels"),
        ("slurm", "job", "x", {"team": "other", "tier": "1"}, "all"),
        ("slurm", "job", "prod.x", {"team": "data"}, "glob"),
        ("slurm", "job", "prod.daily.x", {}, "longer-glob"),
        ("slurm", "job", "prod.daily.etl", {}, "exact"),
    ],
)
def test_the_most_specific_selector_wins(
    source: str, kind: str, name: str, labels: dict[str, str], chosen: str
) -> None:
    found = select(RULES, source, kind, name, labels)
    assert found is not None
    assert found.name == chosen
    assert found is select(reversed(RULES), source, kind, name, labels)


def test_among_equals_the_first_name_wins_in_any_order() -> None:
    rules = [_named(name, kind="run") for name in ("b", "a", "c")]
    assert {found.name for order in permutations(rules) if (found := select(order, "s", "run", "", {}))} == {"a"}


def test_select_returns_none_without_a_matching_contract() -> None:
    assert select([_named("x", source="slurm")], "github", "run", "x", {}) is None
    assert select([], "github", "run", "x", {}) is None


# Parts of a pattern, each with texts that it matches or nearly matches.
PARTS = {
    "*": ("", "a", "a\nb", "/"),
    "?": ("a", "\n", "🙂", ""),
    "[a-c]": ("b", "B", "-"),
    "[!a]": ("a", "\n", "!"),
    "[^a]": ("a", "^", "b"),
    "[]a]": ("]", "a", "[]a]"),
    "[!]]": ("]", "a"),
    "[c-a]": ("b", "-", ""),
    "[*]": ("*", "a"),
    **{char: (char, char, char.swapcase()) for char in "aAbß.\\\n[]!-^&|~"},
}


@pytest.mark.parametrize("seed", range(3))
def test_a_glob_matches_and_ranks_as_in_the_verifier(seed: int) -> None:
    rng = Random(seed)
    matched = 0
    for _ in range(1_000):
        parts = rng.choices([*PARTS, "*", "*", "*"], k=rng.randint(1, 6))
        glob = Glob("".join(parts))
        selector = {"job": glob.pattern, "labels": {}}
        second = SimpleNamespace(spec={"selector": selector})
        is_exact, _, literal, *_ = rank_of(selector)
        assert glob.exact == is_exact, glob.pattern
        assert glob.literal == literal, glob.pattern
        for _ in range(5):
            name = "".join(rng.choice(PARTS[part]) for part in parts) + rng.choice(("", "", "", "\n"))
            assert glob.matches(name) == SecondContract.selects(second, "s", "run", name, {}), (glob.pattern, name)
            if glob.matches(name):
                matched += 1
                literals = glob.literals()
                assert re.fullmatch(".*".join(map(re.escape, literals)), name, re.DOTALL), (glob.pattern, name)
    assert 1_000 < matched < 4_000


@DETERMINISTIC
@given(st.text(max_size=6), st.text(max_size=6), st.text(max_size=6))
def test_a_glob_around_any_text_finds_it(before: str, middle: str, after: str) -> None:
    quoted = "".join(f"[{char}]" if char in "*?[" else char for char in middle)
    assert Glob(f"*{quoted}*").matches(before + middle + after)


@pytest.mark.parametrize("pattern", ["*a" * 100 + "*b", "*?" * 100 + "b", "*[a-z]" * 40 + "!", "*" * 200 + "b"])
def test_a_hostile_glob_costs_bounded_time(pattern: str) -> None:
    begin = time.process_time()
    assert not Glob(pattern[:256]).matches("a" * 60_000 + "c")
    assert time.process_time() - begin < 2

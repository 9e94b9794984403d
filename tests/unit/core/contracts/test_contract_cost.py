"""Expensive patterns are rejected when a contract is checked or applied, but the fold still accepts them."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.cel import compiled_pattern
from finality.core.contracts.read_yaml import load_contract
from finality.core.contracts.regex_cost import width_of
from finality.features.contracts import admission
from finality.features.contracts.admission import faults_alone, faults_beside
from support.contract_documents import contract
from support.histories.small_partition import BASE, Partition

WIDE = "name.matches('^a{0,600}$') && word.matches('^b{0,600}$')"


def spec(*sources: str) -> dict[str, Any]:
    predicates = [{"name": f"p{n}", "cel": cel} for n, cel in enumerate(sources)]
    return {"settle": "none", "selector": {"source": "canonical"}, "predicates": predicates}


def faults(*sources: str) -> list[str]:
    loaded, found = load_contract(json.dumps({**BASE, "metadata": {"name": "c"}, "spec": spec(*sources)}), "c.yaml")
    assert (loaded is None) == bool(found)
    return [fault.render() for fault in found]


@pytest.mark.parametrize(
    ("pattern", "width"),
    [
        ("^abc$", 3),
        (r"[\pL\]{9}]{1,64}", 64),
        (r"(?i)(?:ab|\p{Greek}){10}c*", 31),
        ("((a{10}){10}b){2,}", 202),
        (r"\(a\){3}", 5),
        ("(?P<name>[[:alpha:](]?){7}", 7),
        ("(ab)(?i){5}", 10),
    ],
)
def test_the_width_counts_every_repeated_position(pattern: str, width: int) -> None:
    assert width_of(pattern) == width


def test_ordinary_patterns_are_accepted() -> None:
    assert faults(r"name.matches(r'^[\pL\pN_-]{1,64}$')", "word.matches('^[a-z0-9.-]{1,253}$')") == []


def test_checking_stops_at_the_first_pattern_over_the_size_limit() -> None:
    before = compiled_pattern.cache_info().misses
    (line,) = faults(*[rf"name.matches(r'\pL{{{count}}}')" for count in range(200, 210)])
    assert "predicates[0].cel" in line
    assert "the limit is 200,000" in line
    assert compiled_pattern.cache_info().misses == before + 1


@pytest.mark.parametrize("source", [WIDE, "(name + name + name).matches('(.?){400}x')"])
def test_patterns_that_are_slow_to_match_are_rejected(source: str) -> None:
    (line,) = faults(source)
    assert "positions, but the limit is 1,000" in line
    assert "the limit is 1,000" in faults_alone(contract(spec(source)))[0].render()


def test_the_fold_still_accepts_a_contract_over_the_limit() -> None:
    partition = Partition(spec(WIDE))
    said = partition.event("SUCCEEDED", "default/canonical/i/run/1", name="aaa", word="bb", at=1)
    assert [(row["outcome"], row["contract"][0]) for row in said if row["kind"] == "outcome"] == [("SATISFIED", "c")]


def test_a_tenants_distinct_patterns_are_limited_together(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admission, "MAX_TENANT_SIZE", 500)

    def made(name: str, letter: str) -> Any:
        return contract({**spec(f"name.matches('{letter}{{300}}')"), "selector": {"job": name}}, name)

    assert faults_beside(made("same", "a"), [made("one", "a"), made("two", "b")]) == []
    assert faults_beside(made("one", "b"), [made("one", "a")]) == []
    (fault,) = faults_beside(made("other", "b"), [made("one", "a")])
    assert "patterns of tenant default" in fault.reason

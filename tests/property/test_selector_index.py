"""The selector index chooses the same contract as a scan of all contracts."""

from __future__ import annotations

from copy import deepcopy
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from finality.core.contracts.contract import select
from finality.core.contracts.selector_index import SelectorIndex, TenantContracts
from support.contract_documents import DETERMINISTIC, contract

GLOBS = st.lists(
    st.sampled_from(["a", "b", "abab", "ba.b", "*", "*", "?", "[ab]", "[!a]", "[", "]"]), min_size=1, max_size=4
)
NAMES = st.lists(st.sampled_from(["a", "b", "abab", "ba.b", "[", "]"]), max_size=5).map("".join)
SOURCES = st.sampled_from(["s", "t"])
KINDS = st.sampled_from(["run", "job"])
LABELS = st.dictionaries(st.sampled_from(["x", "y"]), st.sampled_from(["1", "2"]))
SELECTORS = st.fixed_dictionaries(
    {"job": GLOBS.map("".join)}, optional={"source": SOURCES, "kind": KINDS, "labels": LABELS}
) | st.fixed_dictionaries({}, optional={"source": SOURCES, "kind": KINDS, "labels": LABELS})


@pytest.mark.slow(also_in_python=True)
@settings(DETERMINISTIC, max_examples=60)
@given(st.lists(SELECTORS, min_size=11, max_size=20), st.lists(st.tuples(SOURCES, KINDS, NAMES, LABELS), min_size=8))
def test_the_index_agrees_with_the_scan_while_contracts_change(
    selectors: list[dict[str, Any]], jobs: list[Any]
) -> None:
    made = [contract({"selector": selector}, f"c{number}") for number, selector in enumerate(selectors)]
    jobs += [(row.source or "s", row.kind or "run", row.names.example(), dict(row.labels)) for row in made if row.names]
    contracts = TenantContracts()
    index = SelectorIndex(made)
    for job in jobs:
        assert {row for row in made if row.selects(*job)} <= set(index.candidates(*job))
    for row in made:
        contracts[row.name] = row
        assert all(contracts.select(*job) is select(contracts.values(), *job) for job in jobs)
    contracts = deepcopy(contracts)
    for row in made[:3]:
        del contracts[row.name]
        assert all(contracts.select(*job) is select(contracts.values(), *job) for job in jobs)


@pytest.mark.parametrize("glob", ["team-{}.*", "*.team-{}", "prod.*-{}-*.daily", "team-{}"])
def test_a_job_is_compared_with_few_of_many_contracts(glob: str) -> None:
    made = [contract({"selector": {"job": glob.format(n), "source": "s"}}, f"c{n}") for n in range(300)]
    job = ("s", "run", glob.format(123).replace("*", "x"), {})
    index = SelectorIndex(made)
    assert index.select(*job) is made[123]
    assert len(index.candidates(*job)) <= 5

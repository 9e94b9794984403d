"""Which `after` terms close a new circle."""

import json

import pytest

from finality.core.contracts.contract import compile_contract
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.contracts.circles import circle_by_rename, circle_faults


def made(name, *after, series="", tenant="acme"):
    terms = [{"series": one} if isinstance(one, str) else one for one in after]
    document = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    document["metadata"] = {"name": name, "tenant": tenant}
    document["spec"] = {"selector": {"series": series or name}, **({"after": terms} if terms else {})}
    return compile_contract(json.dumps(document).encode())


@pytest.mark.parametrize(
    ("new", "applied", "reason"),
    [
        (made("a", "a"), [], "would make 'a' run after itself"),
        (made("a", "x", "b"), [made("b", "a")], "'a' after 'b' after 'a'"),
        (made("etl", "etl-first", series="etl-*"), [], "would make 'etl-first' run after itself"),
        (made("a", "etl-1"), [made("etl", "a", series="etl-*")], "'a' after 'etl-1' after 'a'"),
        (made("a", "b", "c"), [made("a", "b"), made("b", "a"), made("c", "a")], "'a' after 'c' after 'a'"),
    ],
)
def test_a_new_circle_is_named(new, applied, reason):
    (fault,) = circle_faults(new, applied)
    assert fault.reason.endswith(reason)
    assert fault.path == f"spec.after[{len(new.terms.upstream) - 1}].series"


@pytest.mark.parametrize(
    ("new", "applied"),
    [
        (made("d", "b", "c"), [made("b", "a"), made("c", "a")]),
        (made("etl", "etl-first", series="etl-*"), [made("etl-first")]),
        (made("a", "b"), [made("b", "a", tenant="beta")]),
        (made("a", {"series": "a", "tenant": "beta"}), []),
        (made("a", "b", "x"), [made("a", "b"), made("b", "a")]),
        (made("c", "a"), [made("a", "b"), made("b", "a")]),
    ],
    ids=["diamond", "own contract", "other tenant", "shared series", "stored circle", "after a stored circle"],
)
def test_other_dependencies_are_accepted(new, applied):
    assert circle_faults(new, applied) == []


def test_a_former_name_closes_a_circle_too():
    assert circle_faults(made("a", "new"), [made("old", "a")], Aliases({("acme", "old"): "new"}))


@pytest.mark.parametrize(
    ("applied", "reason"),
    [
        ([made("new", "old")], "would make 'new' run after itself"),
        ([made("old", "b"), made("b", "new")], "'new' after 'b' after 'new'"),
        ([made("all", "old", series="n*")], "would make 'new' run after itself"),
        ([made("old", "a"), made("b", "old")], ""),
        ([made("old", "b"), made("b", "old")], ""),
    ],
    ids=["merge", "through another series", "into a pattern", "chain", "stored circle"],
)
def test_a_rename_can_close_a_circle(applied, reason):
    found = circle_by_rename(applied, "acme", "old", "new", NO_ALIASES)
    assert found.endswith(reason)
    assert bool(found) == bool(reason)


def test_the_message_about_a_long_circle_is_short():
    chain = [made(f"s{number}", f"s{number + 1}") for number in range(2_000)]
    (fault,) = circle_faults(made("s2000", "s0"), chain)
    assert fault.reason.endswith("'s2000' after 's0' after 's1' after 's2' after … after 's2000'")

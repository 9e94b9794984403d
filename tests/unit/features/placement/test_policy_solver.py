"""Z3 finds impossible policies and contracts, and names a smallest conflict."""

from __future__ import annotations

import json
from itertools import product

import pytest
from typer.testing import CliRunner

from finality.cli.main import command_line
from finality.core.cel import Facts, compile_predicate
from finality.core.contracts.contract import contract_of_tree
from finality.core.errors import UsageError
from finality.features.folders.read_documents import read_documents
from finality.features.placement import policy_validation
from finality.features.placement.decision_documents import Delivered
from finality.features.placement.nodes import Ability, NodeClass
from finality.features.placement.policy_validation import Capacity, admit_policies, impossibility_of
from finality.formats.document_files import folder_files
from support.placement.modelled_cluster import policy

CLASSES = {
    "exact": NodeClass(2, 8_000, False, Ability(80, {"precision": 0.95})),
    "quick": NodeClass(2, 8_000, True, Ability(30, {"precision": 0.9})),
}
POLICY = "apiVersion: finality.dev/v1alpha1\nkind: Policy\nmetadata: {name: p, tenant: t}\nspec:\n  scope: [%s]\n"


def tree(*predicates, **spec):
    spec |= {"predicates": [{"name": f"p{number}", "cel": text} for number, text in enumerate(predicates)]}
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "c", "tenant": "t"}}
    return head | {"spec": spec}


def contract(*predicates, **spec):
    found, faults = contract_of_tree(tree(*predicates, **spec))
    assert found is not None, faults
    return found


def conflict(policies, contracts=(), classes=CLASSES, delivered=None):
    try:
        admit_policies(policies, contracts, Capacity(classes, {"t": Delivered(delivered or {})}))
    except UsageError as error:
        return str(error).partition("cannot be satisfied: ")[2].removesuffix(". Relax one of these.").split("; ")
    return []


def test_two_policies_that_are_possible_alone_conflict_only_where_their_scopes_meet():
    delay = policy("delay", ["namespace:a"], max_end_to_end_delay_ms=42)
    assert conflict([delay, policy("exact", ["namespace:b"], allowed_precision_drop_percent=0.8)]) == []
    assert conflict([delay, policy("idle"), policy("exact", allowed_precision_drop_percent=0.8)]) == [
        "policy delay allows a delay of at most 42 ms",
        "policy exact needs a precision of at least 0.9424, which is 0.8 % below the best class",
        "class exact declares a delay of 80 ms",
        "class quick declares a precision of 0.9",
    ]


def test_of_several_conflicts_the_smallest_is_named():
    both = policy(max_end_to_end_delay_ms=42, allowed_precision_drop_percent=0.8)
    assert conflict([both], [contract("rows > 0", "run_time_ms >= 100")]) == [
        "contract c requires p1: run_time_ms >= 100",
        "policy p allows a delay of at most 42 ms",
    ]


def test_a_policy_is_checked_only_against_the_contracts_that_it_covers():
    slow = contract("latency_ms > 100", selector={"series": "t/train*"})
    assert conflict([policy(scope=["series:t/serve*", "contract:d"], max_end_to_end_delay_ms=42)], [slow]) == []
    for scope in ("series:t/*", "contract:c", "namespace:t"):
        assert len(conflict([policy(scope=[scope], max_end_to_end_delay_ms=42)], [slow])) == 2


def test_the_capacity_the_fallback_and_delivered_values_are_part_of_the_check():
    delay = policy(max_end_to_end_delay_ms=42)
    waits = [{"type": "preemptible_fallback", "timeout_sec": 3}]
    assert conflict([delay]) == []
    assert "policy w waits 3 s before it uses the preemptible class quick" in conflict(
        [delay, policy("w", actions=waits)]
    )
    closed = CLASSES | {"quick": NodeClass(2, 0, False, Ability(30))}
    assert "class quick has no capacity" in conflict([delay], classes=closed)
    assert "class quick has delivered a delay of 50 ms" in conflict([delay], delivered={"t/x": {"quick": Ability(50)}})
    assert admit_policies([delay], [], Capacity()) == [
        "no placer has reported any nodes, so the capacity was not checked"
    ]


def test_a_timeout_is_reported_as_unknown():
    cubes = " && ".join(f"{n} in [{', '.join(map(str, range(2, 12)))}]" for n in "abcdef")
    hard = contract(cubes, "a*a*a*b*c*d + e*e*f*f*f*a*b == c*c*d*d*e*f*b + 1000003.5")
    fault = impossibility_of(hard, limit_s=0.05)
    assert (fault.warning, fault.reason[:21]) == (True, "it is unknown whether")
    with pytest.raises(UsageError, match="it is unknown whether the policies of tenant t"):
        admit_policies([policy()], [hard], Capacity(), limit_s=0.05)


@pytest.mark.parametrize(
    ("predicates", "spec", "is_possible"),
    [
        (["accuracy < 0.9"], {"targetState": {"metrics": {"accuracy": ">= 0.92"}}}, False),
        (["metrics['wait'] > 0.5"], {"targetState": {"metrics": {"wait": "<= 500ms"}}}, False),
        (["run_time_ms > 60000"], {"limits": {"latency": "1m"}}, False),
        (["run_time_ms >= 60000"], {"limits": {"latency": "1m"}}, True),
        (["attempts > 1"], {"limits": {"retries": 0}}, False),
        (["phase == 'FAILED'"], {}, False),
        (["labels.env == 'a'", "labels['env'] in ['b', 'c']"], {}, False),
        (["name.matches('^a') && size(labels) > 2", "has(metrics.x) || y > 1", "name + 'x' == 'ax'"], {}, True),
    ],
)
def test_unsatisfiable_contracts_are_detected(predicates, spec, is_possible):
    assert (impossibility_of(contract(*predicates, **spec)) is None) == is_possible


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    ["x - y - 1 > 0 || x / 2 * y == 1 && y != 1", "!(x < y) ? -x + 2 * y >= 1 : x in [0, 2]", "(x > 0) == (y <= 1)"],
)
def test_the_solver_reads_a_predicate_as_cel_does(text):
    for x, y in product((0, 1, 2), repeat=2):
        verdict = compile_predicate(text).judge(
            Facts({}, {}, False, {}, {"x": 1.0 * x, "y": 1.0 * y}, False, frozenset())
        )
        assert (impossibility_of(contract(text, f"x == {x} && y == {y}")) is None) == (verdict == "true")


def test_contracts_check_finds_unsatisfiable_contracts_only_with_the_solver(tmp_path, monkeypatch):
    (path := tmp_path / "c.yaml").write_text(
        json.dumps(tree("a > 2", "b > 0", "a < 1")) + "\n---\n" + POLICY % "tenant:t"
    )
    done = CliRunner().invoke(command_line(), ["contracts", "check", str(path)])
    assert done.exit_code == 2
    assert "no run can satisfy contract c, because none meets p0: a > 2 together with p2: a < 1" in done.stdout
    monkeypatch.setattr(policy_validation, "has_solver", lambda: False)
    assert CliRunner().invoke(command_line(), ["contracts", "check", str(path)]).exit_code == 0
    with pytest.raises(UsageError, match=r"install finality\[placement\]"):
        admit_policies([policy()], [], Capacity())


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (POLICY % '"namespace:t"', ""),
        (POLICY % '"namespace:u"', ":5: spec.scope: namespace:u is not part of the policy's tenant t"),
        (POLICY % '"zone:a"', ":5: spec.scope[0]: is not valid; write namespace:NAME"),
        (POLICY % "tenant:t" + "  actions: [{type: teleport}]\n", ":6: spec.actions[0].type: is not valid"),
        (POLICY % "tenant:t" + "  constraints: {max_delay: 1}\n", "unknown field `max_delay`"),
        ("---\n".join([POLICY % "tenant:t"] * 2), "policy t/p is also defined in"),
    ],
)
def test_a_folder_gives_its_policies_or_one_line_for_each_error(tmp_path, text, error):
    (tmp_path / "p.yaml").write_text(text)
    found = read_documents(folder_files([tmp_path]))
    assert [error in line for line in found.errors] == [True] * bool(error), found.errors
    assert error or list(found.policies) == [("t", "p")]

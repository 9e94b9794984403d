"""Checks with Z3 whether any run could satisfy a contract, some policies and the node classes together.

Every requirement is one statement with a readable description. If they cannot all hold, the result is a smallest set
that conflicts. Importing this module needs the extra `placement`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from time import monotonic
from typing import Any, Literal, NamedTuple

import z3

from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import COMPARATORS, format_number
from finality.features.placement.cel_to_z3 import Untranslatable, formula_of
from finality.features.placement.constraints import best_of
from finality.features.placement.nodes import Ability, NodeClass
from finality.features.placement.policy import Policy

_Statement = tuple[str, Any]


class SolverResult(NamedTuple):
    """The solver's result, which is unknown after a timeout. `conflict` has the statements that contradict."""

    verdict: Literal["satisfiable", "impossible", "unknown"]
    conflict: tuple[str, ...] = ()


class _Unknown(Exception):
    pass


class Terms:
    """Builds terms in a Z3 context of its own. Only one thread at a time may use it."""

    def __init__(self) -> None:
        self.context = z3.Context()

    def real(self, name: str) -> Any:
        """A numeric variable."""
        return z3.Real(name, self.context)

    def string(self, name: str) -> Any:
        """A text variable."""
        return z3.String(name, self.context)

    def flag(self, name: str) -> Any:
        """A Boolean variable, or the constant `true` or `false`."""
        return z3.BoolVal(name == "true", self.context) if name in ("true", "false") else z3.Bool(name, self.context)

    def number(self, value: str | float) -> Any:
        """An exact number, as it is written in decimal."""
        return z3.RealVal(format(Decimal(str(value)), "f"), self.context)

    def text(self, value: str) -> Any:
        """A string constant."""
        return z3.StringVal(value, self.context)

    def all(self, parts: Sequence[Any]) -> Any:
        """A conjunction."""
        return z3.And(self.flag("true"), *parts)

    def any(self, parts: Sequence[Any]) -> Any:
        """A disjunction."""
        return z3.Or(self.flag("false"), *parts)

    def negate(self, part: Any) -> Any:
        """A negation."""
        return z3.Not(part)

    def choose(self, condition: Any, chosen: Any, other: Any) -> Any:
        """A conditional value."""
        return z3.If(condition, chosen, other)


def solve(
    terms: Terms,
    contract: Contract | None,
    policies: Sequence[Policy] = (),
    classes: Mapping[str, NodeClass] = {},
    delivered: Mapping[str, Ability] = {},
    deadline: float = 0.0,
) -> SolverResult:
    """Check whether a run could satisfy the contract and the policies on one of the node classes.

    `deadline` is on the monotonic clock. Without classes, the capacity is not checked.
    """
    abilities = {name: delivered.get(name, Ability()).over(row.declared) for name, row in classes.items()}
    limits = [policy.spec.constraints for policy in policies]
    metrics = {row.precision_metric for row in limits if row.allowed_precision_drop_percent is not None}
    statements = [
        *(_of_contract(terms, contract) if contract is not None else ()),
        *(row for policy in policies for row in _of_policy(terms, policy, classes, abilities)),
        *_of_classes(terms, classes, abilities, delivered, metrics),
    ]
    solver = z3.Solver(ctx=terms.context)
    latency, run_time, retries = (terms.real(name) for name in ("latency_ms", "run_time_ms", "retries"))
    solver.add(run_time >= 0, latency >= 0, retries >= 0, terms.real("parts") >= 0)
    solver.add(latency >= run_time, terms.real("attempts") == retries + 1, z3.IsInt(retries))
    if classes:
        solver.add(terms.any([terms.flag(f"on {name}") for name in classes]))
    switches = [terms.flag(f"statement {number}") for number in range(len(statements))]
    solver.add(*(z3.Implies(switch, formula) for switch, (_, formula) in zip(switches, statements, strict=True)))
    try:
        if _holds(solver, switches, deadline):
            return SolverResult("satisfiable")
    except _Unknown:
        return SolverResult("unknown")
    in_core = {str(switch) for switch in solver.unsat_core()}
    chosen = [number for number, switch in enumerate(switches) if str(switch) in in_core]
    with suppress(_Unknown):  # The set is impossible in any case; without time, the conflict is only less concise.
        chosen = _smallest(terms, solver, switches, deadline)
    return SolverResult("impossible", tuple(statements[number][0] for number in chosen))


def _holds(solver: Any, assumed: Sequence[Any], deadline: float) -> bool:
    left_ms = int((deadline - monotonic()) * 1_000)
    if left_ms <= 0:
        raise _Unknown
    solver.set("timeout", left_ms)
    answer = solver.check(*assumed)
    if answer == z3.unknown:
        raise _Unknown
    return bool(answer == z3.sat)


def _smallest(terms: Terms, solver: Any, switches: Sequence[Any], deadline: float) -> list[int]:
    """Return the indices of a smallest set of statements that conflict.

    Every conflict contains a statement from outside each satisfiable set. So this takes the smallest set that does so
    for the satisfiable sets found so far. If that set is satisfiable too, it is extended and the search repeats.
    """
    picker = z3.Optimize(ctx=terms.context)
    for switch in switches:
        picker.add_soft(z3.Not(switch))
    while _holds(picker, (), deadline):
        model = picker.model()
        chosen = [number for number, switch in enumerate(switches) if z3.is_true(model.eval(switch))]
        kept = [switches[number] for number in chosen]
        outside: list[Any] = []
        if not _holds(solver, kept, deadline):
            return chosen
        for number, switch in enumerate(switches):
            if number not in chosen:
                (kept if _holds(solver, [*kept, switch], deadline) else outside).append(switch)
        picker.add(terms.any(outside))
    raise _Unknown


def _of_contract(terms: Terms, contract: Contract) -> Iterator[_Statement]:
    def said(item: str) -> str:
        return f"contract {contract.name} requires {item} {contract.expected[item]}"

    yield said("phase"), terms.string("phase") == terms.text(contract.target_phase)
    for item, name, limit in (
        ("runTime", "run_time_ms", contract.run_time),
        ("latency", "latency_ms", contract.latency),
    ):
        if limit is not None:
            yield said(item), terms.real(name) * 10**6 <= limit
    if contract.retries is not None:
        yield said("retries"), terms.real("retries") <= contract.retries
    for name, metric in contract.bounds.items():
        for bound in metric.bounds:
            limit = terms.number(format_number(bound.limit))
            text = f"contract {contract.name} requires metrics.{name} {bound.text}"
            yield text, COMPARATORS[bound.comparator](terms.real(f"metrics.{name}"), limit)
    for name, predicate in contract.predicates.items():
        with suppress(Untranslatable, z3.Z3Exception, TypeError, RecursionError):
            yield f"contract {contract.name} requires {name}: {predicate.source}", formula_of(predicate.source, terms)


def _of_policy(
    terms: Terms, policy: Policy, classes: Mapping[str, NodeClass], abilities: Mapping[str, Ability]
) -> Iterator[_Statement]:
    name = f"policy {policy.key[1]}"
    limits = policy.spec.constraints
    if (most := limits.max_end_to_end_delay_ms) is not None:
        yield f"{name} allows a delay of at most {most:g} ms", terms.real("latency_ms") <= terms.number(most)
    metric = limits.precision_metric
    drop = limits.allowed_precision_drop_percent
    if drop is not None and (best := best_of(abilities, metric)) is not None:
        least = round(best - abs(best) * drop / 100, 12)
        text = f"{name} needs a {metric} of at least {least:g}, which is {drop:g} % below the best class"
        yield text, terms.real(f"metrics.{metric}") >= terms.number(least)
    preemptible = [kind for kind, row in classes.items() if row.is_preemptible]
    if policy.fallback_s and preemptible:
        text = f"{name} waits {policy.fallback_s:g} s before it uses the preemptible class {' or '.join(preemptible)}"
        is_used = terms.any([terms.flag(f"on {kind}") for kind in preemptible])
        yield text, z3.Implies(is_used, terms.real("latency_ms") >= terms.number(policy.fallback_s) * 1_000)


def _of_classes(
    terms: Terms,
    classes: Mapping[str, NodeClass],
    abilities: Mapping[str, Ability],
    delivered: Mapping[str, Ability],
    metrics: set[str],
) -> Iterator[_Statement]:
    """Yield the statements about node classes.

    `metrics` are those that a policy names. For any other metric, it is not known whether higher is better.
    """
    for name, row in classes.items():
        is_used, ability, measured = terms.flag(f"on {name}"), abilities[name], delivered.get(name, Ability())
        if not row.cpu:
            yield f"class {name} has no capacity", z3.Not(is_used)
        if ability.delay_ms is not None:
            verb = "declares" if measured.delay_ms is None else "has delivered"
            formula = terms.real("latency_ms") >= terms.number(ability.delay_ms)
            yield f"class {name} {verb} a delay of {ability.delay_ms:g} ms", z3.Implies(is_used, formula)
        for metric, value in sorted(pair for pair in ability.metrics.items() if pair[0] in metrics):
            verb = "has delivered" if metric in measured.metrics else "declares"
            formula = terms.real(f"metrics.{metric}") <= terms.number(value)
            yield f"class {name} {verb} a {metric} of {value:g}", z3.Implies(is_used, formula)

"""Validates placement policies: together with their contracts and the capacity, they must be satisfiable.

This runs in the API and in the CLI, never while a job is being placed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from importlib.util import find_spec
from time import monotonic
from typing import NamedTuple

from finality.core.contracts.check import Fault
from finality.core.contracts.contract import Contract
from finality.core.errors import UsageError
from finality.core.notes import Notes
from finality.features.placement.decision_documents import DELIVERED, Delivered, status_in
from finality.features.placement.nodes import Ability, NodeClass
from finality.features.placement.policy import MAX_POLICIES, Policy, series_matches

LIMIT_S = 10.0


class Capacity(NamedTuple):
    """The node classes that the placer last reported, and their measured performance by tenant, series and class."""

    classes: Mapping[str, NodeClass] = {}
    delivered: Mapping[str, Delivered] = {}


class _Jobs(NamedTuple):
    """A selection of a tenant's jobs. An empty field matches any value."""

    namespace: str = ""
    series: str = ""
    contract: str = ""


def capacity_in(notes: Notes, now: int) -> Capacity:
    """Return the node classes and their performance, as the placer last wrote them to the notes topic."""
    status = status_in(notes, now)
    return Capacity(status.classes if status else {}, DELIVERED.all(notes, now))


def has_solver() -> bool:
    """Whether the extra `placement` is installed."""
    return find_spec("z3") is not None


def impossibility_of(contract: Contract, limit_s: float = LIMIT_S) -> Fault | None:
    """Return a fault if no run could satisfy the contract, or a warning if the solver is inconclusive.

    Returns None if the extra `placement` is not installed.
    """
    if not contract.predicates or not has_solver():  # Limits and bounds alone cannot contradict each other.
        return None
    from finality.features.placement.satisfiability_solver import Terms, solve

    finding = solve(Terms(), contract, deadline=monotonic() + limit_s)
    if finding.verdict == "unknown":
        reason = f"it is unknown whether contract {contract.name} can be satisfied: the solver ran out of time"
        return Fault(("spec",), reason, "simplify the predicates", warning=True)
    parts = [line.removeprefix(f"contract {contract.name} requires ") for line in finding.conflict]
    reason = f"no run can satisfy contract {contract.name}, because none meets {' together with '.join(parts)}"
    return Fault(("spec",), reason, "change one of these requirements") if parts else None


def admit_policies(
    policies: Sequence[Policy],
    contracts: Collection[Contract],
    capacity: Capacity,
    changed: Collection[str] | None = None,
    limit_s: float = LIMIT_S,
) -> list[str]:
    """Check that one tenant's policies and contracts can be satisfied together, and return warnings.

    Raises `UsageError` to reject them. If `changed` is given, only the combinations that include a policy with one of
    those names are checked.
    """
    tenant = policies[0].key[0]
    if len(policies) > MAX_POLICIES:
        raise UsageError(f"tenant {tenant} would have {len(policies)} policies; keep at most {MAX_POLICIES}")
    if not has_solver():
        raise UsageError("checking a policy needs the package z3-solver: install finality[placement]")
    from finality.features.placement.satisfiability_solver import Terms, solve

    terms = Terms()
    deadline = monotonic() + limit_s
    seen = set()
    conflicts: list[tuple[str, tuple[str, ...]]] = []
    for jobs, contract, delivered in _cases(policies, contracts, capacity.delivered.get(tenant, Delivered({}))):
        group = [policy for policy in policies if _covers(policy, jobs)]
        names = tuple(policy.key[1] for policy in group)
        case = (names, jobs.contract if contract else "", jobs.series if delivered else "")
        if case in seen or not any(changed is None or name in changed for name in names):
            continue
        seen.add(case)
        finding = solve(terms, contract, group, capacity.classes, delivered, deadline)
        subject = f"the policies of tenant {tenant}" + (f" for series {jobs.series}" if delivered else "")
        if finding.verdict == "unknown" and conflicts:
            break
        if finding.verdict == "unknown":
            raise UsageError(
                f"it is unknown whether {subject} can be satisfied, because the solver found no answer within "
                f"{limit_s:g} s; try again, or simplify the predicates of their contracts"
            )
        if finding.verdict == "impossible":
            conflicts.append((subject, finding.conflict))
    if conflicts:
        subject, smallest = min(conflicts, key=lambda row: len(row[1]))
        raise UsageError(f"{subject} cannot be satisfied: {'; '.join(smallest)}. Relax one of these.")
    return [] if capacity.classes else ["no placer has reported any nodes, so the capacity was not checked"]


def _cases(
    policies: Sequence[Policy], contracts: Collection[Contract], delivered: Delivered
) -> Iterator[tuple[_Jobs, Contract | None, Mapping[str, Ability]]]:
    """Yield the kinds of jobs to check: those of each policy scope, each contract and each recent series."""
    for entry in (entry for policy in policies for entry in policy.spec.scope):
        kind, _, value = entry.partition(":")
        yield _Jobs() if kind == "tenant" else _Jobs(**{kind: value}), None, {}
    for contract in contracts:
        series = (contract.series.name or contract.series.pattern) if contract.series is not None else ""
        yield _Jobs(dict(contract.labels).get("namespace", ""), series, contract.name), contract, {}
    for series, abilities in delivered.series.items():
        yield _Jobs(series=series), None, abilities


def _covers(policy: Policy, jobs: _Jobs) -> bool:
    """Whether the policy applies to all of these jobs. By default, a tenant is the namespace of the same name."""
    namespace = jobs.namespace or (jobs.series.partition("/")[0] if "/" in jobs.series else policy.key[0])
    patterns = [entry.removeprefix("series:") for entry in policy.spec.scope if entry.startswith("series:")]
    if jobs.series and any(jobs.series == own or series_matches(own, jobs.series) for own in patterns):
        return True
    return policy.covers(namespace, "", jobs.contract)

"""Translates contracts into the form (`Shape`) that the Rust accelerator needs.

The jobs of a contract that has no such form are handled in Python.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.event import decode_event
from finality.core.hashing import encode
from finality.core.jobs.job_rules import JobRules

_PLAIN = re.compile(r"[ !#-\[\]-~]*")  # printable ASCII that JSON does not escape
_LARGEST = 2**126


class Comparison(NamedTuple):
    """One bound of a metric. Its limit is `digits / 10^places`."""

    comparator: str
    digits: int
    places: int


class Requirement(NamedTuple):
    """One item of a contract. A metric has `bounds` and a unit, and any other item has a `limit`."""

    item: str
    limit: int = 0
    bounds: tuple[Comparison, ...] = ()
    unit: str = ""


class Shape(NamedTuple):
    """A contract as the accelerator needs it; see `shape.rs`."""

    name: str
    version: str
    expected: str
    targets: tuple[str, ...]
    deadline: int
    settle: int
    has_schedule: bool
    reports_end: bool
    compensated: list[str]
    requirements: list[Requirement]


class Shapes:
    """Looks up the contracts of one fold for the accelerator."""

    def __init__(self, rules: JobRules) -> None:
        self._rules = rules
        self._state = rules.state

    def selectors(self, tenant: str) -> tuple[bool, bool, list[str]]:
        """Return which job fields a tenant's selectors use: whether any uses the name, whether any uses the series, and
        the label names.
        """
        contracts = self._state.latest.get(tenant, {}).values()
        labels = {name for one in contracts for name, _ in one.labels}
        uses_name = any(one.names for one in contracts)
        uses_series = any(one.series for one in contracts)
        may_match_other_names = uses_name and bool(self._state.renames)  # The series decides which those are.
        return uses_name, uses_series or may_match_other_names, sorted(labels)

    def chosen(self, value: bytes) -> Shape | None:
        """Return the accelerator's form of the contract for the new job in the encoded event `value`, or None if Python
        must handle the job.

        Only Python enforces tenant limits and chooses rollout canaries.
        """
        event = decode_event(value)
        state = self._state
        contract = self._rules.contract_of(event.job, event.name, event.labels, event.series)
        is_special = contract.tenant in state.tenants.limits or f"{contract.tenant}/{contract.name}" in state.rollouts
        return None if is_special else _shape_of(contract)

    def pinned(self, tenant: str, name: str, version: str) -> Shape | None:
        """Return the accelerator's form of the contract version that an open job is pinned to, or None if Python must
        handle the job.
        """
        return _shape_of(self._state.contracts.get((tenant, name, version)) or self._state.default(tenant))


def _shape_of(contract: Contract) -> Shape | None:
    limits = {"phase": 0, "runTime": contract.run_time, "latency": contract.latency, "retries": contract.retries}
    requirements = []
    for item, group, name in contract.items:
        if group == "metrics":
            metric = contract.bounds[name]
            bounds = tuple(Comparison(bound.comparator, *bound.limit) for bound in metric.bounds)
            if any(abs(bound.digits) > _LARGEST for bound in bounds):
                return None
            requirements.append(Requirement(item, bounds=bounds, unit=metric.base))
        elif (limit := limits.get(item)) is not None:
            requirements.append(Requirement(item, limit))
        else:
            return None
    is_plain = _PLAIN.fullmatch("".join((contract.name, *contract.expected)))
    if contract.has_special_rules or not is_plain:
        return None
    return Shape(
        contract.name,
        contract.version,
        encode(contract.expected).decode(),
        contract.target_phases,
        contract.deadline or 0,
        contract.settle,
        contract.expect is not None,
        contract.expect is not None and contract.expect.reports == "end",
        [row.on for row in contract.compensations],
        requirements,
    )

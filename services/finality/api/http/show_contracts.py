"""The schedule and the error budget of a contract, as the API returns them."""

from __future__ import annotations

import time

from finality.api.documents import ExpectedRuns, MissedRun, UnjudgedRuns
from finality.api.http.given import Given
from finality.core.contracts.contract import Contract
from finality.core.contracts.contract_set import ContractSet
from finality.features.contracts.apply import Applied
from finality.features.objectives.budget import status_of
from finality.features.objectives.documents import ObjectiveStatus
from finality.features.schedules.expected_runs import Outlook, moment

__all__ = ["ObjectiveCache", "contract_set_of", "expected_runs_of"]

_KEPT_S, _MAX_AGE_S = 10.0, 60.0
_last_set: list[tuple[list[Applied], ContractSet]] = [([], ContractSet({}))]


def contract_set_of(rows: list[Applied]) -> ContractSet:
    """The same set while the contracts stay the same, so that requests share what it has derived from them."""
    known, found = _last_set[0]
    if rows != known:
        found = ContractSet.of(row.contract for row in rows)
        _last_set[0] = list(rows), found
    return found


def expected_runs_of(row: Outlook) -> ExpectedRuns:
    """The upcoming and the missed runs of one contract."""
    return ExpectedRuns(
        tenant=row.tenant,
        contract=row.contract,
        next=list(map(moment, row.next)),
        missed=[MissedRun(slot=moment(slot), job=job) for slot, job in row.missed],
        minded=row.is_minded,
        unjudged=[UnjudgedRuns(**period) for period in row.document()["unjudged"]] if row.unjudged else [],
    )


class ObjectiveCache:
    """Reuses each status for ten seconds, or for 50 times its cost if that is longer, but at most for a minute."""

    def __init__(self, given: Given) -> None:
        self._given = given
        self._kept: dict[tuple[str, str], tuple[str, float, ObjectiveStatus]] = {}

    def status(self, contract: Contract) -> ObjectiveStatus:
        """The error budget of a contract that has an objective."""
        given, kept, place, began = self._given, self._kept, (contract.tenant, contract.name), time.monotonic()
        if place not in kept or kept[place][0] != contract.version or kept[place][1] < began:
            now = time.time_ns() if given.ticks() else given.jobs.newest_second() * 10**9
            status = status_of(given.jobs, contract, now)
            age = min(_MAX_AGE_S, max(_KEPT_S, 50 * (time.monotonic() - began)))
            kept[place] = (contract.version, began + age, status)
        return kept[place][2]

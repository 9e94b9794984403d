"""Finds the slot of a make-up run whose request a failover has lost, together with the job of the missed slot.

A request's ID is a hash of its job's key, and that key follows from the slot, so the log alone is enough.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice, takewhile

from finality.core.contracts.contract import Contract
from finality.core.event import ORDER_LABEL
from finality.features.objectives.unlisted_reruns import request_ids
from finality.features.schedules.example_job import example_job
from finality.features.schedules.missed_run_events import missed_job
from finality.features.schedules.timetable import Owner
from finality.features.schedules.validation_and_slots import fault_of, slots
from finality.index.runs import Run
from finality.index.series_members import DAY

__all__ = ["slot_of_make_up"]

_MOST_SLOTS = 2_000


def slot_of_make_up(run: Run, contract: Contract) -> int:
    """Return the missed slot for which a make-up run was requested, or 0 if none is found in the day before the run."""
    expect = contract.expect
    if expect is None or not contract.compensations or fault_of(expect)[0] or example_job(contract) is None:
        return 0
    request = run.labels.get(ORDER_LABEL, "")
    span = DAY
    while span and next(islice(_slots_before(contract, run.began, span), _MOST_SLOTS, None), None):
        span //= 8
    for slot in _slots_before(contract, run.began, span):
        if request in _request_ids(run, contract, slot):
            return slot
    return 0


def _slots_before(contract: Contract, time: int, span: int) -> Iterator[int]:
    assert contract.expect is not None
    return takewhile(lambda slot: slot <= time, slots(contract.expect, time - span))


def _request_ids(run: Run, contract: Contract, slot: int) -> Iterator[str]:
    key = missed_job(contract, slot, slot)["job"]
    if contract.expect is not None and contract.expect.per == "series":
        key += f"~{Owner(run.series, run.member.labels, run.name).suffix}"
    return request_ids(key, contract)

"""Finds and removes a contract's pauses without an end, which pause its series just as `series pause` does."""

from __future__ import annotations

from zoneinfo import ZoneInfo

import msgspec

from finality.calendar.days_off import local_time
from finality.calendar.pattern import ScheduleError
from finality.core.contracts.contract import Contract, compile_contract


def paused_since(contract: Contract | None, now_ns: int) -> int | None:
    """Return the start of the contract's earliest pause that has begun and has no end, in ns, or None."""
    return min(_open_pauses(contract, now_ns).values(), default=None) if contract else None


def without_open_pauses(contract: Contract, now_ns: int) -> Contract:
    """Return the contract without the pauses that have begun and have no end."""
    removed = _open_pauses(contract, now_ns)
    tree = msgspec.json.decode(contract.document)
    expect = tree["spec"]["expect"]
    if kept := [pause for number, pause in enumerate(expect.pop("pauses")) if number not in removed]:
        expect["pauses"] = kept
    return compile_contract(msgspec.json.encode(tree))


def _open_pauses(contract: Contract, now_ns: int) -> dict[int, int]:
    """Return the start of each such pause, by its position in the list."""
    expect = contract.expect
    if expect is None or not expect.pauses:
        return {}
    try:
        starts = [local_time(pause.start, ZoneInfo(expect.zone), "pauses") for pause in expect.pauses]
    except KeyError, OSError, ValueError, ScheduleError:  # This machine does not know the time zone.
        return {}
    return {number: start for number, start in enumerate(starts) if start <= now_ns and not expect.pauses[number].until}

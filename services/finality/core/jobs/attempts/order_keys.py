"""Names the parts of an order key. `core/jobs/job.py` defines how keys are made and what they order.

A key is (basis, number, place). For a key that is ordered by time, the number is that of its attempt, or 0, and the
place combines its time and the rank of its phase.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from finality.core.jobs.attempts.records import NO_TIME

if TYPE_CHECKING:
    from finality.core.jobs.job import OrderKey


BASIS: Final = 0
_NUMBER: Final = 1
_PLACE: Final = 2

# The bases, in ascending order. The key of an unrecognized status is below them all.
BY_TIME = 0
BY_REVISION = 1
BY_REQUEST = 2  # The number is that of the action request which has started a rerun.

_RANKS = 16  # places for each instant


def key_at(time: int, rank: int) -> OrderKey:
    """Return the key of an open claim without an attempt number."""
    return (BY_TIME, 0, time * _RANKS + rank)


def key_time(order: OrderKey) -> int:
    """Return the time of an open claim from its order key, or NO_TIME if it is not ordered by time."""
    return order[_PLACE] // _RANKS if order[BASIS] == BY_TIME else NO_TIME


def revision_epoch(order: OrderKey) -> int | None:
    """Return the revision epoch of a key, or None if it is not ordered by revision."""
    return order[_NUMBER] if order[BASIS] == BY_REVISION else None


def lacks_number(order: OrderKey) -> bool:
    """Whether a key is ordered by time and names no attempt."""
    return order[BASIS] == BY_TIME and order[_NUMBER] == 0


def with_number(order: OrderKey, number: int) -> OrderKey:
    """Give this attempt number to a key that lacks one."""
    return (BY_TIME, number, order[_PLACE]) if lacks_number(order) else order

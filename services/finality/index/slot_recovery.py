"""Decides which successful runs can recover the miss of a slot, for the status and for alerts alike (ADRs 57 and 75).

If a push cannot fill a slot, the schedule check marks the slot's placeholder with a metric. A push then cannot recover
that slot either, because it says nothing about the scheduler. The metric carries over to the slot's make-up runs.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from finality.core.event import TRIGGER, UNSCHEDULED
from finality.index.database import Database
from finality.index.packed_entries import unpack
from finality.index.runs import Run, decode_run
from finality.index.search_text import tag_of
from finality.index.series_members import EXPECTED, is_placeholder_key

__all__ = ["NEEDS_SCHEDULER", "can_recover", "may_have_other_cause", "needs_scheduler", "slot_awaiting_scheduler"]

NEEDS_SCHEDULER = "finality.needs_scheduler"
_MAX_MISSES = 50  # A missed slot is looked for among this many of its member's latest misses.
_MAX_RUNS = 200  # Each member's runs are checked until this many after the slot.
_SCHEDULED = tag_of(f"{TRIGGER}=scheduled")
_LATEST_SLOT = (
    "select missed, id, state, entry, inherited from (select missed, place, id, state, key "
    "from jobs indexed by jobs_by_miss where series = ? and member = ? and missed is not null "
    f"order by missed desc, place desc limit {_MAX_MISSES}) as misses join entries using (id) "
    "where instr(key, ?) > 0 order by missed desc, place desc limit 1"
)
_GOOD_RUNS = (
    "from jobs indexed by jobs_by_member cross join entries on entries.id = jobs.id "
    "where series = ? and member = ? and at > ? and state in ('succeeded', 'running')"
)
_SCHEDULED_RUN = f"select 1 {_GOOD_RUNS} and instr(tags, ?) > 0 limit 1"
_NEXT_RUNS = f"select entry, inherited {_GOOD_RUNS} order by at limit {_MAX_RUNS}"


def needs_scheduler(run: Run) -> bool:
    """Whether a job is a missed slot that a push, or a run with another such cause, cannot recover."""
    return NEEDS_SCHEDULER in run.metrics and is_placeholder_key(run.job)


def can_recover(run: Run, slot: int, needs_scheduler: bool = False) -> bool:
    """Whether a run can recover the miss of `slot` (ms, or 0). A backfill for an earlier period cannot."""
    trigger = run.labels.get(TRIGGER)
    if trigger == "backfill":
        return not run.slot or run.slot_ns // 10**6 >= slot
    return not needs_scheduler or not trigger or trigger in ("scheduled", *UNSCHEDULED)


def may_have_other_cause(tags: str) -> bool:
    """Whether a run with these tags may have been started by a push or another event. This decodes no entry."""
    return bool(tags) and _SCHEDULED not in tags


def slot_awaiting_scheduler(base: Database, series: int, member: str, peers: Iterable[str]) -> tuple[Any, ...] | None:
    """Return the time, row and state of a member's latest missed slot if it still needs its scheduler, or else None.

    `peers` are the keys of the members whose runs count for the slot.
    """
    found = base.execute(_LATEST_SLOT, (series, member, EXPECTED)).fetchone()
    if found is None or not needs_scheduler(slot := decode_run(unpack(base, found[3]), found[4])):
        return None
    later = [(series, peer, found[0]) for peer in peers]
    if any(base.execute(_SCHEDULED_RUN, (*values, _SCHEDULED)).fetchone() for values in later):
        return None
    for values in later:
        for entry, inherited in base.execute(_NEXT_RUNS, values).fetchall():
            if can_recover(decode_run(unpack(base, entry), inherited), slot.slot_ns // 10**6, needs_scheduler=True):
                return None
    return tuple(found[:3])

"""Saves the state at the very end of the input, so that a stopped site needs no input record to start again.

The state can be saved only at a digest. From fold version 3 on, a leader gets one on demand by appending a checkpoint
record. It does so when it shuts down, and when it has started from a state whose input record is gone, because a new
site can only be seeded from a state that still has one.
"""

from __future__ import annotations

from contextlib import suppress

from finality.core.errors import Retry
from finality.core.interfaces import Appender
from finality.core.records import CHECKPOINT, KIND
from finality.workers.reconciler.leader import Role
from finality.workers.reconciler.partition_state import PartitionContext

__all__ = ["LastSave", "renew_checkpoint"]

_FIRST_FOLD = 3
_TRIES = 2  # Ingest may keep writing, and then another voter or the next start saves the state.
_FOLLOWER_NS = 500_000_000  # A leader that was stopped at the same moment needs this voter for its quorum.
_LIMIT_NS = 5_000_000_000


def renew_checkpoint(place: PartitionContext, appender: Appender) -> None:
    """Append a checkpoint record, so that the state is saved again, if this process leads the partition and retention
    has deleted the saved state's input record.
    """
    replica = place.seat.replica
    if replica.needs_checkpoint and _append(place, appender):
        replica.needs_checkpoint = False


def _can_append(place: PartitionContext) -> bool:
    replica = place.seat.replica
    is_active = place.seat.role is Role.LEADER and not place.claim.is_over and replica.input.active == replica.home
    return is_active and replica.fold.state.fold_version >= _FIRST_FOLD


def _append(place: PartitionContext, appender: Appender) -> bool:
    if _can_append(place):
        with suppress(Retry):
            appender.append(place.seat.replica.partition, None, b"", ((KIND, CHECKPOINT),))
            return True
    return False


class LastSave:
    """Saves each partition's state while a reconciler shuts down.

    The loop keeps running, without writing ticks, until `is_done` returns True.
    """

    def __init__(self, appender: Appender, now: int) -> None:
        self._appender = appender
        self._began = now
        self._asked: dict[int, list[int]] = {}  # by partition: the input position at each checkpoint record
        self._followed: set[int] = set()  # partitions that another voter has led during this shutdown

    def is_done(self, places: list[PartitionContext], now: int) -> bool:
        """Advance the final save in every partition.

        Return True when nothing more can be saved or the time limit has passed. `now` is in monotonic ns.
        """
        unsaved = [place for place in places if not self._is_saved(place, now)]
        return not unsaved or now - self._began > _LIMIT_NS

    def _is_saved(self, place: PartitionContext, now: int) -> bool:
        replica, flusher = place.seat.replica, place.flusher
        if flusher is None or place.view is None or replica.quarantine is not None:
            return True
        if not place.claim.holds(place.view):
            self._followed.add(replica.partition)
            return replica.tip.active != replica.home or now - self._began > _FOLLOWER_NS
        flusher.hurry()
        voters = replica.tip.voters_of(replica.home.site)
        if voters is None or len(set(voters.voters).intersection(place.clocks.moving(now))) < voters.quorum:
            return True  # Nothing more can be certified.
        if place.seat.role is Role.CANDIDATE:
            return False
        digest_at = replica.marker.position if replica.marker is not None else 0
        asked = self._asked.setdefault(replica.partition, [])
        if asked and digest_at <= asked[-1]:
            return False
        # Its own ticks may still be in flight. A voter that has just taken over has none, and may be the last one
        # running, so a needless checkpoint record would never be certified and would leave the saved state behind.
        has_ticks = not asked and replica.partition not in self._followed
        if _can_append(place) and len(asked) < _TRIES and (has_ticks or digest_at < replica.input.position):
            asked += [replica.input.position] if _append(place, self._appender) else []
            return False
        return flusher.flushed >= digest_at

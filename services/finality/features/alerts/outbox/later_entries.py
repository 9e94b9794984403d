"""Decides what a later entry of a job means for its recorded miss: a new failure, or news about the same one."""

from __future__ import annotations

from finality.features.alerts.checkpoints import Mark
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.problem import ENDINGS

__all__ = ["MAX_LINKS", "has_failed_again", "merge_entry"]

MAX_LINKS = 8


def has_failed_again(known: Miss, miss: Miss) -> bool:
    """Whether an entry is a new failure of a job whose miss has ended.

    After a failover, old entries reappear in a new epoch and must not count.
    """
    if not known.why or miss.cause not in ENDINGS or 0 < miss.entry <= known.entry:
        return False
    if not miss.entry:
        return miss.missed > known.missed
    if known.why != "repaired" and miss.rerun != known.rerun:  # A failed rerun leaves the same miss unrepaired.
        return False
    if known.why == "recovered":  # Only a further attempt can fail after the success that recovered the run.
        is_later = (miss.run.attempts or 1) > 1 and miss.missed > known.missed
        return is_later and not miss.why and not miss.rerun
    is_retry = (miss.run.attempts or 1) > max(known.attempts, known.run.attempts or 1)
    return is_retry or (known.why == "repaired" and Mark(miss.entry).epoch == Mark(known.entry).epoch)


def merge_entry(known: Miss, miss: Miss) -> bool:
    """Update `known` from a later entry. Return whether its recovery had been waiting for that entry."""
    is_first_result = known.is_provisional or (known.is_open and not miss.is_open and not known.replaced)
    # After a failover, the old site's record can arrive when the recovery has already been read.
    is_new_epoch = Mark(miss.entry).epoch > Mark(known.entry).epoch
    was_settling = known.is_settling or is_first_result or (is_new_epoch and miss.missed >= known.missed)
    known.run = miss.run
    known.entry = miss.entry
    known.missed = miss.missed if is_first_result else max(known.missed, miss.missed)
    known.is_provisional = miss.is_provisional
    known.links = tuple(dict.fromkeys((*miss.links, *known.links)))[:MAX_LINKS]
    if known.upstream is None:
        known.upstream = miss.upstream
        known.upstream_profile = miss.upstream_profile
    known.profile = miss.profile
    known.rerun = miss.rerun
    known.same_run = miss.same_run or known.same_run
    known.is_settling = False
    known.is_open = miss.is_open
    if miss.cause != known.cause:
        known.earlier_cause, known.cause = known.cause, miss.cause
    return was_settling

"""Decides whether two runs were on hosts that each run the job independently, so that neither recovers the other."""

from __future__ import annotations

_SHARED_SLOTS = 2
_RECENT_SLOTS = 5


def may_be_separate(runs, failed, other):
    """Whether the hosts of two runs have ever both started in two slots. `runs` are all those of their series."""
    return _is_subject_to_host_rule(failed) and len(_shared_slots(runs, failed, other)) >= _SHARED_SLOTS


def are_separate(company, runs, failed, other):
    """Whether the hosts shared two slots shortly before the failure, under one schedule and on fold version 5."""
    if (
        not may_be_separate(runs, failed, other)
        or company.predates_fold_switch(failed)
        or not _is_subject_to_host_rule(other)
    ):
        return False
    since = failed.due - _RECENT_SLOTS * failed.terms.period
    recent = [run for run in runs if since < run.due <= failed.due and run.terms is failed.terms]
    return len(_shared_slots(recent, failed, other)) >= _SHARED_SLOTS


def _is_subject_to_host_rule(run):
    terms = run.terms
    is_scheduled = terms.grace is not None and not terms.is_rolling
    return is_scheduled and "splitBy" not in terms.spec and bool(run.started_by("scheduler"))


def _shared_slots(runs, failed, other):
    if failed.host == other.host:
        return set()
    slots = {failed.host: set(), other.host: set()}
    slot = None
    for run in sorted(runs, key=lambda run: run.due):
        slot = run.due if run.has_slot else slot
        if run.host in slots and run.trigger in ("scheduled", "unscheduled", "late") and run.started_by("scheduler"):
            slots[run.host].add(slot)
    return slots[failed.host] & slots[other.host] - {None}

"""Advances log time from event timestamps in events mode, and protects it from a single wrong
timestamp.

Log time makes a long jump only when events of two different jobs agree on it. Until then, the event that is far ahead
counts as the time for its own job alone, so that job is evaluated as if log time had moved.
"""

from __future__ import annotations

from collections.abc import Callable

from finality.core.jobs.ageing.entry_index_times import LEAP
from finality.core.jobs.job_rules import JobRules
from finality.core.jobs.state import State
from finality.core.jobs.timers import COMMAND, DEADLINE, HOLD, LEASE, SETTLE


def follow_event(state: State, key: str, at: int, advance: Callable[[int], None]) -> bool:
    """Advance log time as far as an event allows. Return True if the event is still far ahead of it."""
    timeline = state.timeline
    lead = timeline.lead
    if at > state.log_time + LEAP and lead is not None and lead[0] != key:
        advance(min(at, lead[1]))
    is_far = at > state.log_time + LEAP
    if is_far or lead is not None:
        state.touch_item("t")
        timeline.lead = (key, at) if is_far else None
    if not is_far and at > state.log_time:
        advance(at)
    return is_far


def in_own_time(rules: JobRules, key: str, at: int, process: Callable[[], str]) -> str:
    """Let one job run ahead to `at`: fire its timers up to then, and call `process` for its event at that time."""
    state = rules.state
    real = state.log_time
    state.log_time, state.ahead = at, at - real
    job = state.jobs.get(key)
    if job is not None:
        timers = [(job.deadline, DEADLINE), (job.settle, SETTLE)]
        if job.extra is not None:
            timers += [(job.extra.hold, HOLD), (job.extra.lease, LEASE), (job.extra.command_timer, COMMAND)]
        for due, kind in sorted(timers):
            if due > 0 and real < due <= at:
                rules.fire(due, key, kind)
    code = process()
    state.log_time = real
    state.ahead = 0
    return code

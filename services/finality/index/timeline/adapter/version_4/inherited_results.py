"""Combines a job's earlier attempts with its latest entry, in the same way for status, alerts and reports.

A certified entry describes only the latest attempt. The index therefore keeps the last result before it, and applies
two rules. Only a success clears a failure. An outcome remains valid until a further attempt succeeds or misses.

A run that was being retried when its site left fold version 4 gets an `attempt_history`. That lacks the attempts from
before the retry, because the state machine had not kept them. The same rules then apply.
"""

from __future__ import annotations

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.contracts.finish_time import finish_time
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED
from finality.core.jobs.entry_flags import OVERDUE
from finality.index.miss_definition import miss_cause
from finality.index.runs import StoredRun
from finality.index.series_members import DAY, is_placeholder_key
from finality.index.timeline.adapter.earlier_results import EarlierResult
from finality.index.timeline.adapter.time_limits import missed_limit
from finality.index.timeline.adapter.version_4.attempt_metrics import decode_result, failed_at

_SECOND = 10**9
_ENDING_WAIT = 60 * _SECOND  # for the ending of an attempt that is already overdue when it is reported
_SKEW = 2 * _SECOND
_LOG_LAG = 10 * _SECOND  # Without an outage, log time trails the wall clock by less than this.
_RESULT_FIELDS = ("outcome", "phase", "reason", "start", "end", "delta", "actual", "marks")
_CANCELLED = 0
_FAILED = 1
_DECIDED = 2
_LISTED_ATTEMPTS = 10  # A history of this length may omit attempts that the state machine has judged.


def relies_on_history(run: StoredRun) -> bool:
    """Whether an entry's `attempt_history` covers every attempt whose result can count."""
    return bool(run.attempt_history) and not _is_unlisted(run, run.earlier)


def is_reopened(run: StoredRun) -> bool:
    """Whether an entry amends an outcome because the job is open again. Its outcome is then not a result."""
    is_open_amendment = run.kind == "amendment" and run.phase not in ENDED and "CONFLICT" not in run.marks
    return is_open_amendment and not relies_on_history(run) and run.outcome in ("UNPROVEN", "EXPIRED")


def inherit_result(run: StoredRun, earlier: StoredRun) -> bool:
    """Copy the result of an earlier entry to a run that has none of its own, and return whether it was copied.

    The earlier entries can be passed oldest first or newest first.
    """
    if _is_decided(run) or run.reuses_key_of(earlier):
        return False
    result, message = _latest_result(earlier)
    found = _result_from_input(run)
    if found is not None and not _supersedes(result, found, run):
        if run.earlier not in (None, found):
            return False
        before = (run.earlier, run.earlier_message)
        run.earlier_message = _first_message(run, earlier, found)
        run.earlier = found
        return before != (run.earlier, run.earlier_message)
    if result is None or (run.earlier is not None and _weight(run.earlier) >= _weight(result)):
        return False
    run.earlier = result
    run.earlier_message = message
    return True


def inherit_unlisted_result(run: StoredRun, earlier: StoredRun) -> bool:
    """Like `inherit_result`, for a run with an `attempt_history`. Only an attempt that this lacks can count."""
    if run.attempt_history[0].number <= 1:
        return False
    result, message = _latest_result(earlier)
    if result is None or not _is_unlisted(run, result) or _lists_result(run) or run.reuses_key_of(earlier):
        return False
    if run.earlier is not None and _weight(run.earlier) >= _weight(result):
        return False
    run.earlier = result
    run.earlier_message = message
    return True


def inherit_own_miss(run: StoredRun, earlier: StoredRun) -> bool:
    """Give a run with reruns the time of the miss that they follow, and return whether it was new.

    A failure that only waits for its rerun is no miss yet, unless that rerun outlasts its timer.
    """
    if not run.reruns or run.own_miss_ns or run.reuses_key_of(earlier):
        return False
    result, _ = _latest_result(earlier)
    is_overdue = earlier.is_overdue or 0 < earlier.overdue_ns < (run.ended or run.time_ns)
    if earlier.own_miss_ns:
        run.own_miss_ns = earlier.own_miss_ns
    elif result is not None and result.outcome == "SATISFIED":
        run.own_miss_ns = -1
    elif result is not None and result.cause and (result.was_miss or is_overdue):
        run.own_miss_ns = result.limit_ns or result.missed_ns
    return bool(run.own_miss_ns)


def apply_earlier_result(run: StoredRun) -> None:
    """Update a run's fields from its inherited result, where that result counts. The call is idempotent."""
    earlier = run.earlier
    if earlier is None or run.carried_miss is not None or relies_on_history(run):
        return
    is_later = _is_later_attempt(run, earlier)
    if not (earlier.outcome or earlier.end) and 0 < (end := failed_at(run.metrics)) < earlier.missed_ns:
        earlier = msgspec.structs.replace(earlier, missed_ns=end, end=str(end))
        run.earlier = earlier
    if is_reopened(run):
        if run.is_overdue:
            run.carried_miss = "EXPIRED"
            run.end = str(run.overdue_ns)
            run.is_repeating = True
        elif earlier.outcome and (is_later or earlier.phase in ENDED):
            for name in _RESULT_FIELDS:
                setattr(run, name, getattr(earlier, name))
            _carry(run, earlier)
            run.is_repeating = True
        elif is_later and earlier.phase in ENDED and _weight(earlier) < _DECIDED:
            _restore_cancellation(run, earlier)
    elif run.outcome:
        if is_later and _has_failed(run, earlier):
            _carry(run, earlier)
        elif is_later and earlier.is_success and not missed_limit(run):
            run.carried_miss = ""
    elif run.phase not in ENDED and (earlier.was_miss or run.is_overdue):
        _carry(run, earlier)
        run.marks = (*run.marks, OVERDUE)


def overdue_time(run: StoredRun, contract: Contract | None, certified_ns: int) -> int:
    """Return when an open retry or rerun becomes overdue, in ns, or 0 if it never does.

    This covers only attempts for which the state machine has no timer of its own.
    """
    earlier = run.earlier
    if earlier is None or earlier.was_miss or contract is None or run.phase in ENDED:
        return 0
    run_time = contract.run_time if run.phase == "RUNNING" else None
    if is_reopened(run):
        arrived = int(run.arrived or 0) or certified_ns
        start = min(run.start_ns, arrived) if run.start_ns and run.start != earlier.start else arrived
        times = [start + limit for limit in (run_time, contract.deadline, contract.latency) if limit]
        finish = finish_time(run.metrics.get(FINISH_METRIC)) if contract.finish_by else None
        due = min([*times, finish] if finish and finish > start else times, default=0)
        return arrived + _ENDING_WAIT if 0 < due <= arrived else due
    has_timer = run_time or contract.deadline or contract.latency or contract.finish_by
    if run.outcome or has_timer or not (_is_later_attempt(run, earlier) and _has_failed(run, earlier)):
        return 0
    requested = earlier.time_ns + contract.settle
    started = run.start_ns if run.start != earlier.start else 0
    is_rerun = len(run.reruns) > earlier.reruns or (started or run.time_ns) >= requested - _SKEW
    waits = [row.expires for row in contract.compensations if row.on == earlier.cause]
    return requested + max(waits) if is_rerun and waits else 0


def _is_unlisted(run: StoredRun, result: EarlierResult | None) -> bool:
    """Whether a result belongs to an attempt that the state machine no longer knew when it began the history."""
    history = run.attempt_history
    return result is not None and 0 < len(history) < _LISTED_ATTEMPTS and result.ended_attempt < history[0].number


def _lists_result(run: StoredRun) -> bool:
    """Whether a listed attempt decides the run with a success or a miss."""
    deciding = run.deciding_attempt
    if deciding is None:
        return False
    return bool(deciding.missed) or (deciding.phase in ENDED and deciding.result != "CANCELLED")


def _weight(result: EarlierResult) -> int:
    """The precedence of a result. Of two results, the later one counts unless the earlier has a higher value."""
    if result.was_miss or result.outcome == "SATISFIED":
        return _DECIDED
    return _FAILED if result.cause else _CANCELLED


def _restore_cancellation(run: StoredRun, earlier: EarlierResult) -> None:
    """Give a reopened run its outcome back. That was CANCELLED, because any other would have replaced `earlier`."""
    for name in _RESULT_FIELDS:
        setattr(run, name, getattr(earlier, name))
    run.outcome = "CANCELLED"
    run.phase = "CANCELLED"
    run.carried_miss = ""
    run.is_repeating = True
    if _has_failed(run, earlier):
        _carry(run, earlier)


def _result_from_input(run: StoredRun) -> EarlierResult | None:
    """Return the result of an earlier attempt that the validator has added to the run's metrics."""
    if run.kind != "amendment" or (run.attempts or 1) == 1:
        return None
    result, version = decode_result(run.metrics)
    if result is None:
        return None
    return EarlierResult(
        cause=result.cause,
        was_miss=False,
        missed_ns=result.time_ns,
        time_ns=result.time_ns,
        attempts=result.attempt,
        reruns=0,
        input_version=version,
        phase=result.phase,
        end=str(result.time_ns),
        delta=dict.fromkeys(result.unmet, "UNKNOWN" if result.cause == "UNPROVEN" else "UNMET"),
        actual=result.unmet,
    )


def _supersedes(result: EarlierResult | None, found: EarlierResult, run: StoredRun) -> bool:
    """Whether an entry's result is the success or the miss of a later attempt than the one from the input log."""
    if result is None or _weight(result) < _DECIDED or result.outcome == "CANCELLED":
        return False
    return result.ended_attempt > found.attempts and not _has_since_ended(run, result)


def _has_since_ended(run: StoredRun, overdue: EarlierResult) -> bool:
    """Whether an entry has the ending of an attempt that a timer found overdue. Its own times then decide."""
    return overdue.phase not in ENDED and run.phase in ENDED and not _is_later_attempt(run, overdue)


def _first_message(run: StoredRun, earlier: StoredRun, found: EarlierResult) -> str:
    """Return the message of the first entry with a result from the input log, which is that attempt's error."""
    result, _ = decode_result(run.metrics)
    if result is None or not result.has_message:
        return ""
    if earlier.earlier == found:
        return earlier.earlier_message
    if _result_from_input(earlier) == found:
        return earlier.message
    return run.earlier_message if run.earlier == found else run.message


def _carry(run: StoredRun, earlier: EarlierResult) -> None:
    run.carried_miss = earlier.cause
    is_cancelled = run.phase == "CANCELLED" and earlier.phase in ENDED  # Its message does not explain the miss.
    if run.earlier_message or is_cancelled:
        run.message = run.earlier_message


def _is_decided(run: StoredRun) -> bool:
    """Whether an entry itself is a success or a miss. After a cancelled rerun, the earlier miss still counts."""
    if run.outcome == "CANCELLED" and (run.reruns or (run.attempts or 1) > 1):
        return False
    return run.carried_miss is None and (run.outcome == "SATISFIED" or bool(run.miss)) and not is_reopened(run)


def _latest_result(run: StoredRun) -> tuple[EarlierResult | None, str]:
    """The result that counts after this entry, and its error message."""
    own = _own_result(run)
    earlier = run.earlier
    is_withdrawn = earlier is not None and run.outcome == "CANCELLED" and _has_since_ended(run, earlier)
    if own is None or (earlier is not None and _weight(earlier) > _weight(own) and not is_withdrawn):
        return run.earlier, run.earlier_message
    return own, run.message if own.cause else ""


def _own_result(run: StoredRun) -> EarlierResult | None:
    has_ended = bool(run.outcome) or run.phase in ENDED
    if not (has_ended or run.marks or "deadline" in run.delta) or run.carried_miss is not None or is_reopened(run):
        return None
    cause = run.miss or miss_cause(run.pending_cause, run.phase, run.contract[0], ())
    if not (cause or run.outcome):
        return None
    is_empty_slot = is_placeholder_key(run.job) and not run.start
    missed_ns = (run.slot_ns if is_empty_slot else 0) or run.ended or run.late_since or _latest_end(run)
    fields = {name: getattr(run, name) for name in _RESULT_FIELDS}
    fields["limit_ns"] = missed_limit(run)
    return EarlierResult(cause, bool(run.miss), missed_ns, run.time_ns, run.attempts or 1, len(run.reruns), **fields)


def _latest_end(run: StoredRun) -> int:
    """Return the time by which a run without an outcome had ended.

    Its entry has no end, and its log time is that of the previous tick. A run that started between the two is no
    recovery.
    """
    if run.phase not in ENDED or not run.time:
        return run.time_ns
    return max(run.time_ns, min(run.certified_ms * 10**6, run.time_ns + _LOG_LAG))


def _has_failed(run: StoredRun, earlier: EarlierResult) -> bool:
    """Whether the earlier result is a failure.

    An ending that did not definitely miss a requirement counts only if Finality started a rerun for it.
    """
    is_certain = earlier.was_miss or "UNMET" in earlier.delta.values() or len(run.reruns) > earlier.reruns
    return bool(earlier.cause) and (is_certain or earlier.is_from_input)


def _is_later_attempt(run: StoredRun, earlier: EarlierResult) -> bool:
    """Whether the entry belongs to a later attempt of the same run.

    If not, it corrects the same attempt, or belongs to a much later run with the same key.
    """
    if run.kind != "amendment" and run.created and 0 < earlier.time_ns < run.created_ns - DAY:
        return False
    if earlier.reruns and earlier.phase not in ENDED and run.outcome == "CANCELLED":
        return True  # The result of an overdue rerun also stands for the miss that caused the rerun.
    ended = earlier.missed_ns if earlier.outcome else min(earlier.missed_ns, earlier.time_ns)
    has_restarted = earlier.phase in ENDED and run.start != earlier.start and run.start_ns > ended
    return (run.attempts or 1) > earlier.ended_attempt or len(run.reruns) > earlier.reruns or has_restarted

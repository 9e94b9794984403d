"""Converts the entries that the index keeps of a job into executions with lists of attempts."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from finality.core.contracts.contract import Contract
from finality.core.contracts.finish_time import finish_time
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED, ORDER_LABEL, TRIGGER
from finality.core.jobs.entry_flags import GAP_IN_REPORTS
from finality.index.missed_slot_facts import MissedSlot, missed_slot_in
from finality.index.rows import Row
from finality.index.runs import LATEST, StoredRun
from finality.index.series_members import DAY, is_placeholder_key
from finality.index.slot_keys import LAST_RUN, NEEDS_SCHEDULER, OWN_STARTS, SILENT_SINCE
from finality.index.timeline.adapter.host_slots import host_of, host_slots_of
from finality.index.timeline.adapter.time_limits import missed_limit
from finality.index.timeline.records import Attempt, EmptySlot, Execution, Result

ContractOf = Callable[[str], Contract | None]  # by version
_SECOND = 10**9
_SKEW = 5 * _SECOND
_NEED_REPORTS = ("after.", "followedBy.", "relative.", "runTime", "latency")


def split_runs(rows: Sequence[Row]) -> list[list[tuple[Row, StoredRun]]]:
    """Split a job's entries, oldest first, wherever its key is used again."""
    runs: list[list[tuple[Row, StoredRun]]] = []
    for row in rows:
        entry = row.dated_run
        if not runs or entry.reuses_key_of(runs[-1][-1][1]):
            runs.append([])
        runs[-1].append((row, entry))
    return runs


def is_plain(run: StoredRun) -> bool:
    """Whether a job without earlier outcomes is open, met or cancelled, so that its state is its whole verdict."""
    if run.miss or run.earlier or run.action or run.uncounted or run.reruns or is_placeholder_key(run.job):
        return False
    if run.succession and not run.counted_as:
        return False
    return bool(run.start) or (run.attempts or 1) == 1


def execution_of(entries: Sequence[StoredRun], contract_of: ContractOf = lambda version: None) -> Execution:
    """Describe one run of a job. Its entries are oldest first, and have `certified_ms`."""
    last = entries[-1]
    is_in_gap = GAP_IN_REPORTS in last.marks  # An amendment can add the mark to an outcome that was too early for it.
    is_placeholder = is_placeholder_key(last.job)
    empty = _empty_slot(entries[0], contract_of) if is_placeholder else _lost_slot(last, contract_of)
    facts = missed_slot_in(entries[0].metrics) if is_placeholder else None
    last_run = entries[0].metrics.get(LAST_RUN, "") if facts and facts.interval_ns else ""
    return Execution(
        job=last.job,
        contract=last.contract,
        series=last.group,
        member=last.member,
        attempts=_attempts(entries, contract_of),
        first_start=last.appeared if (last.attempts or 1) > 1 else last.began,
        has_started=bool(last.start) or last.phase not in ("", "PENDING", "PAUSED"),
        has_ended=last.phase in ENDED,
        has_outcome=bool(last.outcome),
        reported=max(last.time_ns, int(last.arrived or 0)),
        slot=last.slot_ns,
        trigger=last.labels.get(TRIGGER, ""),
        was_corrected=bool(last.reruns or (last.succession and last.succession.was_missed))
        or any(one.miss and not lacks_lost_report(one, is_in_gap) for one in entries),
        is_in_gap=is_in_gap,
        request=last.labels.get(ORDER_LABEL, "") if last.uncounted else "",
        empty_slot=empty and empty._replace(since=_storable(empty.since), closes=_storable(empty.closes)),
        needs_scheduler=is_placeholder and NEEDS_SCHEDULER in last.metrics,
        is_start_reported=bool(last.start) and (last.attempts or 1) == 1,
        host=host_of(last),
        host_slots=host_slots_of(last, contract_of(last.contract[1])) if last.compares_hosts else None,
        silent_since=_storable((int(last_run) + 1) * _SECOND) if last_run.isdecimal() else 0,
        interval=facts.interval_ns if facts and last_run else 0,
        own_starts=_own_starts(entries[0]) if is_placeholder else None,
        successes=_successes(last),
        is_accepted_skip=last.phase == "SKIPPED" and last.outcome == "SATISFIED",
    )


def lacks_lost_report(run: StoredRun, is_in_gap: bool) -> bool:
    """Whether a run is UNPROVEN only because an outage may have lost the report of its start or of another run."""
    if run.outcome != "UNPROVEN" or not (is_in_gap or GAP_IN_REPORTS in run.marks):
        return False
    return all(item.startswith(_NEED_REPORTS) for item in run.delta)


def _own_starts(placeholder: StoredRun) -> tuple[int, int] | None:
    first, last = (placeholder.metrics.get(name, "") for name in OWN_STARTS)
    if not (first.isdecimal() and last.isdecimal()):
        return None
    return _storable(int(first) * _SECOND), _storable((int(last) + 1) * _SECOND - 1)


def _successes(run: StoredRun) -> tuple[int, ...]:
    """Return the ends that would restart the interval of `successEvery`."""
    targets = run.expected.get("phase", "SUCCEEDED")
    endings = [(one.phase, int(one.end or 0)) for one in run.attempt_history]
    endings = endings or [(run.phase, run.reported_end_ns or run.ended or 0)]
    return tuple(_not_ahead(run, end) for phase, end in endings if end and phase in ENDED and phase in targets)


def _attempts(entries: Sequence[StoredRun], contract_of: ContractOf) -> tuple[Attempt, ...]:
    """Return the attempt whose result counts, after the failure that dates it if it is a failed rerun."""
    last = entries[-1]
    latest = attempt_of(last, contract_of)
    if not latest.is_rerun or latest.result in ("met", "cancelled", "open"):
        return (latest,)
    if last.attempt_history:
        return (*_listed_misses(last, latest), latest)
    first = last.own_miss_ns
    for entry in {len(one.reruns): one for one in entries if len(one.reruns) < len(last.reruns)}.values():
        if not entry.miss:
            first = 0
        elif first <= 0 or not entry.reruns:
            first = attempt_of(entry, contract_of).at
    if first <= 0:
        return (latest,)
    result: Result = "waiting" if latest.result == "waiting" else "missed"
    return Attempt(1, result, min(first, latest.started), min(first, latest.at)), latest


def _listed_misses(run: StoredRun, latest: Attempt) -> list[Attempt]:
    """Return the misses that an entry lists between its last success and the attempt that counts."""
    result: Result = "waiting" if latest.result == "waiting" else "missed"
    misses: list[Attempt] = []
    for one in run.attempt_history[:-1]:
        if one.decides:
            break
        if one.result == "SATISFIED":
            misses.clear()
        elif one.missed:
            at = min(_storable(run.slot_ns if one.number == 0 and run.slot else int(one.missed)), latest.at)
            misses.append(Attempt(one.number, result, min(at, latest.started), at, bool(one.rerun)))
    return misses


def attempt_of(run: StoredRun, contract_of: ContractOf = lambda version: None) -> Attempt:
    """Return the attempt whose result counts after an entry."""
    number = run.judged_attempts or 1
    is_placeholder = is_placeholder_key(run.job)
    has_rerun = bool(deciding.rerun if (deciding := run.deciding_attempt) else run.reruns)
    if run.outcome == "SATISFIED":
        created = run.created if number == 1 else ""  # A first attempt may have been running since its creation.
        started = _not_ahead(run, int(run.start or created or run.ended or 0))
        return Attempt(number, "met", started, _not_ahead(run, run.ended or 0), is_placeholder or has_rerun)
    if success := run.standing_success:
        started = _not_ahead(run, int(success.start or run.created or success.missed_ns))
        ended = _not_ahead(run, success.missed_ns)
        return Attempt(success.attempts, "met", started, ended, is_placeholder or bool(success.reruns))
    is_empty_slot = is_placeholder and run.phase in ENDED and not run.reruns and not run.start
    earlier = run.earlier
    failure = run.standing_failure
    if run.miss:
        result: Result = "not_judged" if lacks_lost_report(run, False) else "missed"
        at = missed_limit(run) or _pending_deadline(run, contract_of) or (failure and failure.missed_ns)
        if not at and run.ended and not run.end:  # The log time of its outcome can lag behind its reported start.
            at = max(run.ended, run.start_ns or run.created_ns)
        at = at or run.ended or run.late_since or run.time_ns
    elif not run.outcome and earlier is not None and earlier.was_miss:
        result = "missed"  # An overdue run has ended, and waits for its outcome.
        at = earlier.limit_ns or earlier.missed_ns
    elif not run.outcome and (is_empty_slot or (run.action and run.pending_cause)):
        result = "waiting"
        at = _pending_deadline(run, contract_of) or max(run.time_ns, run.certified_ms * 10**6)
    else:
        return Attempt(number, "cancelled" if run.outcome else "open", run.began, run.ended or 0)
    is_rerun = bool(failure.reruns) if failure and not deciding else has_rerun
    at = _storable(run.slot_ns) if is_placeholder and run.slot and not is_rerun else _not_ahead(run, at)
    started = min(failure.missed_ns, failure.time_ns) if failure else min(run.began, run.time_ns or run.began)
    return Attempt(number, result, started, at, is_rerun)


def _pending_deadline(run: StoredRun, contract_of: ContractOf) -> int:
    """Return the deadline that a run has missed if it waits for an action, because only its outcome will state it."""
    is_late = run.action and (run.outcome or run.pending_cause) == "EXPIRED" and (run.attempts or 1) == 1
    began = run.created_ns or run.start_ns
    contract = contract_of(run.contract[1]) if is_late and began else None
    if contract is None or not contract.deadline:
        return 0
    return min(max(began, run.slot_ns) + contract.deadline, max(run.time_ns, run.certified_ms * 10**6))


def _not_ahead(run: StoredRun, time: int) -> int:
    """Replace a time that was still in the future when it arrived by the time of that arrival.

    The time at which a run became overdue counts as an arrival, because the index detects that without a new entry.
    """
    arrived = max(run.certified_ms * 10**6, run.time_ns, run.overdue_ns if run.is_overdue else 0)
    return _storable((int(run.stored or 0) or arrived) if run.time and arrived < time - _SKEW else time)


def _storable(time: int) -> int:
    return max(0, min(time, LATEST))


def _empty_slot(first: StoredRun, contract_of: ContractOf) -> EmptySlot:
    slot = first.slot_ns
    is_of_member = "~" in first.job.rpartition("@")[2]
    closes = (first.ended or 0) if not first.reruns else 0  # A make-up run replaces the end.
    contract = contract_of(first.contract[1])
    # After an edit, the placeholder has a newer contract version than the schedule that expected its slot.
    facts = missed_slot_in(first.metrics) or _interval_of(contract, slot)
    if facts.interval_ns:
        since = slot - facts.interval_ns + _SECOND  # An interval starts at a whole second.
        if (added := first.metrics.get(SILENT_SINCE, "")).isdigit():
            since = int(added) * _SECOND
        needs_success = facts.awaited == "succeeded"
        return EmptySlot("successEvery" if needs_success else "every", since, facts.closed_ns, is_of_member)
    if contract is None or (expect := contract.expect) is None:
        return EmptySlot("calendar", slot, closes or slot, is_of_member)
    grace = parse_duration(expect.grace)
    if not closes and expect.reports == "end":
        closes = max(slot + max(grace, contract.deadline or 0), finish_time(first.metrics.get(FINISH_METRIC)) or 0)
    elif not closes and facts.awaited == "ended":  # The contract's runs report no start.
        closes = facts.closed_ns
    return EmptySlot("calendar", slot - grace, closes or slot + grace, is_of_member, _storable(facts.or_ended_ns))


def _interval_of(contract: Contract | None, slot: int) -> MissedSlot:
    """Return the facts of a contract's rolling interval, for a placeholder that does not carry them."""
    expect = contract.expect if contract else None
    if expect is None or not (interval := expect.success_every or (not expect.start_at and expect.every)):
        return MissedSlot()
    closed = slot + parse_duration(expect.grace)
    return MissedSlot("succeeded" if expect.success_every else "started", closed, parse_duration(interval))


def _lost_slot(run: StoredRun, contract_of: ContractOf) -> EmptySlot | None:
    """Return the time in which a slot may have been missed, if the run is a rerun that no job lists."""
    if not run.uncounted or (contract := contract_of(run.contract[1])) is None:
        return None
    return EmptySlot("make-up", run.began - (DAY if contract.expect else 0), run.began, True)

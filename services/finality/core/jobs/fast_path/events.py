"""The fast path for common ("usual") events. It gives the same state and entries as `fold.py` and `job_rules.py`.

An event qualifies if it reports a known phase for a plain job: one with a simple contract and without rare fields,
flags or conflicting reports. That is checked before any state changes, and every other event goes to the general rules.
The fast path has no rules of its own and must match them byte for byte, so `tests/property` folds each history both
ways.
"""

from __future__ import annotations

from collections.abc import Callable, MutableSequence, Sequence
from sys import intern

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.event import ENDED, MAX_EVENT_BYTES, ORDER_LABEL, PHASES, fault_of, is_time, phase_rank
from finality.core.job_key import MAX_KEY_BYTES, is_job_key
from finality.core.jobs.ageing.entry_index_times import LEAP
from finality.core.jobs.attempts.reports import needs_reports
from finality.core.jobs.describing.description import describe
from finality.core.jobs.describing.entry_fields import MAX_ENTRY, gains_of, is_introduced
from finality.core.jobs.entries import EmittedEntry
from finality.core.jobs.fast_path.codecs import (
    DescribedEvent,
    Pending,
    UsualEvent,
    pending_of,
    plain_delta,
    plain_outcome,
    read_described,
    read_digits,
    read_stored,
    read_usual,
)
from finality.core.jobs.job import ENDED_PLACE, NO_TIME, Job, OrderKey
from finality.core.jobs.job_rules import JobRules
from finality.core.jobs.outcome import ended_late, lacks_start
from finality.core.jobs.rollouts.canaries import is_canary
from finality.core.jobs.select_contract import better_contract
from finality.core.jobs.state import State
from finality.core.jobs.time_limits import ENDING_WAIT, first_wait, is_next_attempt, watch_limits
from finality.core.jobs.timers import DEADLINE

__all__ = ["UsualEvents"]

_MAX_GROUPS = 10_000
_RANKS = {phase: phase_rank(phase) for phase in PHASES}


class _Group(msgspec.Struct, gc=False):
    """Cached data for the jobs of one `tenant/source/instance/kind`.

    `contract` is the contract of new jobs, or None if it depends on the name, series or labels.
    """

    source: str
    contract: Contract | None


class UsualEvents:
    """Folds common events on the fast path.

    `collect` returns the entries that the general rules emitted for one event, numbered from a given ordinal. `leap` is
    how far a source's time may be ahead of log time, or None in events mode.
    """

    def __init__(
        self, state: State, rules: JobRules, collect: Callable[[int], MutableSequence[EmittedEntry]], leap: int | None
    ) -> None:
        self._state = state
        self._rules = rules
        self._collect = collect
        self._leap = leap
        self._ruled = (0, 0)  # the (epoch, number) of the last command that `_groups` reflects
        self._groups: dict[str, _Group] = {}
        self._pending: dict[tuple[Contract, str], Pending] = {}

    def fold(self, values: Sequence[bytes], number: int, made: MutableSequence[EmittedEntry]) -> int:
        """Fold events from index `number` on, and return the index of the first one that needs the general rules."""
        state = self._state
        if self._ruled != (state.control_epoch, state.control_number):
            self._ruled = (state.control_epoch, state.control_number)
            self._groups.clear()
        for value in values[number:] if number else values:
            merged = self._merge(value)
            if merged is None:
                break
            number += 1
            job, moved = merged
            contract = job.contract
            phase = job.phase
            if phase in ENDED:
                if not (contract.settle or contract.compensations or job.flags) and self._end(job, made):
                    continue
            elif contract.owes_times_only and not job.flags and not 0 < job.deadline <= state.log_time:
                if job.is_v4 and (job.due or contract.latency or (contract.run_time and phase == "RUNNING")):
                    watch_limits(state, job)
                if not job.due:
                    job.settle = 0
                shared = self._pending.get((contract, phase)) or self._pending_in(contract, phase)
                signature = shared.signature
                is_whole = False
                if job.description is not None:
                    gains = gains_of(job)
                    signature = intern(signature + gains)
                    is_whole = not is_introduced(job.signature, gains)
                if signature == job.signature:
                    continue
                entry = plain_delta(job, shared, state.log_time, state.fold_version, is_whole)
                if len(entry) <= MAX_ENTRY:
                    job.signature = signature
                    state.index += 1
                    made.append(EmittedEntry(state.index, len(made), "delta", entry))
                    continue
            self._rules.settle(job, contract, moved)
            made += self._collect(len(made))
        return number

    def _end(self, job: Job, made: MutableSequence[EmittedEntry]) -> bool:
        """Finalize an ended job on the fast path, and append its outcome to `made`.

        Return False without a change if the job needs the general rules.
        """
        state = self._state
        contract = job.contract
        if job.is_v4 and (contract.deadline or job.phase == "CANCELLED") and _may_be_late(job, contract):
            return False
        if state.gap[1] and lacks_start(job):
            return False
        entry = plain_outcome(job, state.log_time)
        if job.key in state.children or len(entry) > MAX_ENTRY:
            return False
        job.deadline = job.settle = job.due = job.running = 0
        job.signature = ""
        state.index = job.final = state.index + 1
        made.append(EmittedEntry(state.index, len(made), "outcome", entry))
        state.bury_at_once(job)
        if job.description is not None and job.key in self._rules.children.parents:
            self._rules.children.drop(job.key)
        return True

    def _merge(self, value: bytes) -> tuple[Job, bool] | None:
        """Merge an event, and return the job and whether its order key advanced.

        Return None without changing anything if the event needs the general rules.
        """
        state = self._state
        described: DescribedEvent | None
        stored = 0
        try:
            if state.fold_version >= 4:
                described = stamped = read_stored(value)
                if stamped.stored:
                    if not stamped.stored.isdigit():
                        return None
                    stored = read_digits(stamped.stored)
            else:
                described = read_described(value) if state.fold_version == 3 else None
            event = read_usual(value) if described is None else described
            when = event.at
            revision = event.revision
            if (when and not when.isdigit()) or (revision and not revision.isdigit()):
                return None
            at: int = read_digits(when) if when else NO_TIME
            place: int = read_digits(revision) if revision else 0
        except (msgspec.DecodeError, UnicodeDecodeError):
            return None
        if len(value) > MAX_EVENT_BYTES:
            return None
        start = event.start
        created = event.created
        end = event.end
        epoch = event.revision_epoch
        has_more_times = (start and start != when) or (created and created != when) or (end and end != when)
        if (has_more_times or epoch or event.parent or event.root) and fault_of(event):  # type: ignore[arg-type]
            return None
        if revision:
            order = (1, int(epoch) if epoch else 0, place)
        else:
            rank = _RANKS[event.phase]
            order = (0, event.attempt, at * 16 + rank + (ENDED_PLACE if rank == 9 and state.fold_version > 1 else 0))
        return self._take(event, described, at, order, stored)

    def _take(
        self, event: UsualEvent, described: DescribedEvent | None, at: int, order: OrderKey, stored: int
    ) -> tuple[Job, bool] | None:
        """Apply a validated event to its job, opening the job if needed. Return the job and whether its order key
        advanced, or None if the event needs the general rules.

        `described` is the same event with its descriptive fields, from fold version 3 on.
        """
        state = self._state
        key = event.job
        leap = self._leap
        prefix, _, ident = key.rpartition("/")
        group = self._groups.get(prefix) or self._group_of(prefix, key)
        if group is None or (leap is None and not self._is_quiet_until(at)):
            return None
        job = state.jobs.get(key)
        log_time = state.log_time
        if job is None:
            is_key = ident and len(key) <= MAX_KEY_BYTES and ident.isascii() and ident.isprintable()
            if not is_key or not self._is_new(key, group.source, at) or (event.labels and ORDER_LABEL in event.labels):
                return None
            contract = group.contract or self._rules.contract_of(
                key, event.name, event.labels or {}, described.series if described else ""
            )
            if state.rollouts and is_canary(state, key, contract):
                return None
        elif job.extra is not None or job.flags or job.rivals or job.order == order:
            return None
        else:
            contract = job.contract
            if job.is_v4 and (contract.deadline or group.contract is None) and self._needs_rules(job, described):
                return None
        slot = "" if described is None else described.slot
        if not contract.is_simple or (slot and (contract.expect is not None or not is_time(slot))):
            return None
        if job.is_v5 if job else state.fold_version >= 5:
            end = int(event.end) if event.end else at
            if needs_reports(job or Job(key, contract), event.attempt, event.start, event.phase, end, order):
                return None
        if leap is None and at > log_time:
            state.log_time = at
        if state.fold_version < 3:
            time = at if leap is None or at < log_time + leap else log_time + leap
            if time > state.source_times.get(group.source, NO_TIME):
                state.set_source_time(group.source, time)
        if job is None:
            job = Job(key, contract)
            job.is_v4, job.stored = state.fold_version >= 4, 0 if leap is None else stored
            job.is_v5 = state.fold_version >= 5
            state.add(job)
            if contract.deadline:
                wait = first_wait(job, contract.deadline, event)
                job.deadline = state.timers.start(state.log_time, key, DEADLINE, wait)
        else:
            state.touch(job)
            job.silent_since = 0
        if described is not None and (
            event.name or event.labels or event.parent or slot or described.series or described.message or described.url
        ):
            job.description = describe(job.description, described, order, at)
            if event.parent:
                self._rules.children.note(job)
        return _join(job, event, at, order)

    def _needs_rules(self, job: Job, event: DescribedEvent | None) -> bool:
        """Return whether an event needs the general rules, because it may move the job's deadline, arrives after that
        deadline, or may change the job's contract.
        """
        assert event is not None
        if job.contract.deadline and (0 < job.deadline <= self._state.log_time or is_next_attempt(job, event)):
            return True
        if job.contract.deadline and job.is_v5 and event.phase not in ENDED:
            times = (event.created, event.start, event.at)
            if any(int(time) < job.earliest - ENDING_WAIT for time in times if time):
                return True
        known = job.description
        if known and known.whole.name and known.whole.series and job.contract.version:
            return False
        return better_contract(self._state, job, event.name, event.labels, event.series) is not None

    def _is_quiet_until(self, at: int) -> bool:
        """Return whether log time can advance to `at` without firing a timer or reaching a milestone.

        It is used only in events mode.
        """
        state = self._state
        if state.timeline.lead is not None:
            return False
        if at <= state.log_time:
            return True
        if state.fold_version >= 3 and (at > state.log_time + LEAP or at >= state.timeline.due):
            return False
        return not state.timers.is_due(at)

    def _is_new(self, key: str, source: str, at: int) -> bool:
        """Whether the key is unknown, cannot belong to an evicted job, and its tenant is below its limit."""
        state = self._state
        if state.tenants.limits and state.tenants.is_full(key):
            return False
        horizon = state.horizons.get(source, NO_TIME) if state.horizons else NO_TIME
        return key not in state.tombstones and (horizon == NO_TIME or at > horizon)

    def _group_of(self, prefix: str, key: str) -> _Group | None:
        """Create and cache the group of a key prefix, or return None if the key is invalid."""
        if not is_job_key(key):
            return None
        tenant = key[: key.index("/")]
        chosen: Contract | None = None
        if not any(row.labels or row.names or row.series for row in self._state.latest.get(tenant, {}).values()):
            chosen = self._rules.contract_of(key, "", {})
        if len(self._groups) >= _MAX_GROUPS:
            self._groups.clear()
        group = self._groups[prefix] = _Group(prefix.rpartition("/")[0], chosen)
        return group

    def _pending_in(self, contract: Contract, phase: str) -> Pending:
        lack = self._rules.lack_of_phase(Job("", contract, phase=phase), contract)
        shared = self._pending[contract, phase] = pending_of(contract, phase, lack)
        return shared


def _may_be_late(job: Job, contract: Contract) -> bool:
    if job.phase == "CANCELLED":
        for limit in (contract.run_time, contract.latency):
            if limit and NO_TIME != job.earliest < job.end - limit:
                return True
    return contract.deadline is not None and ended_late(job, contract)


def _join(job: Job, event: UsualEvent, at: int, order: OrderKey) -> tuple[Job, bool]:
    """The fast version of `Job.merge`, for an event whose order key differs from the job's."""
    created = int(event.created) if event.created and event.created != event.at else at
    is_earlier = created != NO_TIME and (job.created == NO_TIME or created < job.created)
    if is_earlier and (event.created or not job.is_v4 or event.phase not in ENDED):
        job.created = created
    if at > job.latest:  # noqa: PLR1730  # a call for each event
        job.latest = at
    start = event.start
    if start or event.attempt:
        job.merge_attempt(event.attempt, at if start == event.at else int(start) if start else NO_TIME)
    if order < job.order:
        return job, False
    phase = event.phase
    reason = event.reason
    word = event.word
    job.order = order
    job.end = NO_TIME if phase not in ENDED else int(event.end) if event.end else at
    job.phase = phase
    job.reason = intern(reason) if reason else ""
    job.word = intern(word) if len(word) < 64 else word
    return job, True

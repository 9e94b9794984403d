"""Turns certified entries into the alert outbox's inputs: misses, with their links to other runs, and successes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial

from msgspec.structs import replace

from finality.clock import SystemClock
from finality.core.contracts.contract import AlertRules, Compensation, Contract
from finality.core.event import DELAYED, ORDER_LABEL
from finality.core.interfaces import Clock
from finality.core.job_key import parse_job_key
from finality.core.jobs.entry_flags import GAP_IN_REPORTS, HISTORY, is_history
from finality.features.actions.known_actions import actions_in
from finality.features.alerts.alert_state import short_name
from finality.features.alerts.checkpoints import position_of
from finality.features.alerts.earlier_attempts.corrections import awaits_check
from finality.features.alerts.outbox.grouping import absent_link, overlaps
from finality.features.alerts.outbox.miss_records import RETENTION_MS, Miss, miss_of
from finality.features.alerts.outbox.state_machine import Outbox
from finality.features.alerts.problem import ENDINGS, Problem
from finality.features.alerts.rules.close_or_reroute_misses import ManagedMisses
from finality.features.alerts.rules.describe_problem import describe_upstream, is_repeat, problem_of, remarks_on
from finality.features.alerts.rules.log_cursor import LogCursor
from finality.features.alerts.rules.misses_awaiting_actions import certain_misses, pending_deadline
from finality.features.alerts.rules.series_run_queries import (
    SeriesFacts,
    arrival_bound,
    recovery_time,
    success_time,
)
from finality.features.alerts.rules.upstream import Upstream, upstream_of
from finality.features.alerts.run_description import excerpt
from finality.features.alerts.service import Alerting
from finality.features.schedules.missed_run_events import missed_job
from finality.features.series.labels import labels_of_run
from finality.features.series.profile import Profile
from finality.features.series.slot_ids import contract_of_slot
from finality.index.attempt_timers import overdue_attempts
from finality.index.job_query import JobQuery
from finality.index.launched_spark_runs import is_left_to_launcher
from finality.index.read_index import IndexReader, Row
from finality.index.runs import LATEST, Run
from finality.index.series_members import is_placeholder_key
from finality.index.series_queries import latest_real_runs
from finality.index.slot_recovery import can_recover, needs_scheduler
from finality.index.tables import changed_ms
from finality.index.time_limits import missed_limit
from finality.runtime.failed_items import SetAside

__all__ = ["ENDINGS", "Problems", "problem_of", "said_of"]

_LINKS = 3  # upstream runs that a miss remembers
_MAX_BATCHES_MS = 1_200  # one batch interval of ingest and one of the index
_MAX_ADOPTED = 2_000
_MIN_MEMORY_MS = 86_400_000  # The state machine remembers a finished job for at least this long.
_COUNTING_NS = 5 * 10**9  # Another partition has this long to count a failed rerun as an attempt.
_OVERDUE_NS = 5 * 10**9  # Misses that have no new entry are looked up this often.
ContractOf = Callable[[str, str, str], Contract | None]  # by tenant, name and version


def said_of(row: Row) -> Run:
    """Return a job's latest entry."""
    return row.run


class Problems:
    """Feeds misses and successes from the job index to the outbox.

    `is_history` returns whether a run that ended and arrived at the given times (ms) is too old. `delayed_until`
    returns the earliest time at which a job's end could have been collected. `downstream` returns the contracts that
    depend on a series, and `applied` all that are in force. `on_entry` is called for each run that changes.
    """

    def __init__(
        self,
        jobs: IndexReader,
        alerting: Alerting,
        contract_of: ContractOf = lambda tenant, name, version: None,
        is_history: Callable[[int, int], bool] = lambda ended, arrived: False,
        delayed_until: Callable[[str, int], int] = lambda job, ended: ended,
        downstream: Callable[[str, str], list[str]] = lambda tenant, series: [],
        clock: Clock | None = None,
        job_of_request: Callable[[str], str] = lambda request: "",
        on_entry: Callable[[Row], None] = lambda row: None,
        applied: Callable[[], Sequence[Contract]] = tuple,
    ) -> None:
        self._applied = applied
        self._on_entry = on_entry
        self._job_of_request = job_of_request
        self._failed = SetAside("the outcome of job", clock)
        self._downstream = downstream
        self._delayed_until = delayed_until
        self._contract_of = contract_of
        self._is_history = is_history
        self._clock = clock or SystemClock()
        self._uncounted: dict[str, int] = {}  # until when each failed rerun waits
        self._jobs, self._alerting, self._facts = jobs, alerting, SeriesFacts(jobs)
        self._registry = alerting.registry
        self._overdue: set[tuple[str, int]] = set()  # the jobs and entries of those misses that the outbox has got
        self._overdue_at_ns = 0
        self._managed = ManagedMisses(jobs, alerting, self.problem, SetAside("the owner of job", clock))

    def begin(self, partitions: int) -> None:
        """Resume reading at the stored cursors, and attach miss records to the open alerts that an earlier release
        stored.
        """
        self._cursor, outbox = LogCursor(self._jobs, self._alerting, partitions), self._alerting.outbox
        for ident in outbox.unadopted():
            alert = outbox.alerts[ident]
            query = JobQuery(tenant=alert.tenant, contract=alert.contract, series=alert.series, unmet=True)
            rows = [row for row in self._jobs.page(query, _MAX_ADOPTED)[0] if short_name(row.run.job) in alert.jobs]
            with SetAside("the alert", self._clock).guard(alert.title):
                outbox.adopt(ident, [self._miss(row) for row in rows if row.run.miss], self._alerting.now())

    def step(self) -> int:
        """Feed the next batch of job entries to the alert outbox, and return how many were read."""
        rows, retries = self._ready(self._cursor.read()), self._cursor.retries
        self._facts = SeriesFacts(self._jobs)
        again = {job: self._jobs.job(job) for job in retries if not self._failed.is_waiting(job)}
        for row in filter(None, (*again.values(), *filter(self._cursor.is_new, rows))):
            run = row.run
            with self._failed.guard(run.job):
                self._take(row, run)
            if run.job in self._failed:
                retries[run.job] = row.partition
            if run.miss and run.job not in again:
                self._cursor.note_miss(row)
        for job in [job for job, row in again.items() if row is None or job not in self._failed]:
            del retries[job]
        self._cursor.passed(rows)
        self._take_misses_without_entry()
        self._managed.step()
        return len(rows)

    def _take_misses_without_entry(self) -> None:
        """Report to the outbox the misses that have no certified entry yet.

        They are overdue attempts, and runs that wait only for an action that starts no rerun.
        """
        if (now_ns := self._clock.monotonic_ns()) < self._overdue_at_ns:
            return
        self._overdue_at_ns = now_ns + _OVERDUE_NS
        actions = actions_in(self._registry.notes, self._clock.wall_ns())
        rows = (*self._jobs.ask(overdue_attempts), *certain_misses(self._jobs, actions, self._contract))
        found = {(row.run.job, row.number): row for row in rows}
        self._overdue &= found.keys()
        for entry, row in found.items():
            if entry not in self._overdue:
                with self._failed.guard(row.run.job):
                    self._take(row, row.run)
                    self._overdue.add(entry)

    def _ready(self, rows: list[Row]) -> list[Row]:
        """Cut a batch before the first failed rerun that another partition may still count as an attempt of its job."""
        now = self._clock.monotonic_ns()
        marked = {at: row.run for at, row in enumerate(rows) if b'"RERUN"' in row.entry}
        failed = {at: run.job for at, run in marked.items() if run.uncounted and run.miss}
        self._uncounted = {job: self._uncounted.get(job, now + _COUNTING_NS) for job in failed.values()}
        return rows[: min((at for at, job in failed.items() if now < self._uncounted[job]), default=len(rows))]

    def _take(self, row: Row, run: Run) -> None:
        outbox, now = self._alerting.outbox, self._alerting.now()
        if run.is_rerun:
            return
        self._on_entry(row)
        for job in run.reruns if run.outcome else ():  # The original job alerts for its chain.
            outbox.repaired(job, 0, now, recovered_at=success_time(row, run))
        if _repeats_result(run, outbox, now):
            return
        if run.miss and self._registry.dismissal(run):
            self._managed.review_soon()
        elif run.miss and is_left_to_launcher(run) and self._jobs.job(run.parent) is not None:
            return  # The application may catch the error. If it does not, its launcher fails.
        elif run.miss and not self.is_history(run):
            _release_key_of_earlier_run(run, outbox)
            chain = upstream_of(run, self._jobs, self._contract, self._applied())
            for at, (_, other) in enumerate(chain):  # A root in another partition may not have been read yet.
                if other and other.run.miss and self._cursor.is_new(other) and not self._is_quiet(other.run):
                    outbox.add(self._miss(other, chain[:at]), now, is_repeat(other.run))
            outbox.add(self._miss(row, chain), now, is_repeat(run))
            if run.uncounted:  # A failover has lost its request, so the original run will never get this error.
                _add_error(self._job_of_request(run.labels.get(ORDER_LABEL, "")), run, outbox)
        elif run.outcome and not run.miss and not awaits_check(run):
            outbox.repaired(run.job, position_of(row.epoch or 0, row.number), now, run.attempts, success_time(row, run))
        elif not run.outcome and not run.miss:
            outbox.settling(run.job, position_of(row.epoch or 0, row.number))
            _add_error(run.job, run, outbox)
        if not run.miss:
            self._link_to_slot(run, outbox)
        if run.outcome == "SATISFIED":
            self._succeeded(row, run, outbox, now)

    def _link_to_slot(self, run: Run, outbox: Outbox) -> None:
        """Link a late run to the miss of its slot, so that the misses of its downstream runs join that incident.

        This must happen before a rerun overwrites the run's first start time.
        """
        tenant = parse_job_key(run.job).tenant
        failing = outbox.misses.latest("failing", (tenant, run.group, ""))
        has_missed_slot = failing is not None and is_placeholder_key(failing.run.job)
        if has_missed_slot and (slot := self._facts.missed_slot(tenant, run, self._contract(run))):
            outbox.link(slot, run.job)

    def _succeeded(self, row: Row, run: Run, outbox: Outbox, now: int) -> None:
        tenant = parse_job_key(run.job).tenant
        ended = success_time(row, run)
        outbox.succeeded((tenant, "", run.contract[0]), "", ended - 1, now, recovered_at=ended)
        if outbox.misses.find("failing", scope := (tenant, run.group, "")):
            started = arrival_bound(row, run, recovery_time(run))
            self._await_unread_entries(outbox.misses.find("failing", scope), run.member.key, started)
            outbox.succeeded(scope, run.member.key, started, now, partial(_is_recovery, run), ended)
        if run.reruns and run.slot:
            started = arrival_bound(row, run, recovery_time(run, run.slot))
            outbox.succeeded(scope, run.member.key, started, now, lambda miss: miss.slot == run.slot_ns // 10**6, ended)
        if failing := outbox.misses.find("failing", scope):
            aged = self._jobs.health(tenant, run.group).aged
            outbox.end([miss for miss in failing if miss.member in aged], "aged", now)
        for group in self._invented_series(tenant, run, outbox):
            started = arrival_bound(row, run, recovery_time(run))
            outbox.succeeded((tenant, group, ""), "", started, now, partial(_is_recovery, run), ended)

    def _invented_series(self, tenant: str, run: Run, outbox: Outbox) -> list[str]:
        """Return the series of the slots that a run's contract missed before any of its runs was known.

        Such a name comes from the selector, and no run has it.
        """
        names = {miss.series for miss in outbox.misses.find("failing slot", (tenant, run.contract[0]))}
        others = sorted(names - {"", run.group})
        return [name for name in others if not self._jobs.ask(latest_real_runs, tenant, name, LATEST, {}, 1)]

    def _await_unread_entries(self, failing: Collection[Miss], member: str, started: int) -> None:
        """Delay the recovery of misses whose jobs have unread entries, because such an entry can change the time of a
        miss.
        """
        for miss in [miss for miss in failing if miss.missed <= started and overlaps(member, miss.member)]:
            row = self._jobs.job(miss.run.job)
            if row is not None and self._cursor.is_new(row) and (row.run.ended or 0) // 10**6 > started:
                self._alerting.outbox.settling(miss.run.job, position_of(row.epoch or 0, row.number))

    def problem(self, cause: str, row: Row, text: str = "") -> Problem:
        """Describe a job's problem for an alert, with its contract's alert rules and its series' profile and labels."""
        run = row.run
        problem = problem_of(cause, row, text, rules := self._rules(run))
        own = labels_of_run(self._jobs, run)
        contract = self._contract(run)
        profile, labels = self._registry.describe(problem.tenant, run.group, contract, own)
        receivers = rules.receivers_for(labels) or ()
        return problem._replace(
            contract=contract.name if contract else problem.contract, profile=profile, receivers=receivers
        )

    def _is_quiet(self, run: Run) -> bool:
        """Whether a run causes no notification, because it was imported or excused, or its series was switched off."""
        return bool(self._registry.dismissal(run)) or self.is_history(run)

    def _contract(self, run: Run) -> Contract | None:
        """Return a run's contract. For a missed slot logged just after the contract's removal, return the
        last version.
        """
        tenant = parse_job_key(run.job).tenant
        if run.contract[1]:
            return self._contract_of(tenant, *run.contract)
        return self._contract_of(tenant, contract_of_slot(run.job), "") if is_placeholder_key(run.job) else None

    def _rules(self, run: Run) -> AlertRules:
        """Return a run's alert rules. Runs under the built-in contract, which has no version, are grouped by series."""
        contract = self._contract(run)
        return (contract.alerts if contract else None) or AlertRules("contract" if run.contract[1] else "series")

    def is_history(self, run: Run) -> bool:
        """Whether a run was imported, and therefore causes no notification."""
        if HISTORY in run.marks:
            return True
        if not run.stored:
            return self._is_old(run)
        if not is_history(run.stored, run.end, run.reason, run.labels, run.marks, 0):
            return False
        return self._is_history(self._delayed_until(run.job, int(run.end) // 10**6), int(run.stored) // 10**6)

    def _is_old(self, run: Run) -> bool:
        """Whether a run from before fold version 4 arrived so late that it counts as imported history.

        Such a run has no arrival time, so that is estimated from the outcome's time and the contract's waiting times.
        """
        if not run.end or not run.time or run.reason == "NEVER_BEGAN" or DELAYED in run.labels:
            return False
        contract = self._contract(run)
        waited = 0 if contract is None else (contract.settle or 0) + sum(map(_longest_wait, contract.compensations))
        waited += contract.terms.wait if contract is not None and contract.terms is not None else 0
        ended = self._delayed_until(run.job, int(run.end) // 10**6)
        return self._is_history(ended, (run.time_ns - waited) // 10**6)

    def _miss(self, row: Row, chain: Sequence[Upstream] = ()) -> Miss:
        run = row.run
        tenant = parse_job_key(run.job).tenant
        contract = self._contract(run)
        needed = 1 if run.member.has_lost_label else self._rules(run).failure_threshold
        streak = self._facts.streak(tenant, run, needed, self._will_miss) if needed > 1 else 1
        downstream = self._downstream(tenant, run.group)
        text = remarks_on(run, streak, downstream, self._facts.successor(tenant, run))
        miss = miss_of(self._alerting.routed(self.problem(run.miss, row, text)))
        slot = run.slot_ns if run.slot and run.reason == "NEVER_BEGAN" else 0
        limit = missed_limit(run) or pending_deadline(run, contract)
        miss.missed = arrival_bound(row, run, slot or limit or miss.missed * 10**6)
        known = self._alerting.outbox.misses.latest("subject", run.job)
        if known is not None and known.missed < known.reported == miss.missed:
            miss.backdate(known.missed)
        miss.slot = run.slot_ns // 10**6
        miss.needs_scheduler = needs_scheduler(run)
        miss.started = min(run.began // 10**6, miss.missed) if run.group else 0
        miss.first_started = min(run.appeared // 10**6, miss.started) if (run.attempts or 1) > 1 else 0
        miss.entry, miss.below = position_of(row.epoch or 0, row.number), needed if streak < needed else 0
        if self._facts.has_recovered(tenant, run, miss.missed):
            miss.why = "recovered"
            miss.recovered_at = self._facts.recovered_at(tenant, run, miss.missed)
        is_scheduled = run.slot or (contract is not None and contract.expect is not None)
        miss.is_recurring = bool(run.group) and (bool(is_scheduled) or self._facts.is_recurring(tenant, run.group))
        miss.parent, miss.rerun = run.parent, run.reruns[-1] if run.reruns else ""
        miss.is_open = not run.outcome or run.is_repeating
        miss.is_provisional = bool(run.outcome and run.action)
        miss.is_skipped = run.phase in ("SKIPPED", "CANCELLED") or run.reason == "UPSTREAM_FAILED"
        original = self._job_of_request(run.labels.get(ORDER_LABEL, "")) if run.uncounted else ""
        own_slot = self._facts.missed_slot(tenant, run, contract) or self._facts.late_run(tenant, run)
        linked = self._alerting.outbox.misses.find("link", (tenant, run.job))
        own_slot = own_slot or next((one.run.job for one in linked if _is_slot_of(one, miss, run)), "")
        own_slot = own_slot or self._lost_slot(tenant, run, contract)
        miss.same_run = original or own_slot
        miss.is_attempt = bool(own_slot or (original and GAP_IN_REPORTS in run.marks))
        miss.is_explained = any(one.row and (one.row.run.miss or not one.row.run.outcome) for one in chain[:1])
        upstream = [one.row.run.job if one.row else absent_link(one.series) for one in chain]
        upstream[1:1] = [absent_link(one.series) for one in chain[:1] if one.row and not one.row.run.outcome]
        miss.links = tuple(
            filter(
                None,
                (*upstream[:_LINKS], run.parent, original, own_slot, miss.rerun),
            )
        )
        miss.has_dependants = bool(downstream)
        miss.waited = _time_in_batches(row, run, self._alerting.now())
        if chain:
            miss.upstream = describe_upstream(chain[0], miss.missed)
            miss.upstream_profile = self._profile(tenant, chain[0])
        if miss.upstream and not miss.upstream.job:
            if period := self._registry.current_break(tenant, miss.upstream.series, self._jobs):
                miss.upstream = replace(miss.upstream, what=f"is {period.kind} and had not run")
            elif GAP_IN_REPORTS in run.marks:
                miss.upstream = replace(miss.upstream, what="is not known to have run")
        return miss

    def _will_miss(self, job: str) -> bool:
        miss = self._alerting.outbox.misses.latest("subject", job)
        return miss is not None and miss.is_provisional and miss.why != "repaired"

    def _profile(self, tenant: str, upstream: Upstream) -> Profile:
        """Return an upstream series' profile.

        If it has no run for the period, the contract of its latest run is used.
        """
        row = upstream.row or self._facts.latest(tenant, upstream.series)
        return self._registry.describe(tenant, upstream.series, self._contract(row.run) if row else None, {})[0]

    def _lost_slot(self, tenant: str, run: Run, contract: Contract | None) -> str:
        """Return the job key of a run's missed slot if a failover has lost that job but a miss still links to it, or
        "".
        """
        if not run.slot or contract is None or contract.expect is None or is_placeholder_key(run.job):
            return ""
        job: str = missed_job(contract, run.slot_ns, run.slot_ns)["job"]
        return job if self._alerting.outbox.misses.find("link", (tenant, job)) else ""


def _time_in_batches(row: Row, run: Run, now: int) -> int:
    """Return how many ms a miss has spent in ingest and index batching, or 0 if a timer or a backlog delayed it."""
    ages = (now - int(run.stored or 0) // 10**6, now - changed_ms(row.place))
    return next((age for age in ages if 0 <= age <= _MAX_BATCHES_MS), 0)


def _repeats_result(run: Run, outbox: Outbox, now: int) -> bool:
    """Whether an entry is about an attempt that left the result unchanged. The outbox already has that result."""
    if run.carried_miss == "":
        return run.earlier is None or not run.earlier.is_from_input
    had_outcome = run.is_repeating and not run.is_overdue
    if (failure := run.standing_failure) is None or not (failure.was_miss or had_outcome):
        return False
    known = outbox.misses.latest("subject", run.job)
    if known is None:  # Unless its record can have expired, no earlier entry has shown this miss to the outbox.
        return failure.was_miss or max(failure.missed_ns, run.time_ns) // 10**6 < now - RETENTION_MS
    return not known.is_settling


def _add_error(job: str, run: Run, outbox: Outbox) -> None:
    """Add the error of a failed attempt to the miss of its overdue job, even before that job has an outcome."""
    miss = outbox.misses.latest("subject", job)
    if miss is None or not (miss.is_settling or miss.is_open) or not run.message:
        return
    if miss.tenant != parse_job_key(run.job).tenant:  # A run's label can name another tenant's request.
        return
    is_key_reused = not miss.is_open and min(run.appeared, run.time_ns) // 10**6 > miss.joined
    if not is_key_reused:
        with outbox.misses.editing(miss):
            miss.run = replace(miss.run, message=excerpt(run.message))
        outbox.delivered([ident for ident in (miss.alert, miss.carrier) if ident in outbox.alerts])


def _release_key_of_earlier_run(run: Run, outbox: Outbox) -> None:
    """Set aside the ended miss of an earlier run with the same key, because the new run needs its own record.

    The record of a miss can outlive its job in the state machine.
    """
    known = outbox.misses.latest("subject", run.job)
    if known is None or not known.why or run.kind == "amendment" or is_placeholder_key(run.job):
        return
    if known.is_open and run.reruns:  # The run only seems new, because its rerun has moved its times.
        return
    appeared_ms = min(run.appeared, run.time_ns) // 10**6
    was_forgotten = not known.is_open and appeared_ms > known.missed + _MIN_MEMORY_MS
    is_new_run = appeared_ms > known.ended or was_forgotten
    if is_new_run and not any(receipt.is_waiting for receipt in known.receipts.values()):
        outbox.release_key(known, appeared_ms)


def _is_slot_of(other: Miss, miss: Miss, run: Run) -> bool:
    """Whether `other` is the missed slot of this run.

    A slot whose miss ended before the run appeared is linked to an earlier run with the same key.
    """
    if other.why and other.ended < run.appeared // 10**6:
        return False
    return other.series == miss.series and other.run.job != miss.run.job and is_placeholder_key(other.run.job)


def _is_recovery(run: Run, miss: Miss) -> bool:
    return can_recover(run, miss.slot, miss.needs_scheduler)


def _longest_wait(compensation: Compensation) -> int:
    """Return how long a compensation's action requests, and the pauses between them, can keep a job open, in ns."""
    pauses = (1 << min(max(compensation.budget - 1, 0), 20)) - 1
    return compensation.budget * compensation.expires + compensation.backoff * pauses

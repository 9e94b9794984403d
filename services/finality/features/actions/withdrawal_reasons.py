"""Recognizes from the job index that an action request is no longer needed, or would do harm.

A rerun that was started before a failover, and of which the new site has no report, may have succeeded. The next one is
therefore withdrawn.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from itertools import pairwise

from finality.core.errors import FinalityError
from finality.core.event import DELAYED, ENDED, MAX_TIME, TRIGGER
from finality.core.job_key import parse_job_key
from finality.core.notes import Notes
from finality.features.actions.action_request import Order
from finality.features.actions.make_up_runs import make_up_obstacle
from finality.features.actions.request_history import ORDERS, Done
from finality.features.actions.still_needed_check import UNMARKED, Question
from finality.features.series.settings_lookup import Registry
from finality.index.find_runs import RunQuery
from finality.index.indexed_runs import IndexedRuns
from finality.index.read_index import IndexReader
from finality.index.run_jobs import jobs_of_run
from finality.index.runs import StoredRun
from finality.index.series_members import EXPECTED, is_placeholder_key
from finality.index.slot_keys import slot_id
from finality.index.verdict_table import verdicts_of

_MAX_RUNS = 100
_UNMARKED_RUNS = 3  # in a row
_MAX_CHAINS = 4  # of one series at the same time
_SKEW_MS = 5_000
_START_MS = 30_000  # A rerun appears at most this long after the target's answer.


def answer_from(jobs: IndexReader, notes: Notes, question: Question) -> str | None:
    """Return why an action request must be withdrawn, "" if it may run, or None if the job index cannot answer yet."""
    try:
        reason = _switched_off(jobs, Registry(notes, lambda: question.asked * 10**6), question)
        return reason or reason_to_withdraw(jobs, question, lambda: ORDERS.all(notes, question.asked * 10**6).values())
    except FinalityError:
        return None


def _switched_off(jobs: IndexReader, registry: Registry, question: Question) -> str:
    """Return why the action must not run if its job is excused or retired, or if it would rerun a paused series."""
    if not registry.dismissals or (row := jobs.job(question.order.job)) is None:
        return ""
    period = registry.current_break(question.order.tenant, row.run.group, jobs) if question.is_rerun else None
    return registry.dismissal(row.run) or (period.text if period else "")


def reason_to_withdraw(jobs: IndexReader, question: Question, sent: Callable[[], Iterable[Done]]) -> str | None:
    """Return why an action request is no longer needed, "" if it may run, or `WAITING` if it must wait.

    Return None while the index does not have the request's job. `sent` returns the earlier action requests.
    """
    order = question.order
    if jobs.catching_up or (row := jobs.job(order.job)) is None:
        return None
    run = row.run
    made = int(order.time)
    has_news = run.time_ns > made
    if run.outcome == "SATISFIED" or (has_news and run.phase in ENDED and not (run.delta or run.outcome)):
        return "the job has met its contract since"
    if run.outcome and order.ends <= question.asked * 10**6:
        return "the job has its outcome and no longer waits for it"
    if run.succession and run.succession.has_successor and not order.requested_by:
        return "its own system has retried or continued the job under a new ID"
    if not order.requested_by and _was_submitted_by_action(run, sent):
        return "an action started this job, so it has no budget of its own"
    if later := later_run(jobs, order):
        return f"the failure was reported late and {later} has run since"
    if not order.requested_by and (missed := _slot_acted_on(jobs, run, order.action, sent)):
        return f"the action has already run for its slot, {missed}"
    if not order.requested_by and (earlier := _predecessor_acted_on(jobs, run, order.action, sent)):
        return f"the action has already run for an earlier job of its run, {earlier}"
    if not question.is_rerun:
        return ""
    if has_news and run.phase not in ENDED and run.start_ns > made:
        return "another attempt of the job is running"
    if _has_lost_rerun(run, order, sent):
        return "a rerun was started before the failover, and its reports may have been lost"
    if is_placeholder_key(order.job):
        late = jobs.ask(verdicts_of, [row])[0].partner or _run_for_slot(jobs, run)
        return f"the missed run has reported since, as {late}" if late else make_up_obstacle(jobs, run)
    return UNMARKED if _is_unmarked_rerun(jobs, run, order.action, sent) else ""


def later_run(jobs: IndexReader, order: Order) -> str:
    """Return the key of a later run of the series that makes a request for a late-reported failure pointless, or "".

    A run in another instance, or with another value of a label such as `host`, does not count.
    """
    row = jobs.job(order.job) if DELAYED in order.labels and not order.requested_by else None
    if row is None or not (run := row.run).group:
        return ""
    for other in IndexedRuns(jobs).runs(run.tenant, run.group, (MAX_TIME, run.began), _MAX_RUNS):
        is_alike = all(other.labels.get(name, value) == value for name, value in order.labels.items())
        is_later = other.began > run.began and other.reason != "NEVER_BEGAN"
        if is_alike and is_later and other.job.rpartition("/")[0] == run.job.rpartition("/")[0]:
            return other.job
    return ""


def _was_submitted_by_action(run: StoredRun, sent: Callable[[], Iterable[Done]]) -> bool:
    """Whether a Slurm job has the ID that sbatch printed for an earlier request.

    A job that is no rerun keeps its own name, and accounting stores its comment only if configured to.
    """
    key = parse_job_key(run.job)
    if key.source != "slurm" or not (ident := re.match(r"[0-9]+", key.id)):
        return False
    printed = re.compile(rf"^{ident[0]}(;\S+)?$", re.MULTILINE)
    own = [done for done in sent() if done.job.startswith(f"{key.tenant}/") and done.job != run.job]
    recent = [done for done in own if done.begun - _SKEW_MS <= run.appeared // 10**6]
    return any("--comment=finality:" in done.request and printed.search(done.answer) for done in recent)


def _has_lost_rerun(run: StoredRun, order: Order, sent: Callable[[], Iterable[Done]]) -> bool:
    """Whether the previously active site started a rerun whose reports this site lacks.

    That rerun may have succeeded.
    """
    if order.epoch <= 1:
        return False
    own = [done for done in sent() if (done.job, done.action) == (order.job, order.action) and done.state == "done"]
    earlier = [done for done in own if 0 < done.epoch < order.epoch and len(run.reruns) < done.attempt]
    return any((run.start_ns or run.appeared) // 10**6 < done.begun - _SKEW_MS for done in earlier)


def _run_for_slot(jobs: IndexReader, missed: StoredRun) -> str:
    """Return a run that may be that of a missed slot, although no entry has joined the two yet, or ""."""
    span = (int(missed.slot or MAX_TIME), MAX_TIME)
    for other in IndexedRuns(jobs).runs(missed.tenant, missed.group, span, _MAX_RUNS) if missed.group else ():
        is_alike = other.contract[0] == missed.contract[0] and missed.member.overlaps(other.member)
        has_begun = other.start or other.phase == "RUNNING" or other.phase in ENDED
        if is_alike and has_begun and other.slot in ("", missed.slot) and not is_placeholder_key(other.job):
            return other.job
    return ""


def _slot_acted_on(jobs: IndexReader, run: StoredRun, action: str, sent: Callable[[], Iterable[Done]]) -> str:
    """Return the key of the missed slot that a late run belongs to if `action` was already sent for that slot, or "".

    The slot and the run share one rerun budget. An action cannot be taken back, so a slot counts even before the
    schedule check has given it to the run.
    """
    if not run.group or is_placeholder_key(run.job):
        return ""
    latest = IndexedRuns(jobs).member_runs(run.tenant, run.group, run.member, (MAX_TIME, 0), _MAX_RUNS)
    slots = {
        one.job
        for one in latest
        if is_placeholder_key(one.job) and one.slot and one.contract[0] == run.contract[0]
        if one.slot == run.slot or (not run.slot and int(one.slot) <= run.appeared)
    }
    for done in [one for one in sent() if EXPECTED in one.job] if slots or run.slot else ():
        is_own = done.job in slots and (run.slot or run.appeared // 10**6 <= done.begun)
        if done.action == action and _was_sent(done) and (is_own or _is_named_after_slot(jobs, done.job, run)):
            return done.job
    return ""


def _predecessor_acted_on(jobs: IndexReader, run: StoredRun, action: str, sent: Callable[[], Iterable[Done]]) -> str:
    """Return another job of the run for which `action` was sent, or "". A new ID gives a run no new budget."""
    if run.succession is None or run.succession.first_job == run.job:
        return ""
    others = set(jobs.ask(jobs_of_run, run.job).keys) - {run.job}
    return next((done.job for done in sent() if done.job in others and done.action == action and _was_sent(done)), "")


def _is_named_after_slot(jobs: IndexReader, job: str, run: StoredRun) -> bool:
    """Whether `job` is the placeholder of the run's slot.

    A failover can lose the job of a missed slot, but not the record of its action.
    """
    if not run.slot or not is_placeholder_key(job) or (key := parse_job_key(job)).tenant != run.tenant:
        return False
    if key.id.removeprefix(f"{EXPECTED}:") != slot_id(run.contract[0], run.slot_ns):
        return False
    return (row := jobs.job(job)) is None or not row.run.series or row.run.group == run.group


def _was_sent(done: Done) -> bool:
    return done.state == "begun" or bool(done.request)


def _is_unmarked_rerun(jobs: IndexReader, run: StoredRun, action: str, sent: Callable[[], Iterable[Done]]) -> bool:
    """Detect a rerun loop, in which each recent run of the series started right after `action` ran for its predecessor.

    Such reruns lack the mark that links them to their request, so each would get a new budget.
    """
    if not run.group:
        return False
    query = RunQuery(run.tenant, _MAX_CHAINS * _UNMARKED_RUNS + 1, run.group, "", 0, run.began, newest_first=True)
    latest = [row.run for row in jobs.runs(query)]
    chains = [latest[::step][: _UNMARKED_RUNS + 1] for step in range(1, _MAX_CHAINS + 1)]
    chains = [
        chain
        for chain in chains
        if len(chain) > _UNMARKED_RUNS
        and not any(one.reruns or one.outcome == "SATISFIED" for one in chain)
        and not any(one.slot or one.labels.get(TRIGGER) == "scheduled" for one in chain[:-1])
    ]
    keys = {one.job for chain in chains for one in chain}
    requests = [done for done in sent() if done.job in keys and done.action == action] if keys else []
    return any(all(any(_has_started(done, *pair) for done in requests) for pair in pairwise(chain)) for chain in chains)


def _has_started(done: Done, later: StoredRun, earlier: StoredRun) -> bool:
    """Whether the request `done`, sent for the run `earlier`, appears to have started the run `later`.

    A job that started again after the request was retried in place, and needs no mark.
    """
    began = later.appeared // 10**6
    was_sent = done.job == earlier.job and _was_sent(done)
    is_prompt = done.begun <= began <= (done.ended or began) + _START_MS
    return (
        was_sent
        and is_prompt
        and earlier.began // 10**6 <= done.begun
        and (earlier.reported_end_ns or 0) < later.appeared
    )

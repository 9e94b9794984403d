"""The executor's main loop, which executes each action request (`Order`) once, as far as its target allows.

| Step | Stored state | After a crash at this point |
| --- | --- | --- |
| The request is read | none | It is read again. |
| It needs approval | awaiting approval | It continues to wait. |
| It is about to be sent | begun | It is sent again if that is safe, and is otherwise in doubt. |
| The target has responded | done, failed | The result is still written to the input log. |
| The result is in the input log | told | Nothing is left to do. |

An expired request is never started. An unreachable target is retried with backoff until the request expires. A request
that may have arrived is marked as in doubt if a duplicate could do harm. The fold lets such a request expire, and
issues the next one if the contract allows it. While a command or dbt runs, the executor renews its request in the input
log, so that it does not expire.

Executors form a consumer group on the commands topic, and commit offsets only past finished requests. Only the active
site executes actions.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import Executor as Pool
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Protocol

from msgspec.structs import replace

from finality.core.errors import FinalityError, Retry
from finality.core.event import STILL_RUNNING
from finality.core.interfaces import Clock, GroupReader, Level, Log, SourcePartition, StepHook
from finality.core.metrics import MetricSample, by_label
from finality.features.actions.action_file import Action
from finality.features.actions.action_request import Order, read_order
from finality.features.actions.http_client import Away, InDoubt
from finality.features.actions.known_actions import KnownAction, KnownActions
from finality.features.actions.placeholders import missing_names
from finality.features.actions.rate_limits import Limits
from finality.features.actions.request_history import Approval, Done, State
from finality.features.actions.request_store import ExecutorState
from finality.features.actions.same_work import is_rerun, work_names
from finality.features.actions.still_needed_check import WAITING, NeedCheck, Question
from finality.features.actions.targets import Result, may_repeat
from finality.runtime.failed_items import SetAside, report_item
from finality.runtime.failure_alerts import FATAL

_BATCH = 500
_PAUSES_S = (1, 2, 5, 10, 20, 30)
_MAX_WAITING = 10_000
_GRACE_S = 20.0
_STOP_S = 5.0
_CHECK_VALID_MS = 20_000
_WAITING_NS = 2 * 10**9  # between two checks of a make-up run that has to wait
_SHORTEST_RENEWAL_NS = 10**9 // 4
_QUIET_PERIOD_S = 300.0  # A target's outage warning clears if no request has gone to it for this long.
CarryOut = Callable[[Action, Order, bool], Result]


class Answers(Protocol):
    """Writes the results of action requests to the input log."""

    def tell(self, orders: Mapping[str, bool], jobs: Mapping[str, str]) -> None:
        """Write results. `orders` maps request IDs to success, and `jobs` maps them to job keys.

        Raises `DependencyError` until the write is acknowledged.
        """


class _Task:
    """An unfinished action request.

    `due` is the time of the next attempt, in monotonic ns. `is_ours` means that this executor recorded it as begun.
    """

    def __init__(self, order: Order, place: SourcePartition, offset: int) -> None:
        self.order = order
        self.place = place
        self.offset = offset
        self.due = 0
        self.published = 0  # when an executor could first read it, if that counts
        self.question: Question | None = None  # set while it has passed the limits and waits for the check
        self.has_waited = False  # for an open run of its series
        self.tries = 0
        self.is_again = False
        self.may_have_run = False  # at a site that was cut off, whose record of it may be missing
        self.is_repeat = False  # Its action starts no rerun, and has already been carried out for the job.
        self.is_ours = False
        self.approval: Approval | None = None
        self.running: Future[Result] | None = None
        self.renewed_ns = 0  # when it was last renewed, in UTC

    @property
    def since(self) -> int:
        """The time from which the expiry counts. The request's own log time may have been stale."""
        return max(int(self.order.time), self.published)


class Executor:
    """Reads action requests, executes them and reports the results.

    `actions` is keyed by tenant and name. `leads` returns whether this site may act, and `epoch` the current epoch.
    `pool` runs the requests. Their programs must stop once `is_closing` is true. `lost_at` returns until when a site
    that was cut off may have run requests, in ns UTC.
    """

    def __init__(
        self,
        reader: GroupReader,
        memory: ExecutorState,
        actions: Mapping[tuple[str, str], Action],
        carry_out: CarryOut,
        answers: Answers,
        leads: Callable[[], bool],
        clock: Clock,
        log: Log,
        hook: StepHook,
        limits: Limits,
        pool: Pool | None = None,
        need: NeedCheck | None = None,
        epoch: Callable[[], int] = lambda: 1,
        restored_at: int = 0,
        lost_at: Callable[[], int] = int,
    ) -> None:
        self._lost_at = lost_at
        self._need = need or NeedCheck(lambda question: "", clock)
        self._epoch = epoch
        self._restored_at = restored_at
        self._reader = reader
        self._memory = memory
        self._actions = actions
        self._carry_out = carry_out
        self._answers = answers
        self._leads = leads
        self._clock = clock
        self._log = log
        self._hook = hook
        self._limits = limits
        self._pool = pool or ThreadPoolExecutor(limits.concurrency, "order")
        self._failed = SetAside("the action request", clock)
        self._tasks: dict[str, _Task] = {}
        self._read: dict[SourcePartition, int] = {}  # the offset after the last record read
        self._stored: dict[SourcePartition, int] = {}
        self._counts: Counter[str] = Counter()
        self._has_published = False
        self.is_closing = False

    def step(self) -> int:
        """Read requests, start those that are due, and collect and report results.

        May raise `DependencyError`. The next call resumes the work.
        """
        self._memory.follow()
        if not self._leads():
            self._has_published = False
            time.sleep(0.1)
            return self._collect()  # The active site finds the results in the notes.
        if not self._has_published:
            self._memory.publish(_known(self._actions))
            self._has_published = True
        count = self._take()
        if self._memory.pause is None:
            self._log.ends("actions_rest")
            self._begin()
        else:
            self._log.begins(
                "actions_rest", f"{self._memory.pause.owner} paused all actions: {self._memory.pause.reason}"
            )
        count += self._collect() + self._tell()
        self._renew()
        self._store()
        return count

    def wind_down(self) -> bool:
        """Collect and report results without starting requests, before a reload. Return True once none is running."""
        self._memory.follow()
        self._collect()
        if self._leads():
            self._tell()
            self._renew()
        time.sleep(0.02)
        return all(task.running is None for task in self._tasks.values())

    def metrics(self) -> list[MetricSample]:
        """Return the executor's metrics."""
        return [
            MetricSample("finality_waiting_orders", len(self._tasks)),
            *by_label("finality_orders_total", self._counts),
        ]

    def close(self) -> None:
        """Wait briefly for running requests, then stop their programs and close.

        The next executor handles the unfinished ones as in doubt.
        """
        self._drain(_GRACE_S)
        self.is_closing = True
        self._drain(_STOP_S)
        self._pool.shutdown(wait=False, cancel_futures=True)
        self._need.close()
        self._reader.close()
        self._memory.close()

    def _drain(self, duration_s: float) -> None:
        over = time.monotonic() + duration_s
        with suppress(FinalityError):
            while any(task.running is not None for task in self._tasks.values()) and time.monotonic() < over:
                self._collect()
                self._tell()
                time.sleep(0.05)

    def _take(self) -> int:
        """Read new requests, unless too many are already waiting."""
        if len(self._tasks) >= _MAX_WAITING:
            return 0
        records = self._reader.poll(_BATCH, 0.02 if self._tasks else 0.25)
        for place in self._reader.closed():
            self._tasks = {ident: task for ident, task in self._tasks.items() if task.place != place or task.running}
            self._read.pop(place, None)
        for place, offset in self._reader.opened():
            self._read[place] = self._stored[place] = offset
        latest = {task.order.job: task for task in self._tasks.values()} if records else {}
        for raw in records:
            self._read[raw.place] = raw.record.offset + 1
            order = read_order(raw.record.value)
            if order is not None and order.id not in self._tasks:
                task = _Task(order, raw.place, raw.record.offset)
                # A request from another site, or from before a restore, may have run already.
                if order.epoch == self._epoch() and not self._predates_restore(order):
                    task.published = raw.record.timestamp * 10**6
                if earlier := latest.get(order.job):  # The fold no longer waits for the job's earlier request.
                    earlier.published = 0
                latest[order.job] = task
                if self._is_wanted(task):
                    self._tasks[order.id] = task
                    task.is_repeat = self._starts_no_rerun(order) and self._memory.was_done(order)
        return len(records)

    def _starts_no_rerun(self, order: Order) -> bool:
        """Whether a compensation requested an action that starts no rerun, so that its job would wait in vain."""
        action = self._actions.get((order.tenant, order.action))
        return action is not None and not order.requested_by and not is_rerun(action.spec, order)

    def _predates_restore(self, order: Order) -> bool:
        return order.time.isdecimal() and int(order.time) < self._restored_at

    def _is_wanted(self, task: _Task) -> bool:
        """Whether the request still needs work. One that was already begun is resent only if that is safe."""
        order = task.order
        known = self._started(task.order.id)
        if known is None and self._predates_restore(order) and self._memory.order(order.id) is None:
            if order.ends > self._restored_at:
                self._end(task, "in doubt", "it may have run before the site was restored; it is not sent twice")
            return False
        if known is None or known.state == "begun":
            action = self._actions.get((order.tenant, order.action))
            if known is not None and action is not None and not may_repeat(action):
                self._end(task, "in doubt", "the executor that started it died; it is not sent twice")
                return False
            task.may_have_run = order.time.isdecimal() and int(order.time) < self._lost_at() < order.ends
            if task.may_have_run and action is not None and not may_repeat(action):
                self._end(task, "in doubt", "it may have run at the old site before the failover; it is not sent twice")
                return False
            task.is_again = known is not None
            task.tries = known.tries if known is not None else 0
            return True
        return not known.is_over

    def _started(self, ident: str) -> Done | None:
        """Return the stored state of a request, or None if it has none or is only awaiting approval."""
        known = self._memory.order(ident)
        return None if known is not None and known.state == "awaiting approval" else known

    def _is_approved(self, task: _Task, action: Action, asking: dict[str, Done]) -> bool:
        """Whether the request is approved. Adds it to `asking` if approval has not been requested yet."""
        order = task.order
        known = self._memory.order(task.order.id)
        expires = (task.since + min(action.approval_ns, int(order.expires_after))) // 10**6
        needs_other = action.spec.approval is not None and action.spec.approval.second_person
        decided = self._memory.decision(order.id)
        if decided is not None and decided.decision != "pending" and decided.at < expires:
            task.approval = decided
            if refusal := decided.refusal(order.requested_by, needs_other):
                self._end(task, "failed", refusal)
            return not refusal
        task.approval = Approval(expires, second_person=needs_other)
        if self._clock.wall_ns() // 10**6 >= expires:
            self._end(task, "failed", "it was not approved in time")
        elif known is None:
            asking[order.id] = self._note(task, "awaiting approval")
        return False

    def _begin(self) -> None:
        """Start the action requests that are due, as far as the rate and concurrency limits allow."""
        now = self._clock.monotonic_ns()
        free = self._limits.concurrency - sum(task.running is not None for task in self._tasks.values())
        chosen: list[tuple[_Task, Action]] = []
        asking: dict[str, Done] = {}
        for ident, task in list(self._tasks.items()):
            if task.running is not None or task.due > now or self._failed.is_waiting(ident):
                continue
            with self._failed.guard(ident):
                action = self._action_to_run(task, asking)
                if action is not None and len(chosen) < free and self._may_send(task, action, now):
                    task.is_ours = True
                    chosen.append((task, action))
        self._memory.keep(asking | {task.order.id: self._note(task, "begun") for task, _ in chosen})
        for ident, done in asking.items():
            text = f"{done.action} for {done.job} needs approval; run: finality actions approve {ident}"
            self._log.event("order", text, "warning", job=done.job)
        for task, action in chosen:
            self._hook.at("order.begun", -1)
            task.tries += 1
            task.running = self._pool.submit(self._carry_out, action, task.order, task.is_again or task.may_have_run)

    def _may_send(self, task: _Task, action: Action, now: int) -> bool:
        """Whether the limits admit a request and its job still needs it. One that is not needed is withdrawn."""
        wall_ms = self._clock.wall_ns() // 10**6
        if task.question is None or wall_ms - task.question.asked > _CHECK_VALID_MS:
            if not self._limits.admit(action, now):
                return False
            task.question = Question(task.order, is_rerun(action.spec, task.order), wall_ms)
        reason = "" if task.is_again else self._need.reason(task.question)
        if reason == WAITING:  # The query is kept, so that waiting does not use up the rate limits.
            task.has_waited = True
            task.due = now + _WAITING_NS
            return False
        if reason is not None:
            task.question = None
            task.has_waited = False
        if reason:
            self._end(task, "failed", f"withdrawn, because {reason}")
        return reason == ""

    def _action_to_run(self, task: _Task, asking: dict[str, Done]) -> Action | None:
        """Return the request's action if it may run now, or None. A request that can never run is finished here."""
        order = task.order
        known = self._started(task.order.id)
        if known is not None and (known.is_over or not (task.is_ours or self._is_wanted(task))):
            del self._tasks[order.id]  # Another executor took it while it waited here.
            return None
        if known is not None and known.state != "begun":
            return None
        if task.since + int(order.expires_after) <= self._clock.wall_ns():
            self._end(
                task,
                "expired",
                f"not started: {WAITING}" if task.has_waited else "not started: the request has expired",
            )
            del self._tasks[order.id]
            return None
        action = self._actions.get((order.tenant, order.action))
        if action is None:
            self._end(task, "failed", f"tenant {order.tenant} has no action {order.action!r}")
        elif task.is_repeat and known is None:
            self._end(task, "done", "not sent, because an earlier request has carried the action out")
            return None
        elif action.approval_ns and known is None and not self._is_approved(task, action, asking):
            return None
        return action

    def _collect(self) -> int:
        """Store the results of finished attempts, and schedule retries."""
        ended: dict[str, Done] = {}
        for ident, task in self._tasks.items():
            if task.running is None or not task.running.done():
                continue
            order = task.order
            about = f"{order.tenant}/{order.action}"
            try:
                result = task.running.result()
            except Away as away:
                task.running = None
                task.is_again |= away.is_unsure
                is_final = isinstance(away, InDoubt)
                if not is_final:
                    self._log.begins("target_away", f"action {order.action}: {away}", about, _QUIET_PERIOD_S)
                if is_final or (away.is_unsure and not may_repeat(self._actions[order.tenant, order.action])):
                    ended[ident] = self._note(task, "in doubt", answer=f"{away}; it is not sent twice")
                    continue
                pause = max(away.after_s, _PAUSES_S[min(task.tries - 1, len(_PAUSES_S) - 1)])
                task.due = self._clock.monotonic_ns() + int(pause * 1e9)
                continue
            except FATAL:
                raise
            except Exception as error:  # The target may have acted already.
                task.running = None
                report_item(f"the action request {ident}", error)
                answer = f"the executor failed with {type(error).__name__}; the request is not sent twice"
                ended[ident] = self._note(task, "in doubt", answer=answer)
                continue
            task.running = None
            self._log.ends("target_away", about=about)
            ended[ident] = self._note(task, "done" if result.ok else "failed", result.request, result.answer)
        if ended:
            self._hook.at("order.answered", -1)
        self._memory.keep(ended)
        for done in ended.values():
            self._say(done)
        return len(ended)

    def _tell(self) -> int:
        """Write the results of finished requests to the input log."""
        known = {ident: self._memory.order(ident) for ident in self._tasks}
        ended = {ident: done for ident, done in known.items() if done is not None and done.state in ("done", "failed")}
        if not ended:
            return 0
        self._answers.tell(
            {ident: done.state == "done" for ident, done in ended.items()},
            {ident: done.job for ident, done in ended.items()},
        )
        # An "ok" result resets the circuit breaker, but leaves the job waiting for a rerun. A following "failed" result
        # ends that wait, as an expiry would.
        carried_out = [ident for ident, done in ended.items() if done.state == "done"]
        if final := {
            ident: ended[ident].job for ident in carried_out if self._starts_no_rerun(self._tasks[ident].order)
        }:
            self._answers.tell(dict.fromkeys(final, False), final)
        self._hook.at("order.told", -1)
        self._memory.keep({ident: replace(done, told=True) for ident, done in ended.items()})
        for ident in ended:
            del self._tasks[ident]
        return len(ended)

    def _renew(self) -> None:
        """Renew each request whose program still runs, once a third of its expiry has passed.

        The fold keeps no timer for an operator's request.
        """
        now_ns = self._clock.wall_ns()
        due = [
            task
            for task in self._tasks.values()
            if task.running is not None
            and not task.order.requested_by
            and self._actions[task.order.tenant, task.order.action].spec.runs_work
            and now_ns - (task.renewed_ns or int(task.order.time))
            >= max(int(task.order.expires_after) // 3, _SHORTEST_RENEWAL_NS)
        ]
        if jobs := {task.order.id + STILL_RUNNING: task.order.job for task in due}:
            self._answers.tell(dict.fromkeys(jobs, True), jobs)
        for task in due:
            task.renewed_ns = now_ns

    def _end(self, task: _Task, state: State, answer: str) -> None:
        """Finish a request without executing it."""
        done = self._note(task, state, answer=answer)
        self._memory.keep({task.order.id: done})
        self._say(done)

    def _note(self, task: _Task, state: State, request: str = "", answer: str = "") -> Done:
        order = task.order
        now = self._clock.wall_ns() // 10**6
        known = self._memory.order(order.id)
        begun = known.begun if known is not None else now
        ended = 0 if state in ("begun", "awaiting approval") else now
        done = Done(
            order.job, order.action, order.attempt, state, begun, ended, max(1, task.tries), request[:500], answer[:500]
        )
        approval = task.approval or (known.approval if known is not None else None)
        epoch = known.epoch if known is not None else order.epoch
        return replace(done, approval=approval, requested_by=order.requested_by, epoch=epoch)

    def _say(self, done: Done) -> None:
        self._counts[done.state] += 1
        level: Level = "info" if done.state == "done" else "warning"
        self._log.event("order", f"{done.action} for {done.job}: {done.state}; {done.answer}", level, job=done.job)

    def _store(self) -> None:
        """Commit each partition's offset up to its first unfinished request."""
        open_at: dict[SourcePartition, int] = {}
        for task in self._tasks.values():
            open_at[task.place] = min(task.offset, open_at.get(task.place, task.offset))
        behind = {place: open_at.get(place, offset) for place, offset in self._read.items()}
        moved = [(place, offset) for place, offset in behind.items() if offset > self._stored.get(place, 0)]
        try:
            self._reader.commit(moved)
        except Retry:  # The group has rebalanced. Requests that are read again are deduplicated.
            return
        self._stored |= dict(moved)


def _known(actions: Mapping[tuple[str, str], Action]) -> KnownActions:
    tenants: dict[str, dict[str, KnownAction]] = {}
    for (tenant, name), action in actions.items():
        names = work_names(action.spec) if action.spec.rerun is None else None
        is_fixed = names is not None and not any("${" in text for text in names)
        tenants.setdefault(tenant, {})[name] = KnownAction(
            approval_s=action.approval_ns // 10**9,
            rerun=action.spec.rerun is not False,
            work_names=names if is_fixed else None,
            work_templates=None if is_fixed else names,
            scope=action.spec.scope or {},
            needs=missing_names(action.texts, {}),
        )
    return KnownActions(tenants)

"""The refold's job lifecycle rules, in the order of the specification.

Each rule concerns one job and its family.
"""

from __future__ import annotations

import re
from typing import Any

from finality.verify.refold import time_limits
from finality.verify.refold.action_requests import Orders
from finality.verify.refold.attempts.attempt_lifecycle import review
from finality.verify.refold.job_state import (
    AWAITING,
    BEYOND_LIMIT,
    CANARY,
    CASCADED,
    DISPUTED,
    EXPIRED,
    INCOMPLETE,
    LEASE_LOST,
    PASSED_GAP,
    RERUN,
    WAS_SATISFIED,
    Job,
)
from finality.verify.refold.leases import lease_step
from finality.verify.refold.lost_reports import continues, known_endings
from finality.verify.refold.missing_reports import POSTPONEMENT, settling_time, watched_limit
from finality.verify.refold.parse_events import contents_of, read_event
from finality.verify.refold.partition_interface import World
from finality.verify.refold.requirements.await_evidence import must_wait, outdate, read_evidence
from finality.verify.refold.requirements.canaries import is_chosen, review_trial, try_new_version
from finality.verify.refold.requirements.contracts import Contract
from finality.verify.refold.requirements.deltas_and_outcomes import (
    described,
    is_overdue,
    lateness,
    outcome_entry,
    say_delta,
)
from finality.verify.refold.requirements.evaluate import finish_of
from finality.verify.refold.requirements.schedules import FINISH
from finality.verify.refold.requirements.select_contract import revealed

FAMILY = 1000  # the most children that end with their root in one step


def _as_judged(job: Job, event: dict[str, Any]) -> dict[str, Any]:
    """Return the event that a job merges. From version 7, a run that a timeout has cancelled has failed."""
    has_timed_out = (event["phase"], event["reason"], event["parent"]) == ("CANCELLED", "TIMEOUT", "")
    return event | {"phase": "FAILED"} if job.is_v7 and has_timed_out else event


class JobLifecycle:
    """Applies the job lifecycle rules when an event arrives or a timer is due."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.orders = Orders(world)
        self.families: dict[str, set[str]] = {}  # root -> open jobs that end with it
        self._ended_roots: list[str] = []

    # -- evidence -----------------------------------------------------------------------------

    def first(self, event: dict[str, Any]) -> str:
        """Open a job with its first event. Return a rejection code or ""."""
        key = event["job"]
        tenant = key.split("/")[0]
        version = self.world.fold_version
        mark = event["labels"].get("finality.dev/order")
        is_rerun = version >= 3 and mark is not None and (version < 4 or re.fullmatch("[0-9a-f]{32}", mark))
        is_exempt = is_rerun and (version < 4 or event["parent"])
        choice = None if is_exempt else self.world.contracts_of(tenant).chosen(key, event)
        contract = choice or self.world.default_of(tenant)
        job = self.world.open_jobs[key] = Job(key, contract)
        job.flags, job.is_v4 = {RERUN} if is_rerun else set(), version >= 4
        job.is_v7 = version >= 7
        job.is_v5 = version >= 5
        job.stored = max(0, int(event["stored"] or 0)) if self.world.ticks or event["history"] else 0
        self._begin(job, event)
        code = self._take(job, _as_judged(job, event))
        if contract.cascade and key in self.world.open_jobs and self._has_ended(job.root):
            self._finish(job, CASCADED)
        return code

    def _begin(self, job: Job, event: dict[str, Any]) -> None:
        job.flags |= {CANARY} if is_chosen(self.world, job) and RERUN not in job.flags else set()
        if job.contract.cascade or job.contract.needs_labels or CANARY in job.flags:
            self._meet_family(job, event)
        if job.contract.deadline:
            time_limits.start_deadline(self.world, job, event)

    def _select_again(self, job: Job, event: dict[str, Any]) -> None:
        world = self.world
        if not job.is_v4 or not (contract := revealed(world.contracts_of(job.contract.tenant), job, event)):
            return
        job.move_to(contract, event)
        if job.key in world.open_jobs:
            self._leave_family(job)
            job.signature = job.root = job.parent = ""
            job.timers |= {"deadline": 0, "settle": 0}
            self._begin(job, event)
            if contract.deadline and job.begun is not None and (used := world.log_time - job.begun) > 0:
                job.timers["deadline"] = world.start(
                    job.key, "deadline", max(time_limits.MINUTE, contract.deadline - used)
                )
            time_limits.reschedule(world, job, None)

    def next(self, job: Job, event: dict[str, Any]) -> str:
        """Merge another event into an open job. Return a rejection code or ""."""
        job.silent_since = 0
        self._select_again(job, event)
        if job.contract.follows:
            job.contract = self.world.contract_of(job.contract.tenant, job.contract.name) or job.contract
        return self._take(job, _as_judged(job, event))

    def late(self, job: Job, event: dict[str, Any]) -> None:
        """Merge a late event into a finished job, and emit an amendment if its entry changes."""
        before = outcome_entry(self.world, job)
        size = job.description.size
        event = _as_judged(job, event)
        if job.is_v4:
            self._select_again(job, event)
            time_limits.prepare(self.world, job, event)
        slot = job.description.slot
        endings = known_endings(job) if self.world.loss.follows(job) else []
        job.observe(event, self.world.fold_version)
        if job.loses_slot(event, self.world.fold_version) and slot not in (None, job.description.slot):
            size = -1
        review(self.world, job)
        if endings:
            is_satisfied = outcome_entry(self.world, job)["outcome"] == "SATISFIED"
            is_new = before["outcome"] != "SATISFIED" and WAS_SATISFIED not in job.flags
            if (is_satisfied and is_new) or continues(job, event, endings):
                job.flags.add(INCOMPLETE)
        review_trial(self.world, job)
        is_news = self.world.fold_version >= 3 and not self.world.became_final_earlier(job)
        self._amend(job, before, is_news and job.description.size > size)

    def attempt_due(self, job: Job) -> None:
        """Handle the attempt timer of a job. It takes effect only once the job is finished."""
        world = self.world
        due = world.watches[job.key][0]
        is_unread = world.silence.holds(job, "attempt") or world.silence.awaits_poll(job, due, world.log_time)
        if job.key in world.open_jobs or is_unread:
            world.watches[job.key] = (due, world.alarm(job.key, "attempt", world.log_time + POSTPONEMENT))
            return
        assert job.run is not None
        before = outcome_entry(world, job)
        job.run.waited = max(world.log_time, due)
        review(world, job)
        if job.lacks_report:
            world.silence.mark(job, world.log_time)
        if world.loss.follows(job):
            job.flags.add(INCOMPLETE)
        self._amend(job, before, False)

    def _amend(self, job: Job, before: dict[str, Any], has_news: bool) -> None:
        after = outcome_entry(self.world, job)
        if after != before or has_news:
            verdict = ("outcome", "phase", "reason", "delta")
            changed = any(after.get(name) != before.get(name) for name in verdict)
            changed = changed or "CUT_SHORT" in {*before.get("marks", ())} ^ {*after.get("marks", ())}
            entry = {
                **after,
                **described(self.world, job),
                "kind": "amendment",
                "class": "outcome" if changed else "evidence",
            }
            self.world.say("amendment", entry, job)

    def evidence(self, value: bytes) -> bool:
        """Apply an evidence record from the validator. Return False if it is invalid."""
        record = read_evidence(value)
        if record is None:
            return False
        key = record["job"]
        job = self.world.open_jobs.get(key) or self.world.finished.get(key)
        if job is None or not job.contract.terms or record["number"] <= job.evidence_number:
            return True
        before = outcome_entry(self.world, job)
        job.take_findings(record)
        if key in self.world.open_jobs:
            self.decide(job, False)
            if AWAITING in job.flags:
                self.conclude(job)
            return True
        after = outcome_entry(self.world, job)
        verdicts = [
            (one["outcome"], {item for item in one["delta"] if one["delta"][item] == "UNMET"})
            for one in (before, after)
        ]
        kind = {"kind": "amendment", "class": "evidence" if verdicts[0] == verdicts[1] else "outcome"}
        self.world.say("amendment", {**after, **described(self.world, job), **kind}, job)
        return True

    def _take(self, job: Job, event: dict[str, Any]) -> str:
        contract = job.contract
        if contract.contiguous and event["revision"] and self._is_held(job, event):
            if job.held and len(job.held) > self._hold_max(contract):
                self.let_go(job)
            else:
                self.decide(job, review(self.world, job))
            return ""
        code, counts = lease_step(self.world, job, event) if contract.lease is not None else ("", True)
        awaited = self.orders.awaited(job)
        if job.is_v4:
            time_limits.prepare(self.world, job, event)
        scheduled = job.scheduled_end if job.is_v4 else None
        earliest = job.evidence.earliest
        moved = job.observe(event, self.world.fold_version, counts)
        moved = review(self.world, job) or moved
        if job.is_v4:
            time_limits.reschedule(self.world, job, scheduled)
            time_limits.shorten(self.world, job, earliest)
        elif contract.deadline and job.slot_counts(event, self.world.fold_version):
            due = (job.evidence.slot or 0) + contract.deadline
            job.timers["deadline"] = self.world.alarm(job.key, "deadline", due)
        elif "finishBy" in contract.expected and FINISH in event["metrics"] and (finish := finish_of(job.evidence)):
            job.timers["deadline"] = self.world.alarm(job.key, "deadline", finish)
        if contract.contiguous and event["revision"]:
            moved = self._follow_on(job, event) or moved
            moved = review(self.world, job) or moved
        moved = moved and awaited != (job.evidence.phase, job.evidence.attempts)
        if event["answers"] is not None:
            self.orders.answered(job, event["answers"])
        self.decide(job, moved)
        return code

    # -- revisions without a gap --------------------------------------------------------------

    def _hold_max(self, contract: Contract) -> int:
        return contract.hold_max if contract.hold_max is not None else self.world.hold_max

    def _is_held(self, job: Job, event: dict[str, Any]) -> bool:
        job.rare = True
        epoch = int(event["revision_epoch"] or 0)
        revision = int(event["revision"])
        known_epoch, last = job.revisions
        if last < 0 or epoch != known_epoch or revision <= last + 1:
            return False
        job.held = sorted({*job.held, (revision, contents_of(event | {"stored": ""}))})
        if len(job.held) <= self._hold_max(job.contract) and not job.timers["hold"]:
            wait = job.contract.hold_for or self.world.hold_for
            job.timers["hold"] = self.world.start(job.key, "hold", wait)
        return True

    def _follow_on(self, job: Job, event: dict[str, Any]) -> bool:
        moved = False
        epoch = int(event["revision_epoch"] or 0)
        revision = int(event["revision"])
        known_epoch, last = job.revisions
        if epoch > known_epoch or last < 0:
            if job.held:
                job.flags.add(PASSED_GAP)
                moved = self._release(job, len(job.held))
            job.revisions = (epoch, revision)
        elif epoch == known_epoch:
            job.revisions = (epoch, max(last, revision))
        while job.held and job.held[0][0] <= job.revisions[1] + 1:
            moved = self._release(job, 1) or moved
        if not job.held:
            job.timers["hold"] = 0
        return moved

    def _release(self, job: Job, count: int) -> bool:
        moved = False
        for revision, text in job.held[:count]:
            job.revisions = (job.revisions[0], max(job.revisions[1], revision))
            moved = job.observe(read_event(text.encode()), self.world.fold_version) or moved
        job.held = job.held[count:]
        return moved

    def let_go(self, job: Job) -> None:
        """Stop waiting for the missing revision, and merge all held events."""
        job.flags.add(PASSED_GAP)
        moved = self._release(job, len(job.held))
        job.timers["hold"] = 0
        self.decide(job, review(self.world, job) or moved)

    # -- disputes -----------------------------------------------------------------------------

    def set_aside(self, key: str) -> str:
        """Quarantine an open job, so that no outcome is decided for it. Return an error code or ""."""
        job = self.world.open_jobs.get(key)
        if job is None:
            return self._not_open(key)
        if DISPUTED not in job.flags:
            job.flags = job.flags - {AWAITING} | {DISPUTED}
            job.command = ""
            job.timers["settle"] = job.timers["command"] = 0
            if job.is_v4:
                time_limits.watch(self.world, job)
            say_delta(self.world, job)
        return ""

    def take_back(self, key: str) -> str:
        """Release a job from quarantine, and apply whatever became due meanwhile. Return an error code or ""."""
        job = self.world.open_jobs.get(key)
        if job is None:
            return self._not_open(key)
        if DISPUTED in job.flags:
            job.flags.remove(DISPUTED)
            if self._has_ended(job.root):
                self.cascade(job.root)
            else:
                self.decide(job, False)
        return ""

    def _not_open(self, key: str) -> str:
        return "JOB_IS_FINAL" if key in self.world.finished else "NO_SUCH_JOB"

    # -- decisions ----------------------------------------------------------------------------

    def decide(self, job: Job, moved: bool) -> None:
        """Re-evaluate an open job, and emit its delta or conclude it."""
        contract = job.contract
        seen = job.evidence
        outdate(job, moved)
        if job.is_v4:
            time_limits.watch(self.world, job)
        if DISPUTED in job.flags:
            say_delta(self.world, job)
            return
        if (moved or job.is_decided) and job.command:
            job.command = ""
            job.timers["command"] = 0
        if contract.strict and seen.rivals:
            self._finish(job)
        elif job.command:
            say_delta(self.world, job)
        elif job.is_over and not job.held:
            if not (length := settling_time(job)):
                if job.is_v4 and AWAITING not in job.flags:
                    job.timers["settle"] = 0
                self.conclude(job)
                return
            if moved or not job.timers["settle"]:
                job.timers["settle"] = self.world.start(job.key, "settle", length)
            say_delta(self.world, job)
        else:
            if not job.due:
                job.timers["settle"] = 0
            if is_overdue(self.world, job):
                self.conclude(job, EXPIRED)
            else:
                say_delta(self.world, job)

    def conclude(self, job: Job, flag: int = 0) -> None:
        """Finalize a job, unless it must wait for cross-run results or for an action.

        A job that has not ended gets here only through its deadline.
        """
        flag = flag if job.is_over else EXPIRED
        if job.lacks_report:
            self.world.silence.mark(job, self.world.log_time)
        if CANARY in job.flags and job.evidence.ended and try_new_version(self.world, job):
            self._finish(job, flag)
            return
        if not (job.contract.terms or job.contract.compensations or AWAITING in job.flags):
            self._finish(job, flag)
            return
        outcome = outcome_entry(self.world, job, flag)["outcome"]
        if (job.evidence.ended and must_wait(self.world, job, outcome)) or (
            job.contract.compensations and self.orders.give(job, outcome)
        ):
            say_delta(self.world, job)
        else:
            self._finish(job, flag)

    def close(self, job: Job, flag: int) -> None:
        """End a job at once, as CLOSED or STALE."""
        self._finish(job, flag)

    def _finish(self, job: Job, flag: int = 0) -> None:
        if flag:
            job.flags.add(flag)
        job.flags.discard(AWAITING)
        late = lateness(self.world, job) if EXPIRED in job.flags else 0
        job.timers = {**dict.fromkeys(job.timers, 0), "deadline": late}
        job.command = ""
        if job.held:
            job.flags.add(PASSED_GAP)
            self._release(job, len(job.held))
        self._leave_family(job)
        job.signature = ""
        job.silent_since = 0
        job.due = 0
        job.running = 0
        time = str(self.world.log_time - self.world.ahead)
        del self.world.open_jobs[job.key]
        self.world.finished.add(job)
        review(self.world, job)
        self.world.say("outcome", {**outcome_entry(self.world, job), **described(self.world, job), "time": time}, job)
        self._ended_roots.append(job.key)
        if len(self._ended_roots) == 1:  # Only the outermost call cascades, which avoids recursion.
            for root in self._ended_roots:
                if root in self.families and self._has_ended(root):
                    self.cascade(root)
            self._ended_roots = []

    # -- families -----------------------------------------------------------------------------

    def _meet_family(self, job: Job, event: dict[str, Any]) -> None:
        job.rare = True
        job.labels, job.name = dict(event["labels"]), event["name"]
        root = event["root"] or event["parent"]
        if job.contract.cascade and root and root != job.key:
            job.root, job.parent = root, event["parent"]
            self.families.setdefault(root, set()).add(job.key)

    def _has_ended(self, root: str) -> bool:
        return root in self.world.finished and not self.world.finished[root].was_closed

    def _leave_family(self, job: Job) -> None:
        if not job.root:
            return
        members = self.families.get(job.root, set())
        members.discard(job.key)
        if not members:
            self.families.pop(job.root, None)

    def cascade(self, root: str) -> None:
        """Finish the open children of an ended root, in key order."""
        self.world.cascades.pop(root, None)
        open_jobs = self.world.open_jobs
        children = [
            key
            for key in sorted(self.families.get(root, ()))
            if key not in open_jobs or DISPUTED not in open_jobs[key].flags
        ]
        for key in children[:FAMILY]:
            if key in self.world.open_jobs:
                self._finish(self.world.open_jobs[key], CASCADED)
        if len(children) > FAMILY:
            self.world.cascades[root] = self.world.start(root, "cascade", 1 - self.world.ahead)

    # -- time ---------------------------------------------------------------------------------

    def due(self, job: Job, what: str) -> None:
        """Handle a due timer of an open job."""
        silence = self.world.silence
        if silence.holds(job, what) or silence.awaits_poll(job, watched_limit(job, what), self.world.log_time):
            job.timers[what] = self.world.alarm(job.key, what, self.world.log_time + POSTPONEMENT)
            return
        if what == "deadline":
            self.decide(job, False)
            return
        job.timers[what] = 0
        if what == "settle" and job.due:
            job.flags.add(BEYOND_LIMIT)
            if job.run is not None:
                job.run.waited = max(self.world.log_time, job.due)
            self.world.silence.mark(job, self.world.log_time)
            say_delta(self.world, job)
        elif what == "settle":
            self.conclude(job)
        elif what == "hold":
            self.let_go(job)
        elif what == "lease":
            job.holder = ""
            job.flags.add(LEASE_LOST)
            if job.run is None:
                say_delta(self.world, job)
            else:
                self.decide(job, review(self.world, job))
        elif job.command == "-":
            job.command = "+"
            self.conclude(job)
        else:
            self.orders.failed(job)
            self.conclude(job)

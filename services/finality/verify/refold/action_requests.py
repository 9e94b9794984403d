"""The refold's compensations: action requests for jobs that would miss, their responses, and circuit breakers."""

from __future__ import annotations

from hashlib import sha256
from typing import Any

from finality.verify.refold.attempts.attempt_lifecycle import store_request
from finality.verify.refold.job_state import RERUN, Job
from finality.verify.refold.missing_reports import POSTPONEMENT
from finality.verify.refold.partition_interface import World
from finality.verify.refold.requirements.contracts import Contract


class Orders:
    """Makes and tracks the action requests of all jobs."""

    def __init__(self, world: World) -> None:
        self.world = world

    def give(self, job: Job, outcome: str) -> bool:
        """Request an action, or start the backoff before one. Return False if no compensation is left to try."""
        seen = job.evidence
        if job.is_decided or self.world.loss.affects(job) or (job.is_v7 and "finality.no_action" in seen.metrics):
            return False
        is_dated = seen.ended and seen.reason != "NEVER_BEGAN" and not job.budgets
        is_old = is_dated and seen.end is not None and self.world.is_long_ago(seen.end + job.contract.settle)
        if job.is_v4:
            is_old = is_dated and seen.end is not None and job.stored > max(0, seen.end + 3_600 * 10**9)
        if RERUN in job.flags or (job.is_marked_history and not job.budgets) or self.world.silence.forbids_request(job):
            return False
        if is_old and "finality.delayed" not in job.description.labels:
            return False
        job.rare = True
        waited, job.command = job.command == "+", ""
        contract = job.contract
        world = self.world
        if outcome == "UNPROVEN" and "GAP_IN_REPORTS" in job.marks:
            return False
        for rule in contract.compensations:
            action = rule["action"]
            given = job.budgets.get(action, 0)
            if rule["on"] != outcome or given >= rule["budget"]:
                continue
            failures, until = world.breakers.get(_breaker(contract, action), (0, 0))
            if failures >= rule["breaker"] and world.log_time - world.ahead < until:
                job.breaker = action
                continue
            if world.silence.holds(job) or (given and not waited):
                job.command = "-"
                wait = rule["backoff"] * 2 ** min(given - 1, 20) if given else POSTPONEMENT
                job.timers["command"] = world.start(job.key, "command", max(1, wait))
                return True
            job.breaker = ""
            job.budgets[action] = given + 1
            job.command = command_id(job, action, given + 1)
            job.timers["command"] = world.start(job.key, "command", rule["expires"])
            terms = {"attempt": given + 1, "budget": rule["budget"], "expires_after": str(rule["expires"])}
            self.request(job, job.command, action, terms)
            if job.is_v5:
                store_request(job, outcome, world.log_time - world.ahead + rule["expires"])
            return True
        return False

    def request(self, job: Job, ident: str, action: str, terms: dict[str, Any]) -> None:
        """Emit an action request. Version 3 describes the job in it, and adds it to the job's requests."""
        world = self.world
        contract = [job.contract.name, job.contract.version]
        time = str(world.log_time - world.ahead)
        entry = {"action": action, "contract": contract, "epoch": world.epoch, "id": ident, "job": job.key}
        if world.fold_version >= 3:
            known = job.description.fields()
            # A request uses the described labels, and not the per-attempt values that predicates see.
            if job.description.labels:
                known["labels"] = {name: value for name, (_, value) in job.description.labels.items()}
            entry |= {field: known[field] for field in ("labels", "name", "series", "slot") if field in known}
            number = job.requests[-1][1] + 1 if job.requests else 1
            job.requests = [*job.requests[-31:], [ident, number, time, "", "", 0]]
            world.requesters[ident] = job.key
        world.say("command", {**entry, **terms, "kind": "command", "time": time}, job)

    def awaited(self, job: Job) -> tuple[str, int] | None:
        """Return (phase, attempts) if the job has ended and has a pending action request, and otherwise None.

        From fold version 3 on, a duplicate of that terminal event does not cancel the wait.
        """
        if self.world.fold_version < 3 or job.command in ("", "-", "+") or not job.evidence.ended:
            return None
        return job.evidence.phase, job.evidence.attempts

    def answered(self, job: Job, answer: dict[str, Any]) -> None:
        """Handle an executor's response."""
        job.rare = True
        world = self.world
        if world.fold_version >= 7 and answer["command"] == f"{job.command}/running":
            self._renew(job)
        if job.command in ("", "-") or answer["command"] != job.command:
            return
        rule = self._ordered(job)
        if not answer["ok"]:
            self.failed(job)
            job.timers["command"] = 0
        elif rule is not None:
            self.world.breakers[_breaker(job.contract, rule["action"])] = (0, 0)

    def _renew(self, job: Job) -> None:
        world = self.world
        rule = self._ordered(job)
        if rule is None:
            return
        if job.run is not None and job.run.ruling.last_number in job.run.requests:
            wanted = (rule["action"], job.run.requests[job.run.ruling.last_number].outcome)
            rule = next((one for one in job.contract.compensations if (one["action"], one["on"]) == wanted), rule)
        job.timers["command"] = world.start(job.key, "command", rule["expires"])
        store_request(job, rule["on"], world.log_time - world.ahead + rule["expires"])

    def _ordered(self, job: Job) -> dict[str, Any] | None:
        """Return the compensation of the pending request, or None if a newer contract version has removed it."""
        for rule in job.contract.compensations:
            given = job.budgets.get(rule["action"], 0)
            if given and command_id(job, rule["action"], given) == job.command:
                return rule
        return None

    def failed(self, job: Job) -> None:
        """Clear the pending request as failed, and count the failure in its circuit breaker."""
        rule = self._ordered(job)
        job.command = ""
        if rule is not None:
            key = _breaker(job.contract, rule["action"])
            failures = self.world.breakers.get(key, (0, 0))[0] + 1
            now = self.world.log_time - self.world.ahead
            until = now + rule["expires"] if failures >= rule["breaker"] else 0
            self.world.breakers[key] = (failures, until)


def _breaker(contract: Contract, action: str) -> str:
    return f"b/{contract.tenant}/{contract.name}/{action}"


def command_id(job: Job, action: str, attempt: int | str) -> str:
    """The ID of an action request."""
    parts = ["finality/command/1", job.key, job.contract.name, job.contract.version, action, str(attempt)]
    return sha256("\0".join(parts).encode()).hexdigest()[:32]

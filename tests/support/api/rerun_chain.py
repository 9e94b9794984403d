"""A job with a chain of reruns and one that waits for approval, as the real fold and the real API describe them."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import msgspec

from finality.core.event import ORDER_LABEL, Event
from finality.core.log.commands import CommandRecord
from finality.features.actions.known_actions import ACTIONS, LOADED, KnownAction, KnownActions
from finality.features.actions.request_history import ORDER, Approval, Done
from support.api.api_case import CONTRACT, ApiCase
from support.api.gate_case import GateCase
from support.histories.borg_history import encoded_event
from support.histories.long_partition import MINUTE
from support.histories.small_partition import Partition

CHAIN, WAITING = (f"acme/kubernetes/prod/job/{name}" for name in ("7f3c", "91ab"))
_RULE = {"on": "VIOLATED", "action": "rerun-job", "budget": 2, "backoff": "1s", "expires": "2h"}
_DOCUMENT = CONTRACT | {"spec": {"settle": "none", "compensations": [_RULE]}}


class RerunChain:
    """The first rerun of `CHAIN` fails, and the second succeeds. asked: the `rerun` commands that the API has sent."""

    def __init__(self, folder: Path) -> None:
        self.gate = GateCase()
        self.gate.now = time.time_ns()
        self.asked: list[CommandRecord] = []
        self._events: list[Event] = []
        self._part = Partition(log_time="events")
        self._part.command(op="contract", document=_DOCUMENT)
        self._at = self.gate.now - 20 * MINUTE
        self.reruns = [f"acme/kubernetes/prod/job/{name}" for name in ("a001", "a002")]
        self._run(CHAIN, "FAILED", name="billing-export-29631")
        for attempt, (rerun, phase) in enumerate(zip(self.reruns, ("FAILED", "SUCCEEDED"), strict=True), 1):
            approval = Approval(self._at // 10**6 + 1_800_000, "approved", "ann", self._at // 10**6, "disk replaced")
            ident = self._note(Done(CHAIN, "rerun-job", attempt, "done", 0, answer="201", approval=approval))
            self._run(rerun, phase, name=f"finality-{ident}", labels={ORDER_LABEL: ident})
        self._run(WAITING, "FAILED", name="billing-export-29632")
        pending = Approval(self.gate.now // 10**6 + 1_800_000)
        self.request = self._note(Done(WAITING, "rerun-job", 1, "awaiting approval", 0, approval=pending))
        known = KnownActions({"acme": {"rerun-job": KnownAction(1_800)}})
        self.gate.gate.put_note(ACTIONS.kind, LOADED, msgspec.to_builtins(known))
        given = {"noted": self.gate.gate.notes, "say": self.gate.gate.put_note, "rerun": self.asked.append}
        self.case = ApiCase(folder, map(encoded_event, self._events), 1, (), _DOCUMENT, **given)
        self.case.read()

    def _run(self, job: str, ending: str, **fields: Any) -> None:
        start = str(self._at)
        for phase in ("RUNNING", ending):
            message = "BackoffLimitExceeded: no space left on device" if phase == "FAILED" else ""
            event = Event(job=job, at=str(self._at), start=start, phase=phase, series="billing-export", **fields)
            self._send(msgspec.structs.replace(event, message=message))
            self._at += 2 * MINUTE

    def _send(self, event: Event) -> None:
        copies = [msgspec.structs.replace(event, repairs=event.labels[ORDER_LABEL])] if event.labels else []
        for one in (event, *copies):
            self._events.append(one)
            self._part.event(**msgspec.to_builtins(one))

    def _note(self, done: Done) -> str:
        """Let the backoff pass, and record the request that follows."""
        self._send(Event(job="other/s/i/run/clock", at=str(self._at), phase="RUNNING"))
        ident: str = [entry["id"] for entry in self._part.entries if entry["kind"] == "command"][-1]
        self.gate.gate.put_note(
            ORDER, ident, msgspec.to_builtins(msgspec.structs.replace(done, begun=self._at // 10**6))
        )
        return ident

    def answers(self) -> dict[str, Any]:
        """The API's responses for both job pages, for the stub dashboard server."""
        parts = ("contract-state", "dependencies", "history", "orders", "reruns", "explanation", "notifications")
        paths = ["/actions", "/approvals", *[f"/jobs/{job}/{part}" for job in (CHAIN, WAITING) for part in parts]]
        with self.case.client() as client:
            return {path: client.get(f"/api/v1{path}").json() for path in paths}

    def close(self) -> None:
        """Close the index."""
        self.case.close()
        self.gate.gate.close()

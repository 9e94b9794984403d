"""A compact way to test one partition: fold an event, a tick or a command, and inspect the entries."""

from __future__ import annotations

import json
from typing import Any

from finality.core.jobs.fold import Fold
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters
from finality.core.quorum.earlier_fold import EarlierFold, fold_of
from finality.core.records import COMMAND, EVENT, TICK, Headers
from finality.verify.refolded_state import RefoldedState

BASE = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
JOB = "default/s/i/run/1"


class Partition:
    """One partition with at most one initial contract. Times are single nanoseconds.

    fold: the fold version. entries: all entries so far, as dictionaries.
    """

    def __init__(self, contract: dict[str, Any] | None = None, fold: int = FOLD_VERSION, **parameters: Any) -> None:
        sites = (Voters(1, "primary", ("r1",)), Voters(1, "dr", ("d1",)))
        fields = {"digest_every": 10**6, "settle": "0", **parameters}
        self.genesis = Genesis(
            generation=1,
            log_time="0",
            nonce="n",
            parameters=Parameters(**fields),
            partitions=1,
            site="primary",
            sites=sites,
            fold_version=fold,
        )
        self.fold = Fold(self.genesis) if fold >= 6 else fold_of(self.genesis, RefoldedState(self.genesis))
        self.position = 1
        self.time = 0
        self.number = 0
        self.entries: list[dict[str, Any]] = []
        if contract is not None:
            self.contract(contract)

    def record(self, kind: bytes, value: bytes, headers: Headers = ()) -> list[dict[str, Any]]:
        """Fold a record, and return the entries that it produced."""
        self.position += 1
        made = self.fold.step(self.position, kind, None, value, headers)
        if isinstance(self.fold, EarlierFold):
            self.fold = fold_of(self.genesis, self.fold.state)
        entries = [json.loads(row.entry) for row in made]
        self.entries += entries
        return entries

    def event(self, phase: str = "", job: str = JOB, **fields: Any) -> list[dict[str, Any]]:
        """Fold an event. Its times may be given as numbers."""
        event = {"job": job, "phase": phase, **fields}
        for name in ("at", "start", "end", "created", "revision", "slot", "stored"):
            if name in event:
                event[name] = str(event[name])
        return self.record(EVENT, json.dumps(event).encode())

    def tick(self, steps: int = 1) -> list[dict[str, Any]]:
        """Advance log time by `steps` ns."""
        self.time += steps
        return self.record(TICK, json.dumps({"at": str(self.time)}).encode())

    def command(self, **body: Any) -> list[dict[str, Any]]:
        """Fold the next command."""
        self.number += 1
        epoch = self.fold.state.control_epoch
        return self.record(COMMAND, json.dumps({"epoch": epoch, "number": self.number, **body}).encode())

    def contract(self, spec: dict[str, Any], name: str = "c") -> list[dict[str, Any]]:
        """Apply a contract."""
        return self.command(op="contract", document={**BASE, "metadata": {"name": name}, "spec": spec})

    def outcomes(self, job: str = JOB) -> list[str]:
        """The kind and outcome of each entry that has an outcome for the job."""
        return [f"{row['kind']} {row['outcome']}" for row in self.entries if "outcome" in row and row["job"] == job]


def kinds(entries: list[dict[str, Any]]) -> list[str]:
    """The kinds of some entries."""
    return [row["kind"] for row in entries]

"""Rollouts without servers: real folds, a real job index, the ledger and the validator's controller."""

from __future__ import annotations

import time
from concurrent.futures import Executor, Future
from contextlib import closing, contextmanager
from types import SimpleNamespace

import msgspec
from msgspec.structs import replace

from finality.api.access.session_routes import session_routes
from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import EVERYBODY
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.http.serve import Server
from finality.core.errors import DependencyError
from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord
from finality.core.notes import Notes, note_key
from finality.core.records import COMMAND
from finality.features.contracts.apply import Applied
from finality.features.rollouts import commands
from finality.features.rollouts.controller import RolloutController, RolloutSite
from finality.features.rollouts.documents import BundleConsumer, RolloutPlan
from finality.features.rollouts.rollout_state import Ledger
from finality.features.rollouts.status import CONSUMERS, status_of
from finality.runtime.telemetry.http_endpoints import Address
from finality.site.audit.actor import actor
from finality.site.audit.control_tail import GivenCommand
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, run
from support.across_runs.indexed_site import IndexedSite
from support.api.api_case import api_dependencies
from support.api.gate_case import GateCase

HOUR = 60 * MINUTE
DAY = 24 * 60 * MINUTE


class InlineExecutor(Executor):
    def submit(self, work):
        future = Future()
        future.set_result(work())
        return future


class RolloutTestSite(IndexedSite):
    """It has one contract, `load`. It can stand in for the module `time`."""

    def __init__(self, folder, spec, start):
        super().__init__(folder / "index.sqlite", [])
        self.given, self.notes, self.runs, self.is_denied = [], Notes(), 0, False
        self.tick(start)
        self.restart()
        self.give(lambda _: CommandRecord(0, 0, "contract", document=msgspec.Raw(contract("load", spec).document)))

    def wall_ns(self):
        return self.time

    time_ns = wall_ns

    def restart(self):
        """A new validator knows only the commands and the notes."""
        self.ledger = Ledger()
        for given in self.given:
            self.ledger.take(given)
        parts = RolloutSite(self.jobs, self.ledger.standing, self.give, lambda contract, now: now)
        self.controller = RolloutController(parts, self.notes, self, InlineExecutor())

    def give(self, build):
        if self.is_denied:
            raise DependencyError("no permission")
        command = replace(build(self.ledger.standing()), epoch=1, number=len(self.given) + 1)
        self.given.append(GivenCommand(command, self.time // 10**6, actor()))
        self.ledger.take(self.given[-1])
        for partition in range(len(self.parts)):
            self.fold(partition, COMMAND, encode(command))
        self.controller.commands_changed()

    def start(self, spec, **plan):
        self.give(commands.start(contract("load", spec), RolloutPlan(**plan)))

    def wait(self, duration):
        self.tick(self.time + duration)
        self.controller.step(is_current=True)
        self.controller.step(is_current=True)
        return self.rollout

    def load(self, count, slow=0, failed=0):
        """Runs that end now. The first ones are slow, and the last ones fail."""
        self.tick(self.time + SECOND)
        for number in range(count):
            self.runs += 1
            start = self.time - (9 if number < slow else 1) * MINUTE
            for event in run(
                "load", self.runs, start, self.time, "FAILED" if number >= count - failed else "SUCCEEDED"
            ):
                self.event(event)

    def night(self):
        """The run from 02:00 to 02:01 UTC of the next day, and the rest of that day's morning."""
        self.tick((self.time - 2 * HOUR) // DAY * DAY + DAY + 2 * HOUR + MINUTE)
        self.load(1)
        return self.wait(10 * HOUR)

    @property
    def rollout(self):
        store = NoteStore()
        store.take(self.notes, self.time)
        return status_of(self.ledger.standing(), store.rollouts, lambda _: True).rollouts[0]


@contextmanager
def served_rollout(folder):
    """The real API in the first step of a stricter version, with one outdated consumer of the bundle."""
    with closing(RolloutTestSite(folder, {"settle": "none"}, time.time_ns())) as site:
        site.start({"settle": "none", "limits": {"runTime": "5m"}}, tolerance=2)
        site.tick(time.time_ns())
        site.load(120, slow=3, failed=6)
        site.wait(MINUTE)
        labels = {"app": "<b>billing"}
        noted = NoteStore()
        changes = Changes()
        consumer = BundleConsumer(
            tenant="default", id="5f1c9a7e", by="w", labels=labels, revision="0a", error="", seen_ms=site.time // 10**6
        )
        site.notes.put_note(note_key(CONSUMERS.kind, "default/a"), msgspec.to_builtins(consumer), site.time)
        noted.take(site.notes, site.time)
        changes.begin("ab", {0: 0})
        given = api_dependencies(
            site.jobs,
            changes,
            noted=noted,
            contracts=lambda: [Applied(one, 1) for one in site.ledger.standing().contracts.values()],
            standing=site.ledger.standing,
            change_rollout=site.give,
        )
        access = SimpleNamespace(principal=lambda headers, cookies: EVERYBODY)
        app = build_app(given, access, [session_routes(GateCase(is_local=True).gate)])
        with closing(Server(app, Address("127.0.0.1", 0))) as server:
            yield f"http://{server.address}"

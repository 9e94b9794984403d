"""Plays a tape against an installation, perhaps with a restart, and reads the final answers."""

from __future__ import annotations

import json
from random import Random
from typing import NamedTuple

from promises.day import Day
from promises.model import TENANTS, Company, Fault
from promises.observer import HISTORY_S, last_outcomes
from promises.views import read_views

_REBUILD_BEFORE_END_S = 60


class Restart(NamedTuple):
    """kind: "stopped validator" or "rebuilt index". The validator is stopped from `begin` to `end`."""

    kind: str
    begin: float
    end: float


def draw_restart(tape):
    """The validator is back by the last report, or soon after it."""
    dice = Random(f"{tape.seed}/restart")
    first = tape.requests[0].at
    last = tape.requests[-1].at + 30
    begin = dice.uniform(first, last)
    end = min(last, begin + dice.choice((20, 90, 300, 900)))
    return Restart(dice.choice(("stopped validator", "rebuilt index")), begin, end)


class Replay(Day):
    """`play` fills `views`."""

    def __init__(self, tape, restart, finality):
        super().__init__(company_of(tape), finality, finality.folder)
        self._tape = tape
        self._restart = restart
        self.views = None

    def play(self):
        words = ("api", "token", "add", "--name", "admin", "--role", "admin", "--tenant", "*", "--json")
        token = json.loads((yield from self.command(*words)))["token"]
        self.tokens = dict.fromkeys(("*", *TENANTS), token)
        if self._restart is not None:
            self.finality.spawn(self._interrupt(self._restart))
        for at, tenant, method, path, document in self._tape.requests:
            yield at
            yield from self.call(method, path, tenant, {"text": json.dumps(document)} if method == "PUT" else document)
        yield self._tape.end
        views = read_views(self._get, self._tape.begin - HISTORY_S, self.finality.now())
        self.views = views._replace(outcomes=last_outcomes(self.finality))

    def _get(self, path):
        return self.request("GET", path, "*")

    def _interrupt(self, restart):
        """An index is rebuilt twice: while the reports arrive, and when all of them have their verdicts."""
        stop = Fault("stop", "validator", restart.begin, restart.end)
        yield restart.begin
        if restart.kind == "stopped validator":
            self.finality.begin_fault(stop)
            yield restart.end
            self.finality.end_fault(stop)
            return
        self.finality.delete_index()
        yield self._tape.end - _REBUILD_BEFORE_END_S
        self.finality.delete_index()


def company_of(tape):
    return Company(tape.seed, tape.begin, tape.end, 0, False)

"""Plays a recording against an installation, optionally with a restart, and reads the final views."""

from __future__ import annotations

import json
from random import Random
from typing import NamedTuple

from promises.day import Day
from promises.model import TENANTS, Company, Fault
from promises.observer import HISTORY_S, last_outcomes
from promises.views import read_views

_REBUILD_BEFORE_END_S = 60
_REOPEN_S = 5  # The services have created a new index by then.


class Restart(NamedTuple):
    """An interruption from `begin` to `end`. `kind` is "stopped validator" or "rebuilt index"."""

    kind: str
    begin: float
    end: float


def draw_restart(recording):
    """Choose a random restart. The validator is running again by the last report, or soon after it."""
    rng = Random(f"{recording.seed}/restart")
    first = recording.requests[0].at
    last = recording.requests[-1].at + 30
    begin = rng.uniform(first, last)
    end = min(last, begin + rng.choice((20, 90, 300, 900)))
    return Restart(rng.choice(("stopped validator", "rebuilt index")), begin, end)


class Replay(Day):
    """A replay of a recording. `play` stores the final state in `views`."""

    def __init__(self, recording, restart, finality):
        super().__init__(company_of(recording), finality, finality.folder)
        self._recording = recording
        self._restart = restart
        self.views = None

    def play(self):
        arguments = ("api", "token", "add", "--name", "admin", "--role", "admin", "--tenant", "*", "--json")
        token = json.loads((yield from self.command(*arguments)))["token"]
        self.tokens = dict.fromkeys(("*", *TENANTS), token)
        if self._restart is not None:
            self.finality.spawn(self._interrupt(self._restart))
        for at, tenant, method, path, document in self._recording.requests:
            yield at
            yield from self.call(method, path, tenant, {"text": json.dumps(document)} if method == "PUT" else document)
        yield self._recording.end
        views = read_views(self._get, self._recording.begin - HISTORY_S, self.finality.now())
        self.views = views._replace(outcomes=last_outcomes(self.finality))

    def _get(self, path):
        return self.request("GET", path, "*")

    def _interrupt(self, restart):
        """Stop the validator, or rebuild the index twice: while reports arrive, and after all have their verdicts."""
        stop = Fault("stop", "validator", restart.begin, restart.end)
        yield restart.begin
        if restart.kind == "stopped validator":
            self.finality.begin_fault(stop)
            yield restart.end
            self.finality.end_fault(stop)
            return
        self.finality.delete_index()
        yield max(self._recording.end - _REBUILD_BEFORE_END_S, self.finality.now() + _REOPEN_S)
        self.finality.delete_index()


def company_of(recording):
    return Company(recording.seed, recording.begin, recording.end, 0, False)

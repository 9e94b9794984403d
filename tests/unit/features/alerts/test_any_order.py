"""Whatever happens in whatever order: people hear of an alert's opening and its end in turn, and know the last state.

Drawn at random from a seed: jobs that break and are mended, receivers that refuse, restarts, silences and pauses. Slack
is left out: it has no ids, so there a lost answer makes a second message.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import pairwise
from random import Random
from typing import Any

import msgspec
import pytest

from finality.core.notes import note_key
from finality.features.alerts.problem import CAUSES, ENDINGS
from finality.features.alerts.service import Alerting
from finality.features.alerts.silences import SILENCE, Silence
from support.api.alert_case import HOUR, MINUTE, AlertCase, problem
from support.web.alert_receivers import Fault

KINDS = ("pagerduty", "alertmanager", "webhook")
SEEDS = [(0, 40), (1, 40), *(pytest.param(seed, 150, marks=pytest.mark.release) for seed in range(2, 14))]


class Told:
    """What happens to one installation. log: all that was ever said of outcomes, to be said again after a restart."""

    def __init__(self, seed: int) -> None:
        self.draw = Random(seed)
        self.case = AlertCase(*KINDS)
        self.broken: dict[tuple[str, str], int] = {}
        self.log: list[tuple[int, tuple[Any, ...]]] = []

    def breaks(self) -> None:
        """Some job, perhaps one that is broken already."""
        cause = self.draw.choice(CAUSES)
        number = self.draw.randrange(4)
        row = problem(number, self.case.now, cause, proof=f"entry {len(self.log)}")
        if (cause, row.job) not in self.broken:
            self.broken[cause, row.job] = self.case.now
            self.log.append((self.case.now, (Alerting.broken, row)))
            self.case.alerting.broken(row)

    def mends(self) -> None:
        """One that is broken."""
        if self.broken:
            cause, job = self.draw.choice(sorted(self.broken))
            del self.broken[cause, job]
            self.log.append((self.case.now, (Alerting.mended, cause, job)))
            self.case.alerting.mended(cause, job)

    def meets(self) -> None:
        """A job ends well."""
        self.case.alerting.met("acme", "nightly", self.case.now * 10**6)

    def refuses(self) -> None:
        """A receiver, for some requests."""
        server = self.case.servers[self.draw.choice(KINDS)]
        for _ in range(self.draw.randrange(4)):
            server.faults.append(Fault(self.draw.choice((429, 500, 503)), taken=False))
        server.faults.append(Fault(502, taken=True))

    def hushes(self) -> None:
        """For some minutes."""
        now = self.case.now
        made = Silence("acme", "*", "x", "me", now, now + self.draw.randrange(1, 30) * MINUTE)
        key = note_key(SILENCE, str(now))
        self.case.kept.notes.put_note(key, msgspec.to_builtins(made), now * 10**6, made.ends * 10**6)

    def restarts(self) -> None:
        """At any moment; the last seconds of the log are read again."""
        if self.draw.random() < 0.5:
            self.case.alerting.step()
            self.case.lose_responses()
        self.case.restart()
        for at, row in self.log:
            if at > self.case.now - 10_000:
                say, *words = row
                say(self.case.alerting, *words)

    def waits(self) -> None:
        """Seconds or an hour."""
        span = self.draw.choice((1_000, 7_000, 5 * MINUTE, 70 * MINUTE))
        self.case.run(span, max(1_000, span // 70))


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "steps"), SEEDS)
def test_opened_and_resolved_alternate_and_the_final_state_is_delivered(seed: int, steps: int) -> None:
    told = Told(seed)
    acts = (
        [told.breaks] * 5 + [told.mends] * 4 + [told.waits] * 5 + [told.meets, told.refuses, told.hushes, told.restarts]
    )
    for _ in range(steps):
        told.draw.choice(acts)()
    told.case.run(2 * HOUR, MINUTE)
    check(told, {cause for cause, _ in told.broken})
    while told.broken:
        told.mends()
    told.case.run(3 * HOUR, MINUTE)
    check(told, set())
    told.case.close()


def check(told: Told, wanted: set[str]) -> None:
    """Every receiver knows exactly which alerts are open, and got their openings and endings in turn.

    Updates come only in between. A budget that follows from a miss is announced with that miss's incident.
    """
    alerts = told.case.alerting.outbox.alerts.values()
    assert {alert.cause for alert in alerts if alert.is_open} - set(ENDINGS) == wanted - set(ENDINGS)
    for kind, server in told.case.servers.items():
        words = defaultdict(list)
        for word, ident in server.notifications:
            if word == "reminder":
                assert words[ident][-1:] == ["opened"], (kind, ident, "an update of an alert that is not open")
            else:
                words[ident].append(word)
        for ident, row in words.items():
            assert all(one != other for one, other in pairwise(row)), (kind, ident, row)
        if kind != "alertmanager":
            merged = [alert for alert in alerts if alert.is_open and kind in alert.covered]
            assert all(alert.cause == "BUDGET" and words.get(alert.incident) for alert in merged), (kind, merged)
            open_ids = {alert.id for alert in alerts if alert.is_open and alert not in merged}
            assert {ident for ident, row in words.items() if row[-1] == "opened"} == open_ids, kind

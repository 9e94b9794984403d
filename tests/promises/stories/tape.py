"""The contracts and reports of a story that has been played, as a list that no longer reacts to Finality.

A tape keeps what promise 9 covers. It has no actions, no `strict`, no faults and no operators apart from changes of
contracts, and it ends before the company first closes. Every report is a canonical event with its own ID, attempt and
times. Each tenant gets all of it: one as it happened, and the other shuffled, repeated and delayed.
"""

from __future__ import annotations

from copy import deepcopy
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from math import inf
from random import Random
from typing import NamedTuple
from zoneinfo import ZoneInfo

from promises.model import TENANTS
from promises.reporters import canonical_event
from promises.stories.jobs import DOUBT_S
from promises.terms import Terms
from promises.truth import truth_of

IN_ORDER, DISORDERED = TENANTS
_LONGEST_DELAY_S = 150
_LONGEST_LIMIT_S = 300
_PAUSE_S = 1_200  # It outlasts the tape.
_WAIT_S = 150  # A run can wait a minute for evidence and half a minute to settle, and then a quiet minute follows.


class Request(NamedTuple):
    at: float
    tenant: str
    method: str
    path: str
    document: dict


class Tape(NamedTuple):
    """The requests are in the order of time. At `end`, all runs have been quiet for a minute."""

    seed: str
    begin: float
    end: float
    requests: list[Request]


def record(company):
    """Return the tape of a company that has played a story."""
    dice = Random(f"{company.seed}/tape")
    runs = [run for run in company.runs if run.trigger != "import"]
    closing = min((fault.begin for fault in company.faults if fault.kind == "jump"), default=inf)
    last_slot = _last_slot(company, [run for run in runs if run.due < closing], dice)
    changes = [change for change in company.changes if change[0] < min(last_slot, closing)]
    requests = [_change(tenant, *change, last_slot) for change in changes for tenant in TENANTS]
    times = [at for at, _, _ in changes]
    for run in runs:
        if run.due <= last_slot:
            requests += _requests(IN_ORDER, run, _events(run, closing))
            requests += _requests(DISORDERED, run, _disordered(_events(run, closing), times, dice))
    requests.sort(key=lambda request: request.at)
    attempts = [attempt for run in runs if run.due <= last_slot for attempt in run.attempts]
    limits = [attempt.intent.limit for attempt in attempts if attempt.ending == "hung"]
    graces = [last_slot + terms.grace for _, terms, _ in changes if terms.grace is not None]
    last = max(at for at in (requests[-1].at, *limits, *graces) if at < requests[-1].at + _LONGEST_LIMIT_S)
    return Tape(company.seed, company.begin, last + _WAIT_S, requests)


def _last_slot(company, runs, dice):
    """The tape stops soon after a miss, because the healthy runs that end a story would recover all of them."""
    missed = [run.due for run in runs if truth_of(run).verdict == "missed"]
    due = dice.choice(missed[len(missed) // 2 :] or [max((run.due for run in runs), default=company.begin)])
    return (due + dice.choice((0, 30))) // 60 * 60 + 59


def _change(tenant, at, terms, kind, last_slot):
    if kind == "removal":
        removal = {"name": terms.name, "tenant": tenant, "wait": 0}
        return Request(at, tenant, "POST", "operations/contracts/remove", removal)
    spec = deepcopy(terms.spec)
    for name in ("compensations", "reconcilePolicy"):
        spec.pop(name, None)
    for term in spec.get("after", ()):
        term.pop("tenant", None)
    spec["alerts"] = {"groupBy": "series"}  # Each alert then counts the standing misses of its series.
    if "expect" in spec:
        _pause_after(spec["expect"], last_slot)
    return Request(at, tenant, "PUT", "contracts", Terms(tenant, terms.name, spec).document())


def _pause_after(expect, last_slot):
    """A time in an hour that is repeated means the first such hour, so the pause is then an hour longer."""
    since = datetime.fromtimestamp(last_slot + 1, ZoneInfo(expect["zone"]) if "zone" in expect else UTC)
    until = since + timedelta(hours=since.fold, seconds=_PAUSE_S)
    pause = {"from": f"{since:%Y-%m-%dT%H:%M}", "until": f"{until:%Y-%m-%dT%H:%M}"}
    expect["pauses"] = [*expect.get("pauses", ()), pause]


def _events(run, closing):
    """Each report of the run's own system with its time. A second ending is only there to break `strict`."""
    own = replace(run, attempts=run.started_by("scheduler", "person"))
    reports = [(attempt, report) for attempt in own.attempts for report in attempt.reports if report.kind != "FAILED"]
    return [(report.at, canonical_event(own, attempt, report)) for attempt, report in reports if report.at < closing]


def _disordered(events, changes, dice):
    """No report is moved across a change of a contract."""
    common = dice.uniform(20, _LONGEST_DELAY_S)
    delays = {
        "punctual": lambda: [0],
        "delayed": lambda: [common],
        "shuffled": lambda: [dice.uniform(0, common)],
        "repeated": lambda: [0, dice.uniform(0, common)],
    }
    draw = delays[dice.choice(list(delays))]
    moved = []
    for at, event in events:
        latest = min((change - DOUBT_S for change in changes if change + DOUBT_S > at), default=inf)
        moved += [(max(at, min(at + delay, latest)), event) for delay in draw()]
    return moved


def _requests(tenant, run, events):
    key = f"{tenant}/canonical/{run.instance}/run/{run.id}"
    return [Request(at, tenant, "POST", "events/canonical", event | {"job": key}) for at, event in events]

"""Records the contracts and reports of a played story as a fixed list of requests.

A recording keeps only what promise 9 covers. It has no actions, no `strict`, no faults and no operator steps apart from
contract changes, and it ends before the company first shuts down. Every report is a canonical event with its own ID,
attempt and times. Both tenants get all reports: one in order, and the other shuffled, duplicated and delayed.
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
from promises.stories.jobs import PROPAGATION_S
from promises.terms import ContractTerms
from promises.truth import truth_of

IN_ORDER, DISORDERED = TENANTS
_MAX_DELAY_S = 150
_MAX_LIMIT_S = 300
_PAUSE_S = 1_200  # It outlasts the recording.
_WAIT_S = 150  # A run can wait a minute for evidence and half a minute to settle, and then a quiet minute follows.


class Request(NamedTuple):
    at: float
    tenant: str
    method: str
    path: str
    document: dict


class Recording(NamedTuple):
    """The requests in time order. At `end`, all runs have been quiet for a minute."""

    seed: str
    begin: float
    end: float
    requests: list[Request]


def record_story(company):
    """Return the recording of a company that has played a story."""
    rng = Random(f"{company.seed}/tape")
    runs = [run for run in company.runs if run.trigger != "import"]
    shutdown_at = min((fault.begin for fault in company.faults if fault.kind == "jump"), default=inf)
    last_slot = _last_slot(company, [run for run in runs if run.due < shutdown_at], rng)
    changes = [change for change in company.contract_changes if change[0] < min(last_slot, shutdown_at)]
    requests = [_change(tenant, *change, last_slot) for change in changes for tenant in TENANTS]
    times = [at for at, _, _ in changes]
    for run in runs:
        if run.due <= last_slot:
            requests += _requests(IN_ORDER, run, _events(run, shutdown_at))
            requests += _requests(DISORDERED, run, _disordered(_events(run, shutdown_at), run, times, rng))
    requests.sort(key=lambda request: request.at)
    attempts = [attempt for run in runs if run.due <= last_slot for attempt in run.attempts]
    limits = [attempt.intent.limit for attempt in attempts if attempt.ending == "hung"]
    graces = [last_slot + terms.grace for _, terms, _ in changes if terms.grace is not None]
    last = max(at for at in (requests[-1].at, *limits, *graces) if at < requests[-1].at + _MAX_LIMIT_S)
    return Recording(company.seed, company.begin, last + _WAIT_S, requests)


def _last_slot(company, runs, rng):
    """Choose a time soon after a miss, because the healthy runs at the end of a story would recover every miss."""
    missed = [run.due for run in runs if truth_of(run).verdict == "missed"]
    due = rng.choice(missed[len(missed) // 2 :] or [max((run.due for run in runs), default=company.begin)])
    return (due + rng.choice((0, 30))) // 60 * 60 + 59


def _change(tenant, at, terms, kind, last_slot):
    if kind == "removal":
        removal = {"name": terms.name, "tenant": tenant, "wait": 0}
        return Request(at, tenant, "POST", "operations/contracts/remove", removal)
    spec = deepcopy(terms.spec)
    for name in ("compensations", "reconcilePolicy"):
        spec.pop(name, None)
    for term in spec.get("after", ()):
        term.pop("tenant", None)
    spec["alerts"] = {"groupBy": "series"}  # Each alert then counts the unresolved misses of its series.
    if "expect" in spec:
        _pause_after(spec["expect"], last_slot)
    return Request(at, tenant, "PUT", "contracts", ContractTerms(tenant, terms.name, spec).document())


def _pause_after(expect, last_slot):
    """Pause the schedule after the last slot. In a repeated hour, local times mean the first, so add an hour."""
    since = datetime.fromtimestamp(last_slot + 1, ZoneInfo(expect["zone"]) if "zone" in expect else UTC)
    until = since + timedelta(hours=since.fold, seconds=_PAUSE_S)
    pause = {"from": f"{since:%Y-%m-%dT%H:%M}", "until": f"{until:%Y-%m-%dT%H:%M}"}
    expect["pauses"] = [*expect.get("pauses", ()), pause]


def _events(run, shutdown_at):
    """Return the time and event of each report of the run's own system, except a second ending that breaks `strict`."""
    own = replace(run, attempts=run.started_by("scheduler", "person"))
    reports = [(attempt, report) for attempt in own.attempts for report in attempt.reports if report.kind != "FAILED"]
    return [
        (report.at, canonical_event(own, attempt, report)) for attempt, report in reports if report.at < shutdown_at
    ]


def _disordered(events, run, changes, rng):
    """Delay, shuffle or duplicate a run's events, but move neither them nor its outcome across a contract change."""
    lead_s = PROPAGATION_S + run.terms.settle
    common = rng.uniform(20, _MAX_DELAY_S)
    delays = {
        "punctual": lambda: [0],
        "delayed": lambda: [common],
        "shuffled": lambda: [rng.uniform(0, common)],
        "repeated": lambda: [0, rng.uniform(0, common)],
    }
    draw = delays[rng.choice(list(delays))]
    moved = []
    for at, event in events:
        latest = min((change - lead_s for change in changes if change + PROPAGATION_S > at), default=inf)
        moved += [(max(at, min(at + delay, latest)), event) for delay in draw()]
    return moved


def _requests(tenant, run, events):
    requests = []
    for at, event in events:
        ident = event["job"].rpartition("/")[2] if "finality.continues" in event["labels"] else run.id
        key = f"{tenant}/canonical/{run.instance}/run/{ident}"
        requests.append(Request(at, tenant, "POST", "events/canonical", event | {"job": key}))
    return requests

"""Made-up API responses for the dashboard's tests, keyed by their path below /api/v1."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from finality.api.documents import (
    AchievedRow,
    Alert,
    BrokenContract,
    ContractRow,
    ContractState,
    DeadLetterRow,
    DrillRow,
    ExpectedRuns,
    HistoryEntry,
    Job,
    JobAlert,
    JobPage,
    MissedRun,
    OrderRow,
    Partition,
    Proof,
    SiteRow,
    Summary,
    TakeoverRow,
    Verdict,
    Voter,
)
from finality.core.job_key import job_key
from finality.features.alerts.explain_notifications import JobNotifications, Notification
from support.api.cause_answers import causes_answer, explanation_answer
from support.api.fleet_answers import ACHIEVED, DECISIONS, FLEETS, NO_ACHIEVEMENT, decision
from support.api.series_answers import NIGHT, REQUIRED, job, series_answers
from support.api.team_answers import team_answers

__all__ = ["EMPTY", "HOSTILE", "RANKING", "USUAL", "job"]

HOSTILE = "<img src=x onerror=alert(1)> \u202egnp.exe\u202c \x07 שלום עולם " + "x" * 60
LONG = "very-long-name-" * 34
ROOT = ("acme", "canonical", "nightly")
_RANGES = [{"first": 1, "last": 13_501, "check": "recomputed"}]
_VERDICT = Verdict(ok=True, partition=1, entries=13_501, difference=None, recomputed=13_501, ranges=_RANGES)


RANKING = job_key(*ROOT, "training", "ranking-0309")
BROKEN = [
    job(RANKING, "VIOLATED", ["metrics.accuracy"], group="ranking"),
    job(job_key(*ROOT, "scoring", "churn-0310"), "VIOLATED", ["metrics.accuracy", "metrics.throughput", "phase"]),
    job(job_key(*ROOT, "training", "churn-0310"), "EXPIRED", ["deadline"]),
]
OVERDUE = [job(job_key(*ROOT, "training", "fraud-0311"), "", ["deadline", "phase"], due=True)]
MET = [job(job_key("acme", "github", "shop/api", "run", f"81{n:06}"), "SATISFIED", group="build") for n in range(1, 40)]
OTHERS = [
    job(job_key(*ROOT, "scoring", "fraud-0310"), "UNPROVEN", delta={"metrics.accuracy": "UNKNOWN"}),
    job(job_key("acme", "slurm", "birch", "job", "50104"), "CANCELLED", ["phase"], marks=["CASCADED"]),
    job(job_key("acme", "airflow", "prod", "task", "daily/load %1"), "", []),
]
_HOSTILE = dict.fromkeys(("group", "message", "error"), HOSTILE)
_HOSTILE |= {"url": "javascript:alert(3)", "labels": {HOSTILE: HOSTILE}}
HOSTILE_JOBS = [
    job(job_key("acme", "canonical", HOSTILE, "<b>", "<script>alert(2)</script>"), "VIOLATED", [HOSTILE], **_HOSTILE),
    job(job_key("acme", "canonical", "..", "run", "l" * 450), "", [], group=LONG, url="https://" + LONG),
]
SITES = [
    SiteRow(
        name="primary",
        role="active",
        epoch=3,
        voters=[Voter(name=f"r{n}", lives=n < 3, leads=[0, 1, 2, 3][n::3], behind=n) for n in (1, 2, 3)],
        partitions=[
            Partition(partition=n, leader="r1", input=39_000 + n, published=13_500 + n, behind=n) for n in range(4)
        ],
        copy_behind=None,
        debts=[],
        unreachable=[],
    ),
    SiteRow(
        name="dr",
        role="standby",
        epoch=3,
        voters=[Voter(name="d1", lives=None, leads=[], behind=None)],
        partitions=[Partition(partition=n, leader="", input=39_000, published=13_500, behind=None) for n in range(4)],
        copy_behind=132,
        debts=["17 records of an old fork wait to be offered again: finality site fork show"],
        unreachable=["redis"],
    ),
]
ALERTS = [
    Alert(
        name="STALLED",
        site="primary",
        partition=2,
        replica="r3",
        text="nothing is certified: 2 of 3 voters are silent",
        since=NIGHT.format(2),
    )
]
JOB_ALERTS = [
    JobAlert(
        id="a1",
        cause="VIOLATED",
        tenant="acme",
        contract="nightly-models",
        jobs=1_619,
        opened=NIGHT.format(21),
        silence="",
        worst=[],
    )
]
SUMMARY = Summary(
    outcomes={"SATISFIED": 28_770, "VIOLATED": 1_619, "CANCELLED": 19_570, "EXPIRED": 12, "UNPROVEN": 75},
    open=4_008,
    broken=[BrokenContract(contract="nightly-models", tenant="acme", more=1_619, jobs=BROKEN)],
    owing=OVERDUE,
    all_owing=312,
    unproven=75,
    alerts=ALERTS,
    sites=SITES,
    behind=2,
)
STATE = ContractState(
    key=RANKING,
    phase="SUCCEEDED",
    outcome="VIOLATED",
    final=True,
    contract=("nightly-models", "76f56ebe1473"),
    expected=REQUIRED,
    actual={"metrics.accuracy": "0.907", "metrics.throughput": "1310 req/s", "phase": "SUCCEEDED"},
    delta={"metrics.accuracy": "UNMET"},
    due=True,
    marks=[],
    reason="",
    created=NIGHT.format(0),
    started=NIGHT.format(1),
    ended=NIGHT.format(20),
    attempts=2,
    proof=Proof(
        site="primary",
        partition=1,
        index=8,
        position=31,
        ordinal=0,
        entry='{"job":"' + RANKING + '","kind":"outcome","outcome":"VIOLATED"}',
        entry_hash="0c" * 32,
        previous_chain="1d" * 32,
        chain="2e" * 32,
        epoch=1,
        term=1,
        voters=["r1", "r2"],
    ),
)
SHARED = {"job": RANKING, "contract": ["nightly-models", "76f56ebe1473"], "expected": REQUIRED}
HISTORY = [
    HistoryEntry(
        index=3,
        kind="delta",
        time=NIGHT.format(1),
        entry={
            **SHARED,
            "kind": "delta",
            "class": "pending",
            "phase": "RUNNING",
            "delta": dict.fromkeys(REQUIRED, "UNKNOWN"),
        },
    ),
    HistoryEntry(
        index=5,
        kind="command",
        time=NIGHT.format(9),
        entry={**SHARED, "kind": "command", "action": "rerun-step", "attempt": 1, "budget": 2},
    ),
    HistoryEntry(
        index=8,
        kind="outcome",
        time=NIGHT.format(20),
        entry={
            **SHARED,
            "kind": "outcome",
            "phase": "SUCCEEDED",
            "outcome": "VIOLATED",
            "delta": STATE.delta,
            "actual": STATE.actual,
        },
    ),
]
CONTRACTS = [
    ContractRow(
        tenant="acme",
        name="nightly-models",
        version="76f56ebe1473",
        number=1,
        document={
            "apiVersion": "finality.dev/v1alpha1",
            "kind": "StatefulJob",
            "metadata": {"name": "nightly-models", "tenant": "acme"},
            "spec": {
                "deadline": "6h",
                "limits": {"retries": 2, "runTime": "3h"},
                "predicates": [{"name": "has_rows", "cel": "rows > 0"}],
                "selector": {"labels": {"team": "models"}, "source": "canonical"},
                "targetState": {
                    "metrics": {"accuracy": ">= 0.92", "throughput": ">= 1200 req/s"},
                    "phase": "SUCCEEDED",
                },
            },
        },
    )
]


def _takeover(epoch: int, **other: Any) -> TakeoverRow:
    known = {"at": NIGHT.format(epoch), "old": "primary", "new": "dr", "planned": False, "trouble": ""}
    return TakeoverRow(epoch=epoch, **{**known, "not_copied": 12, "owed": 0, "changed": 1, **other})


TAKEOVERS = [_takeover(3), _takeover(2, planned=True, not_copied=0, changed=0)]
DRILLS = [
    DrillRow(
        id=f"2026-05-{day:02}",
        began=f"2026-05-{day:02}T02:00:00Z",
        scenario="primary-killed" if day % 2 else "network-cut",
        verdict="missed" if day == 15 else "met",
        certified_ms=None if day == 6 else 9_400 if day == 15 else 2_100 + 173 * day % 700,
        recovery_ms=None if day == 6 else 9_600 if day == 15 else 2_300 + 173 * day % 700,
        missed=1_320 if day == 15 else 12,
        stranded=1_580 if day == 15 else 270,
        worse=["recovery_ms", "stranded"] if day == 15 else [],
    )
    for day in range(1, 19)
]
EXPECTED = [
    ExpectedRuns(tenant="acme", contract="weekly-report", next=["2026-05-11T04:00Z"], missed=[], minded=False),
    ExpectedRuns(
        tenant="acme",
        contract="nightly-models",
        next=["2026-05-05T03:00Z", "2026-05-06T03:00Z"],
        missed=[MissedRun(slot="2026-05-02T03:00Z", job=RANKING)],
        minded=True,
    ),
]
ORDERS = [
    OrderRow(
        id="9f",
        action="rerun-step",
        attempt=1,
        state="done",
        begun=NIGHT.format(9),
        ended=NIGHT.format(10),
        tries=2,
        request="POST https://airflow.example.com/api/v2/dags/nightly/clearTaskInstances",
        answer="HTTP 200: 1 task",
    )
]
DEAD_LETTERS = [
    DeadLetterRow(
        place="input 1/41", source="github", code="BAD_EVENT", detail="the phase 'DONE' is none", at=NIGHT.format(4)
    )
]


def _by_path(jobs: list[Job], **other: Any) -> Mapping[str, Any]:
    def at(key: str) -> str:  # URLs escape the path segments "." and "..".
        return "/jobs/" + "/".join(part.replace(".", "%2E") if part in (".", "..") else part for part in key.split("/"))

    return {
        "/actions": [],
        "/approvals": [],
        "/at-risk": [],
        "/delay": {"reason": ""},
        "/interventions": [],
        "/nodes": [],
        "/objectives": [],
        "/rollouts": {"rollouts": [], "consumers": []},
        "/series/dependencies": {"series": [], "dependencies": [], "truncated": False},
        "/session": {"name": "local", "role": "admin", "tenants": None},
        "/jobs": JobPage(jobs=jobs, next="older" if len(jobs) > 30 else None),
        "/silences": [],
        **series_answers(jobs),
        **team_answers(other.pop("contracts"), other.pop("expected")),
        "/causes": causes_answer(jobs),
        **{f"{at(row.key)}/explanation": explanation_answer(row) for row in jobs},
        **{f"{at(row.key)}/contract-state": _state_of(row) for row in jobs},
        **{f"{at(row.key)}/notifications": _receipts_of(row) for row in jobs},
        **{f"{at(row.key)}/dependencies": {"waited_for": [], "needed_by": []} for row in jobs},
        **{f"{at(row.key)}/history": HISTORY for row in jobs},
        **{
            f"{at(row.key)}/orders": [msgspec.structs.replace(ORDERS[0], answer=row.group)] if row.delta else []
            for row in jobs
        },
        **{f"{at(row.key)}/verify": _VERDICT for row in jobs},
    } | {f"/{name.replace('_', '-')}": answer for name, answer in other.items()}


def _receipts_of(row):
    rows = [Notification(receiver="chat", state="failed", text=row.group)] if row.delta else []
    return JobNotifications(row.key, row.outcome, "This run failed.", rows)


def _state_of(row: Job) -> ContractState:
    """The contract state of a job. The ranking job has a fixed one, and the others show their own texts."""
    if row.key == RANKING:
        return msgspec.structs.replace(STATE, display_name="ranking", group="ranking", state="failed")
    owed = dict.fromkeys(row.delta, row.group or "yes") or REQUIRED
    same = ("key", "phase", "outcome", "marks", "display_name", "group", "state", "message", "error", "url", "labels")
    changed = {name: getattr(row, name) for name in same} | {"final": bool(row.outcome)}
    shown = {
        "expected": owed,
        "actual": dict.fromkeys(row.delta, row.group or "no"),
        "delta": row.delta,
        "due": row.due,
    }
    return ContractState(**{name: getattr(STATE, name) for name in STATE.__struct_fields__} | changed | shown)


USUAL = _by_path(
    [*BROKEN, *OVERDUE, *OTHERS, *MET],
    summary=SUMMARY,
    sites=SITES,
    alerts=ALERTS,
    job_alerts=JOB_ALERTS,
    expected=EXPECTED,
    achievement=ACHIEVED,
    fleets=FLEETS,
    decisions=DECISIONS,
    dead_letters=DEAD_LETTERS,
    contracts=CONTRACTS,
    drills=DRILLS,
    takeovers=TAKEOVERS,
)
EMPTY = _by_path(
    [],
    summary=Summary(outcomes={}, open=0, broken=[], owing=[], alerts=[], sites=[], behind=None),
    sites=[],
    alerts=[],
    job_alerts=[],
    expected=[],
    achievement=NO_ACHIEVEMENT,
    fleets=[],
    decisions=[],
    dead_letters=[],
    contracts=[],
    drills=[],
    takeovers=[],
)
HOSTILE_RESPONSES = _by_path(
    HOSTILE_JOBS,
    summary=Summary(
        outcomes={"VIOLATED": 1},
        open=1,
        broken=[BrokenContract(contract=LONG, tenant=HOSTILE, more=1, jobs=HOSTILE_JOBS[:1])],
        owing=HOSTILE_JOBS[1:],
        alerts=[Alert(name="DIFFERS", site=HOSTILE, partition=0, replica=HOSTILE, text=LONG, since="")],
        sites=[],
        behind=None,
    ),
    sites=[
        SiteRow(
            name=HOSTILE,
            role="unknown",
            epoch=None,
            voters=[Voter(name=LONG, lives=None, leads=[], behind=None)],
            partitions=[],
            copy_behind=None,
            debts=[HOSTILE],
            unreachable=[LONG],
        )
    ],
    alerts=[],
    achievement=msgspec.structs.replace(
        ACHIEVED, contracts=[AchievedRow(tenant=HOSTILE, source=LONG, contract=HOSTILE, met=0, missed=1, percent=0.0)]
    ),
    fleets=[msgspec.structs.replace(FLEETS[0], name=f"{HOSTILE}/{LONG}")],
    decisions=[decision(3, 1, 2, fleet=HOSTILE, why=HOSTILE + LONG)],
    expected=[msgspec.structs.replace(EXPECTED[1], tenant=HOSTILE, contract=LONG, next=[])],
    job_alerts=[msgspec.structs.replace(JOB_ALERTS[0], tenant=HOSTILE, contract=LONG, silence=HOSTILE)],
    dead_letters=[DeadLetterRow(place="input 0/0", source=HOSTILE, code="BAD_EVENT", detail=HOSTILE + LONG, at="")],
    contracts=[
        ContractRow(
            tenant=HOSTILE,
            name=LONG,
            version="",
            number=0,
            document={"spec": {"selector": {"job": HOSTILE}, "targetState": {"metrics": {LONG: HOSTILE}}}},
        )
    ],
    takeovers=[_takeover(1, old=HOSTILE, trouble=LONG)],
    drills=[
        DrillRow(
            id=HOSTILE,
            began="",
            scenario=HOSTILE,
            verdict="unreadable",
            certified_ms=None,
            missed=None,
            worse=[HOSTILE],
        )
    ],
)

"""Made-up jobs for the dashboard's tests, and the API's responses about their series."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from finality.api.documents import Job, JobPage, Limit, Series, SeriesDay, SeriesDetail, SeriesPage, SeriesRun
from finality.api.http.job_responses import details_of
from finality.core.job_key import parse_job_key
from finality.index.runs import StoredRun
from finality.index.series_table import STATUS_OF, STATUSES

NIGHT = "2026-05-04T03:{:02}:07Z"
REQUIRED = {"metrics.accuracy": ">= 0.92", "metrics.throughput": ">= 1200 req/s", "phase": "SUCCEEDED"}
_ACTUAL = {"metrics.accuracy": "0.907", "metrics.throughput": "MISSING", "phase": "FAILED"}


def job(key: str, outcome: str = "", unmet: Iterable[str] = (), **other: Any) -> Job:
    """A job with these unmet requirements. other: further fields."""
    parts = parse_job_key(key)
    group = other.get("group", "")
    made: dict[str, Any] = {
        "key": key,
        "tenant": parts.tenant,
        "source": parts.source,
        "kind": parts.kind,
        "name": parts.id,
        "display_name": group or parts.id,
        "phase": {"SATISFIED": "SUCCEEDED", "": "RUNNING"}.get(outcome, "FAILED"),
        "outcome": outcome,
        "state": "overdue" if other.get("due") else StoredRun("", outcome=outcome).state,
        "contract": "nightly-models",
        "delta": dict.fromkeys(unmet, "UNMET"),
        "expected": {name: REQUIRED.get(name, "<= 6h") for name in unmet},
        "actual": {name: _ACTUAL.get(name, "7h10m") for name in unmet},
        "metrics": {group: "0.9"} if group else {},
        "due": bool(outcome),
        "marks": [],
        "time": NIGHT.format(1),
        "duration_s": 1_140 if outcome else None,
        "ended": NIGHT.format(20) if outcome else "",
        "changed": NIGHT.format(21),
        "partition": 1,
        "index": 8,
    }
    made |= other
    return Job(**made, details=details_of(made["state"], made["phase"], made.get("error", ""), made.get("unmet", [])))


def _series(runs: Sequence[Job]) -> Series:
    return Series(
        tenant=runs[0].tenant,
        name=runs[0].group,
        status=STATUS_OF[runs[0].state or "running"],
        note="",
        last_run=runs[0],
        last_started=runs[0].time,
        success_rate=sum(run.state == "succeeded" for run in runs) / len(runs),
        typical_duration_s=runs[0].duration_s,
        next_expected=NIGHT.format(59),
        next_basis="estimate",
        runs=[SeriesRun(key=run.key, state=run.state, time=run.time, duration_s=run.duration_s) for run in runs[:30]],
    )


def series_answers(jobs: Sequence[Job]) -> dict[str, Any]:
    """The responses by path below /api/v1. The detail is always that of the first series."""
    names = dict.fromkeys(row.group for row in jobs if row.group)
    rows = [_series([row for row in jobs if row.group == name]) for name in names]
    counts: dict[str, int] = {status: sum(row.status == status for row in rows) for status in STATUSES}
    answers: dict[str, Any] = {
        "/series": SeriesPage(series=rows, next=None, counts=counts, unproven=0),
        "/jobs?ungrouped": JobPage(jobs=[row for row in jobs if not row.group][:5], next=None),
    }
    if rows:
        day = SeriesDay(date="2026-05-04", runs={"failed": 1}, job=rows[0].last_run.key)
        limit = Limit(item=f"metrics.{rows[0].name}", value=0.92, text=">= 0.92")
        answers["/series/detail"] = SeriesDetail(series=rows[0], zone="UTC", days=[day], limits=[limit], actions=[])
    return answers

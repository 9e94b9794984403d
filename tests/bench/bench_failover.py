"""RTO, RPO and the time to a notification, from the built-in drills on two local sites at 1,000 events per second.

A drill verifies every outcome, so a round counts only if nothing was lost. Missing a goal for a time is a result.
"""

from __future__ import annotations

import statistics
import tempfile
from pathlib import Path
from typing import Any

from bench.bench_rows import Row, Table
from support.command import finality

_ROUNDS = 3
_SCENARIOS = {"primary-killed": "A failover after the active site was killed", "planned": "A switchover and a failback"}
_FIGURES = {
    "recovery_ms": ("from the failure or the switchover's start until outcomes flow in every partition (RTO)", "ms"),
    "fault_ms": ("from the failure to the start of the command", "ms"),
    "led_ms": ("from the command until every partition has a leader", "ms"),
    "certified_ms": ("from the command until every partition has certified a result", "ms"),
    "stranded_ms": ("time span of the records that only the old site had (RPO)", "ms"),
    "stranded": ("records that only the old site had", "records"),
    "missed": ("input records that had not been replicated", "records"),
    "unread": ("source records that had not been ingested", "records"),
}


def _drill(scenario: str) -> dict[str, Any]:
    with tempfile.TemporaryDirectory(prefix="finality-bench-") as folder:
        done = finality("drills", "run", scenario, "--stack", "--json", folder=Path(folder), seconds=900)
    assert done.code in (0, 1), done
    report = done.document["report"]
    assert (report["trouble"], report["lost"], report["equal"]) == ("", 0, True), report
    return report


def _row(name: str, unit: str, values: list[int]) -> Row:
    return Row(name, statistics.median(values), unit, note=f"{min(values):,} to {max(values):,}, {len(values)} times")


def _table(scenario: str) -> Table:
    reports = []
    for number in range(_ROUNDS):
        print(f"{scenario}: round {number + 1} of {_ROUNDS}", flush=True)
        reports.append(_drill(scenario))
    takeovers = [takeover for report in reports for takeover in report["takeovers"]]
    rows = []
    for figure, (name, unit) in _FIGURES.items():
        if values := [takeover[figure] for takeover in takeovers if takeover[figure] is not None]:
            rows.append(_row(name, unit, values))
    notified = [goal["found"] for report in reports for goal in report["goals"] if goal["figure"] == "notified_ms"]
    assert None not in notified, "a job that failed during the drill was not notified"
    return Table(_SCENARIOS[scenario], [*rows, _row("until a job that failed meanwhile was notified", "ms", notified)])


def failover() -> list[Table]:
    """Each drill starts its own servers and leaves nothing behind."""
    return [_table(scenario) for scenario in _SCENARIOS]

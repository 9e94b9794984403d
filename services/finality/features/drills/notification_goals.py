"""The goals about notifications and reruns, computed from a drill's journal."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from finality.features.drills.scenario import Scenario, seconds

__all__ = ["witness_goals"]

_NOTIFIED_S = 120


def witness_goals(scenario: Scenario, journal: Sequence[Mapping[str, Any]]) -> list[tuple[str, int, int | None]]:
    """Return the name, target and result of each notification goal. Without a failover, the results are unknown."""

    def lines(kind: str) -> list[Mapping[str, Any]]:
        return [row for row in journal if row["do"] == kind]

    if checks := lines("readiness"):
        return [("unready", 0, len({problem for row in checks for problem in row["problems"]}))]
    if not lines("witness"):
        return []
    trials, reruns = lines("trial"), [row["job"] for row in lines("rerun")]
    notified = {row["job"]: row["received"] for row in reversed(lines("notified"))}
    delays = [notified[row["failing"]] - row["since"] for row in trials if row["failing"] in notified]
    wanted = scenario.goals.notified_ms
    if wanted is None:
        waits = sum(seconds(step.wait) + seconds(step.every) * (step.times - 1) for step in scenario.steps)
        wanted = round((_NOTIFIED_S + waits) * 1000)
    rows = [
        ("unnotified", 0, len(trials) - len(delays)),
        ("not_rerun_once", 0, sum(reruns.count(row["failing"]) != 1 for row in trials)),
        ("healthy_touched", 0, sum(row["healthy"] in notified or row["healthy"] in reruns for row in trials)),
        ("notified_ms", wanted, max(delays, default=None) if len(delays) == len(trials) else None),
    ]
    return [(figure, target, found if trials else None) for figure, target, found in rows]

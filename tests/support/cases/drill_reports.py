"""Made-up drill reports that follow `schemas/drill-report.json`, for the tests of the report page."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

START_MS = 1_790_000_000_000
HOSTILE = "<script>alert(1)</script>\" onload='x' \u202egnp.exe &amp; ]]> --> \x00\x1b"
_FORCED = {"kind": "forced", "from": "east", "to": "west"}


def takeover(number: int = 1, after_ms: int = 20_000, partitions: int = 8, **other: Any) -> dict[str, Any]:
    """A failover in which each partition recovers a little later than the previous one. other: field overrides."""
    rows = [
        {
            "partition": row,
            "led_ms": 300 + 37 * row % 400,
            "certified_ms": 700 + 61 * row % 900,
            "published_ms": 2_000 + row,
        }
        for row in range(partitions)
    ]
    made = {
        **_FORCED,
        "epoch": number + 1,
        "generation": number + 1,
        "command_at": START_MS + after_ms,
        "epoch_at": START_MS + after_ms + 250,
        "fault_ms": 8_250,
        "led_ms": max((row["led_ms"] for row in rows), default=None),
        "certified_ms": max((row["certified_ms"] for row in rows), default=None),
        "published_ms": max((row["published_ms"] for row in rows), default=None),
        "pause_ms": None,
        "started_by": "command",
        "missed": 132,
        "missed_ms": 410,
        "unread": 17,
        "stranded": 149,
        "stranded_ms": 465,
        "partitions": rows,
        **other,
    }
    published_ms = made["published_ms"]
    return {**made, "recovery_ms": published_ms and (made["fault_ms"] or 0) + published_ms}


def report(length_s: int = 60, takeovers: Sequence[Mapping[str, Any]] | None = None, **other: Any) -> dict[str, Any]:
    """The report of a drill that met its goals. other: field overrides."""
    commands = [takeover()] if takeovers is None else list(takeovers)
    sites = ("east", "west")
    rates: dict[str, dict[str, list[int]]] = {site: {"events": [], "certified": []} for site in sites}
    for second in range(length_s):
        passed = [row for row in commands if row["command_at"] <= START_MS + second * 1000]
        leads = passed[-1]["to"] if passed else "east"
        down = any(0 < row["command_at"] - START_MS - second * 1000 <= (row["fault_ms"] or 0) for row in commands)
        for site in sites:
            rate = 0 if down or site != leads else round(2000 + 150 * math.sin(second / 3))
            rates[site]["events"].append(rate)
            rates[site]["certified"].append(rate * 4 // 5)
    goals = [goal(name, 0, 0) for name in ("lost", "doubled", "wrong", "equal", "untouched", "clean")]
    if commands:
        slowest = max(row["recovery_ms"] or 0 for row in commands)
        goals = [goal("recovery_ms", 30_000, slowest), goal("stranded", 1_000, 149), *goals]
    faults = [row["command_at"] - row["fault_ms"] for row in commands if row["fault_ms"] is not None]
    made = {
        "format": 3,
        "id": "2026-09-21-site-killed",
        "scenario": {
            "name": "site-killed",
            "title": "Site killed under load",
            "text": "title: Site killed\nsteps:\n  - kill: east\n",
            "rate": 2_000,
        },
        "version": "0.1.0",
        "key": "ab12" * 16,
        "began": START_MS,
        "ended": START_MS + length_s * 1000,
        "ground": {
            "servers": "clusters",
            "namespace": "drill-7f3a",
            "real": False,
            "killed": "brokers",
            "actor": "ada@laptop",
            "clusters": [
                {"site": site, "kafka": f"{site}:9092", "cluster_id": f"id-{site}", "redis": [f"redis://{site}/0"]}
                for site in sites
            ],
            "witness": ["redis://north/0"],
        },
        "verdict": "met",
        "trouble": "",
        "goals": goals,
        "events": [{"at": at, "what": "kill east", "fault": True} for at in faults],
        "takeovers": commands,
        "unexpected_takeovers": 0,
        "pause_ms": None,
        "leads": {"site": commands[-1]["to"] if commands else "east", "generation": len(commands) + 1},
        "load": {"records": 118_240, "jobs": 23_648},
        "lost": 0,
        "doubled": 0,
        "wrong": 0,
        "wrong_jobs": [],
        "equal": True,
        "partitions": [
            {"partition": row, "index": 11_800 + row, "chain": f"{row:02x}" * 32, "shared": 4_100 + row}
            for row in range(len(commands[0]["partitions"]) if commands else 8)
        ],
        "seconds": rates,
        "settings": [{"name": "message.max.bytes", "values": {"east": "1048588", "west": "2097152"}}],
        "untouched": True,
        "clean": True,
        "files": {"raw/journal.ndjson": "0f" * 32, "raw/east/input.ndjson.gz": "1e" * 32},
    }
    return {**made, **other}


def goal(figure: str, wanted: int, found: int | None) -> dict[str, Any]:
    """A goal, evaluated as `docs/internals/DRILL-REPORT.md` specifies."""
    return {"figure": figure, "wanted": wanted, "found": found, "met": found is not None and found <= wanted}


def _missed() -> dict[str, Any]:
    long = "default/canonical/default/nightly-settlement/" + "long-" * 40 + "name"
    found = {long: "VIOLATED", HOSTILE: "", "billing/7": "EXPIRED"}
    rows = [{"job": job, "wanted": "SATISFIED", "found": word} for job, word in found.items()]
    goals = [
        goal("fault_ms", 60_000, None),
        goal("certified_ms", 1_500, 1_540),
        goal("lost", 0, 2),
        goal("wrong", 0, 31),
    ]
    goals += [goal("equal", 0, 1), goal("clean", 0, 0), goal("untouched", 0, 1)]
    figures = {"lost": 2, "wrong": 31, "equal": False, "untouched": False, "wrong_jobs": rows}
    return report(verdict="missed", goals=goals, takeovers=[takeover(fault_ms=None)], **figures)


def _broken() -> dict[str, Any]:
    unknown = dict.fromkeys(("lost", "doubled", "wrong", "equal"))
    goals = [goal(name, 0, None) for name in unknown]
    why = "site west: no partition was led within 120 s of the command; see raw/journal.ndjson"
    lost = takeover(led_ms=None, certified_ms=None, published_ms=None, missed=None, missed_ms=None, unread=None)
    lost |= {"stranded": None, "stranded_ms": None}
    lost["partitions"] = [
        {"partition": row, "led_ms": None, "certified_ms": None, "published_ms": None} for row in range(8)
    ]
    return report(150, verdict="broken", trouble=why, goals=goals, takeovers=[lost], partitions=[], **unknown)


def _hostile() -> dict[str, Any]:
    scenario = dict.fromkeys(("name", "title", "text"), HOSTILE) | {"rate": 1}
    sites = {"from": HOSTILE, "to": HOSTILE[::-1]}
    made = report(
        id=HOSTILE,
        version=HOSTILE,
        scenario=scenario,
        verdict="broken",
        trouble=HOSTILE,
        takeovers=[takeover(**sites)],
        events=[{"at": START_MS + 10, "what": HOSTILE, "fault": True}],
        leads={"site": HOSTILE, "generation": 2},
        settings=[{"name": HOSTILE, "values": {HOSTILE: HOSTILE, "west": "1"}}],
        files={HOSTILE: "0f" * 32},
        wrong=1,
        wrong_jobs=[dict.fromkeys(("job", "wanted", "found"), HOSTILE)],
    )
    cluster = dict.fromkeys(("site", "kafka", "cluster_id"), HOSTILE) | {"redis": [HOSTILE]}
    made["ground"] |= {"namespace": HOSTILE, "actor": HOSTILE, "clusters": [cluster], "witness": [HOSTILE]}
    made["goals"][0]["figure"] = HOSTILE
    made["seconds"] = {HOSTILE: made["seconds"]["east"], "west": made["seconds"]["west"]}
    return made


def _real(**ground: Any) -> dict[str, Any]:
    """A drill in the production namespace, where the expected outcomes are unknown."""
    goals = [goal(name, 0, 0) for name in ("lost", "doubled", "equal", "untouched", "clean")]
    made = report(events=[], goals=goals, wrong=None, load={"records": 118_240, "jobs": 0})
    made["ground"] |= {"real": True, "killed": "services", "namespace": "finality", **ground}
    return made


def _there_and_back() -> dict[str, Any]:
    back = {"from": "west", "to": "east"}
    nothing = dict.fromkeys(("missed", "missed_ms", "unread", "stranded", "stranded_ms"), 0)
    kinds = [{"kind": "planned", "fault_ms": None, "pause_ms": 1_450, **nothing, **way} for way in ({}, back) * 2]
    return report(3600, [takeover(number, 840_000 * number, **kind) for number, kind in enumerate(kinds, 1)])


REPORTS = {
    "met": report(),
    "missed": _missed(),
    "broken": _broken(),
    "there and back twice": _there_and_back(),
    "64 partitions": report(
        600, [takeover(1, 200_000, 64), takeover(2, 420_000, 64, **{"from": "west", "to": "east"})]
    ),
    "one partition, ten seconds": report(10, [takeover(1, 4_000, 1, fault_ms=2_000)]),
    "no takeover": report(takeovers=[], pause_ms=640, seconds={}, events=[], partitions=[], settings=[], files={}),
    "automatic": report(takeovers=[takeover(started_by="standby", epoch_at=START_MS + 20_000)]),
    "hostile": _hostile(),
    "real": _real(),
    "real, since a saved state": _real(since={"east": [4_000] * 8, "west": [3_500] * 8}),
}

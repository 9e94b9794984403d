"""Runs with up to five attempts, and a site that receives their reports in any order."""

from __future__ import annotations

from random import Random

from support.histories.long_partition import HOUR, SECOND, START, LongPartition

ENDINGS = ("FAILED", "FAILED", "FAILED", "SUCCEEDED", "SUCCEEDED", "CANCELLED", "CANCELLED", "SKIPPED")


def random_contract(rng: Random) -> dict:
    """A contract with some of the requirements that an attempt can miss."""
    limits = {name: limit for name, limit in (("runTime", "100s"), ("latency", "500s")) if rng.random() < 0.3}
    optional = {"deadline": "300s", "targetState": {"metrics": {"rows": ">= 1"}}}
    spec = {name: value for name, value in optional.items() if rng.random() < 0.5}
    return spec | {"settle": rng.choice(("none", "30s")), "limits": limits}


def random_reports(rng: Random) -> list[dict]:
    """The reports of one run, in order. Each names its attempt by a number or by its start."""
    is_numbered = rng.random() < 0.6
    has_revisions = rng.random() < 0.25
    count = rng.choice((1, 2, 2, 2, 3, 3, 4, 5))
    reports = []
    time = START
    for number in range(1, count + 1):
        identity = {"attempt": number} if is_numbered else {}
        if is_numbered and rng.random() < 0.15:
            reports.append({"phase": "PENDING", "at": time, **identity})
            time += rng.choice((1, 40)) * SECOND
        identity["start"] = time
        own = [{"phase": "RUNNING", "at": time, **identity}]
        time += rng.choice((10, 10, 70, 150, 400)) * SECOND
        if rng.random() < 0.8:
            metrics = {"rows": rng.choice("011")} if rng.random() < 0.8 else {}
            ending = {"phase": rng.choice(ENDINGS), "at": time, "metrics": metrics, "message": f"attempt {number}"}
            own = [*own[: rng.random() < 0.7], ending | identity]
        elif rng.random() < 0.5:
            own.append({"phase": rng.choice(("RETRYING", "PAUSED", "CANCELLING")), "at": time, **identity})
        reports += own
        time += rng.choice((1, 1, 20, 45, 600)) * SECOND
    return [report | ({"revision": at + 1} if has_revisions else {}) for at, report in enumerate(reports)]


def random_retry_reports(rng: Random) -> list[dict]:
    """The reports of a run that ends and is tried again, in order.

    Either each attempt has its number and the first one succeeds, or there are two that share a number or have none.
    """
    is_numbered = rng.random() < 0.4
    shared = rng.choice((0, 1))
    if is_numbered:
        endings = ["SUCCEEDED", "FAILED", rng.choice((*ENDINGS, "RUNNING"))]
    else:
        endings = rng.choice((["FAILED", "CANCELLED"], ["SUCCEEDED", "CANCELLED"], ["SUCCEEDED", "SUCCEEDED"]))
    reports = []
    time = START
    for number, ending in enumerate(endings, 1):
        identity = {"attempt": number, "start": time} if is_numbered else {"attempt": shared}
        if number > 1 or not is_numbered:
            phase = rng.choice(("RUNNING", "PENDING", "RETRYING")) if number > 1 else "RUNNING"
            reports.append({"phase": phase, "at": time, **identity})
        time += rng.choice((2, 10)) * SECOND
        reports.append({"phase": ending, "at": time, "metrics": {"rows": "1"}, **identity})
        time += rng.choice((1, 1, 45, 600)) * SECOND
    return reports


def deliver(part: LongPartition, reports: list[dict], rng: Random) -> None:
    """Deliver each report no earlier than it was made, and sometimes long after."""
    for report in reports:
        if report["at"] > part.time:
            part.wait(1)
            part.wait(report["at"] - part.time)
        part.event(**report)
        if rng.random() < 0.3:
            part.wait(1)
            part.wait(rng.choice((5, 40, 100)) * SECOND)


def let_timers_fire(part: LongPartition) -> None:
    """Wait until every time limit has passed."""
    for _ in range(3):
        part.wait(1)
        part.wait(HOUR)

"""Builds the timeline of one run from its certified entries."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from finality.features.causes.run_timestamps import MOVED, ns_of, times_of
from finality.index.runs import Run

__all__ = ["Moment", "life_of", "moves_of", "stretch_name"]

_MOST_ATTEMPTS = 20  # the latest ones
_TEXTS = {"scheduled": "Scheduled", "created": "Created", "eligible": "Eligible to start", "bound": "Bound to a node"}
_NAMES = {  # by the moment that ends the stretch
    "scheduled": "waiting for the scheduled time",
    "created": "waiting to be created",
    "eligible": "waiting to become eligible",
    "bound": "waiting for a node",
    "started": "waiting to start",
    "ended": "running",
}


class Moment(NamedTuple):
    """A point in a run's timeline. `kind` is that of a graph node, and `time` is in ns."""

    kind: Any
    text: str
    time: int


def life_of(run: Run, earlier: Sequence[Run] = ()) -> list[Moment]:
    """Return a run's timeline: its known events, such as creation, starts and end, in order of time.

    `earlier` holds the run's previous deltas and outcomes, which show its earlier attempts.
    """
    times = times_of(run)
    attempts = {start: one for one in (*earlier, run) if (start := ns_of(one.start)) is not None}
    starts = sorted(attempts)[-_MOST_ATTEMPTS:]
    found = [Moment(kind, text, times[kind]) for kind, text in _TEXTS.items() if kind in times]
    if "eligible" in times and times["eligible"] == times.get("created"):
        found = [moment for moment in found if moment.kind != "eligible"]
    for start in starts:
        one = attempts[start]
        name = f"Attempt {one.attempts or 1}" if len(starts) > 1 or (one.attempts or 0) > 1 else ""
        node = f" on {one.labels['node']}" if "node" in one.labels else ""
        found.append(Moment("started", (f"{name} started" if name else "Started") + node, start))
        if start != starts[-1] and (end := ns_of(one.end)) is not None and end >= start:
            found.append(Moment("ended", f"{name} ended {_ending(one)}", end))
    if "ended" in times:
        found.append(Moment("ended", f"Ended {_ending(run)}", times["ended"]))
    return sorted(found, key=lambda moment: moment.time)


def _ending(run: Run) -> str:
    return f"{run.phase} ({run.reason})" if run.reason else run.phase


def stretch_name(before: Moment, after: Moment) -> str:
    """Describe what a run did between two consecutive timeline events, such as "waiting for a node"."""
    if before.kind == "started" and after.kind != "ended":
        return "running and waiting for the retry"
    if before.kind == "ended":
        return "waiting for the retry"
    if after.kind == "ended" and before.kind != "started":
        return "open, without a reported start"
    return "starting on the node" if before.kind == "bound" and after.kind == "started" else _NAMES[after.kind]


def moves_of(entries: Sequence[Run]) -> list[tuple[int, str]]:
    """Return the time and a description of each eviction or node change in a run's entries, given oldest first."""
    found: dict[str, int] = {}
    node = ""
    for one in entries:
        if one.reason in MOVED and (end := ns_of(one.end)) is not None:
            found.setdefault(f"attempt {one.attempts or 1} ended with the reason {one.reason}", end)
        now = one.labels.get("node", node)
        if node and now != node and (start := ns_of(one.start)) is not None:
            found.setdefault(f"its node changed from {node} to {now}", start)
        node = now
    return [(time, text) for text, time in found.items()]

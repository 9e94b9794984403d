"""The events of generated histories; see `histories/drawn.py`."""

from __future__ import annotations

from random import Random
from typing import Any

from support.histories.contracts import THEMES, HistoryOptions, Theme

PHASES = (
    *("PENDING", "RUNNING", "RUNNING", "PAUSED", "RETRYING", "CANCELLING", "UNKNOWN"),
    *("SUCCEEDED", "SUCCEEDED", "SUCCEEDED", "FAILED", "FAILED", "CANCELLED", "SKIPPED", "INCONCLUSIVE", "CONTINUED"),
)
JOBS = (
    *("default/a/x/run/1", "default/a/x/run/2", "default/a/x/step/3", "default/b/x/run/4", "default/b/x/run/5"),
    *("default/b/y/run/6", "other/c/x/run/7", "a%2Fb/c/x/run/%C3%A9", "default/c/x/step/9"),
)
COMMAND_IDS = ("-", "+", "", "0" * 32)
_LABELS = (
    *[{"team": "red"}] * 4,
    *[{"team": "blue"}] * 3,
    *({"team": "red", "trigger": trigger} for trigger in ("scheduled", "manual", "backfill")),
    {"team": "red", "finality.dev/order": "0" * 32},
    {"é": "x", "": "y", "n" * 129: "z", "long": "ü" * 257, "empty": ""},
    {f"l{number:02}": "v" for number in range(33)},
)


def event_of(rng: Random, shape: HistoryOptions, favourite: str, theme: Theme = THEMES[0]) -> dict[str, Any]:
    """One event. In a timeless history a job has one name and one set of labels."""
    if shape.plain:
        return _plain_event(rng, shape.described)
    job = favourite if rng.random() < theme.focus else rng.choice(JOBS)
    event: dict[str, Any] = {"job": job}

    def sometimes(chance: float, name: str, value: Any) -> None:
        if rng.random() < (0.6 if name in theme.fields else chance):
            event[name] = value

    at = rng.randrange(30)
    sometimes(0.85, "at", str(at))
    sometimes(0.8, "phase", rng.choice(PHASES))
    sometimes(0.3, "word", rng.choice(("done", "läuft", 'a "b"\\\n', "\u2028\U0001f600", "")))
    sometimes(0.2, "reason", rng.choice(("OOM", "ERROR", "")))
    sometimes(0.3, "start", str(at - rng.randrange(5)))
    sometimes(0.2, "created", str(at - rng.randrange(9)))
    sometimes(0.2, "end", str(at + rng.randrange(3)))
    sometimes(0.3, "attempt", rng.randrange(4))
    sometimes(0.45, "revision", str(rng.randrange(3 if shape.timeless else 6)))
    sometimes(0.1, "revision_epoch", str(rng.randrange(3)))
    sometimes(
        0.2, "metrics", {rng.choice(("rows", "rows", "loss", "é")): rng.choice(("0", "1.50", "-0.0", "2", "2.0", "3"))}
    )
    sometimes(0.2, "conditions", {rng.choice("ABC"): rng.random() < 0.8, rng.choice("ABC"): True})
    sometimes(0.15, "parts", [rng.choice("pqr") for _ in range(rng.randrange(3))])
    sometimes(0.05, "deleted", True)
    sometimes(0.05, "snapshot", True)
    sometimes(0.05, "max_attempts", 3)
    if rng.random() < 0.04:
        event |= _crowd(rng)
    family = {JOBS[1]: JOBS[0], JOBS[2]: JOBS[1], JOBS[4]: JOBS[3], JOBS[8]: JOBS[0]}
    if job in family and (shape.timeless or rng.random() < 0.7):
        event[("root", "parent")[job == JOBS[4]]] = family[job]
    event |= _description(rng, 0.15 * shape.described)
    if shape.timeless:
        event["name"] = "n" + job[-1]
        event["labels"] = {"team": "red"} if job[-1] in "147" else {}
        return event
    sometimes(0.2, "name", rng.choice(("n1", "m", "é")))
    sometimes(0.2, "labels", rng.choice(_LABELS))
    sometimes(0.04 * shape.described, "parent", rng.choice(JOBS[:2]))
    sometimes(0.03 * shape.described, "ends_children", rng.random() < 0.9)
    step = rng.choice(("grant", "grant", "keep", "release"))
    sometimes(0.15, "lease", {"holder": rng.choice(("h1", "h2", "")), "op": step})
    sometimes(0.15, "holder", rng.choice(("h1", "h2")))
    sometimes(0.06, "slot", str(at - rng.randrange(-2, 6)))
    sometimes(0.2, "answers", {"command": rng.choice(COMMAND_IDS), "ok": rng.random() < 0.4})
    return event


def _plain_event(rng: Random, described: float) -> dict[str, Any]:
    at = rng.randrange(30)
    event: dict[str, Any] = {"job": rng.choice((*JOBS, 'default/a/x/run/"\\', f"default/d/x/run/{rng.randrange(20)}"))}
    often: dict[str, Any] = {
        "at": str(at),
        "phase": rng.choice(PHASES),
        "word": rng.choice(("done", "läuft", "w" * 64)),
    }
    now_and_then = {
        "start": str(at - rng.choice((0, 0, 2))),
        "created": str(at - rng.choice((0, 0, 3))),
        "end": str(at + rng.choice((0, 0, 1))),
        "reason": rng.choice(("OOM", "E_1", "x")),
        "revision": str(rng.randrange(9)),
        "labels": rng.choice(_LABELS),
        "name": rng.choice(("n1", "n1", "m", "ü" * 257)),
        "attempt": 1,
        "precision": "s",
    }
    event |= {name: value for name, value in often.items() if rng.random() < 0.9}
    event |= _description(rng, 0.25 * described) | ({"slot": str(at)} if rng.random() < 0.05 else {})
    if rng.random() < 0.15:
        event["parent"] = rng.choice(JOBS[:2])
    if rng.random() < 0.04 * described:
        event |= {"job": JOBS[0], "ends_children": True}
    return event | {name: value for name, value in now_and_then.items() if rng.random() < 0.12}


def _description(rng: Random, chance: float) -> dict[str, Any]:
    """Fields that only version 3 accepts."""
    fields = {
        "series": rng.choice(("n1", "n1", "s", "")),
        "message": rng.choice(("boom", 'Ü "x"\n', "")),
        "url": rng.choice(("https://ci.example/1", "https://ci.example/2")),
    }
    return {name: value for name, value in fields.items() if rng.random() < chance}


def _crowd(rng: Random) -> dict[str, Any]:
    """Fields with which a single event exceeds a size limit."""
    return rng.choice(
        (
            {"metrics": {f"m{number:03}": "1" for number in range(70)}},
            {"conditions": {f"c{number:03}": True for number in range(70)}},
            {"parts": [f"part{number}" for number in range(4100)]},
        )
    )

"""Rewrites a random history so that it exercises the rules that fold version 7 added.

The generators cannot draw these themselves, because the golden chains pin what they draw.
"""

from __future__ import annotations

import json
from contextlib import suppress

from finality.core.contracts.schedule_fields import NO_ACTION_METRIC, TIME_LIMIT_METRIC
from finality.core.records import COMMAND, EVENT, KIND, Record
from support.histories.drawn import History

BOUNDS = (
    *("<= 0.002 kB", "> 0.000001MB", "< 0.000000002 GB", "!= 0.000000000001 TB", "< 1 TiB"),
    *([">= 1"], ["> 0", "< 2.5"], [">= 1 B", "!= 2", "≤ 1 kB"], ["> 0", "<= 1500 ms", "< 1 h", "!= 0.8"]),
    *([], ["> 0"] * 5, ["> 1 s", "< 1 MB"]),  # Every version rejects these.
)
TIME_LIMITS_S = ("1", "5", "40", "600", "0", "-3", "2.5", "1000000000")


def with_skips_and_bounds(history, rng):
    """The history with more skips and contracts that accept them, with decimal units and lists of bounds, and with the
    metrics by which the validator sets a time limit or rules out an action."""
    return History(history.genesis, [_rewritten(record, rng) for record in history.records])


def _rewritten(record, rng):
    value = record.value or b""
    if (KIND, EVENT) in record.headers and rng.random() < 0.3:
        value = value.replace(b'"SUCCEEDED"', b'"SKIPPED"')
    elif (KIND, EVENT) in record.headers and rng.random() < 0.2:
        metric = rng.choice(({TIME_LIMIT_METRIC: rng.choice(TIME_LIMITS_S)}, {NO_ACTION_METRIC: "1"}))
        with suppress(ValueError, TypeError, AttributeError):  # It is malformed.
            event = json.loads(value)
            value = json.dumps(event | {"metrics": event.get("metrics", {}) | metric}).encode()
    elif (KIND, COMMAND) in record.headers:
        with suppress(ValueError, LookupError, TypeError, AttributeError):  # It has no contract, or is malformed.
            command = json.loads(value)
            spec = command["document"]["spec"]
            _extend(spec.setdefault("targetState", {}), rng)
            if rng.random() < 0.1:
                spec["deadline"] = "none"
            elif rng.random() < 0.3:
                spec.pop("deadline", None)
                spec.setdefault("expect", {"cron": "0 * * * *"})
            value = json.dumps(command).encode()
    return Record(0, 0, record.key, value, record.headers) if record.value else record


def _extend(target, rng):
    if rng.random() < 0.7:
        target["phase"] = rng.choice(("SKIPPED", ["SUCCEEDED", "SKIPPED"], ["SKIPPED", "SUCCEEDED"]))
    if rng.random() < 0.35:
        target.setdefault("metrics", {})["rows"] = rng.choice(BOUNDS)

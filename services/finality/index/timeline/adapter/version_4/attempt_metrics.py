"""Decodes the result of an earlier attempt from the metrics that the validator of releases 1.0 to 1.3 added to a run.

A result can have been corrected, so each name has a version. The highest version counts.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple

from finality.core.event import ENDED, MAX_TIME
from finality.index.miss_definition import MISS_CAUSES

FAILED_AT = "finality.failed_at"  # the time, in ms, of a failure whose entry has no end
_PREFIX = "finality.attempt."
_NO_MISS = "OK"
_CAUSES = "|".join((*MISS_CAUSES, _NO_MISS))
_RESULT = re.compile(rf"finality\.attempt\.([0-9]{{1,7}})\.v([0-9]{{1,9}})\.({'|'.join(sorted(ENDED))})\.({_CAUSES})")


class AttemptResult(NamedTuple):
    """How an attempt ended.

    `cause` is "" unless it is a miss, and `unmet` has the actual value of each requirement. `has_message` means that
    the event with these metrics also has the attempt's error message.
    """

    attempt: int
    phase: str
    cause: str
    time_ns: int
    unmet: dict[str, str]
    has_message: bool = False


def decode_result(metrics: Mapping[str, str]) -> tuple[AttemptResult | None, int]:
    """Return the latest result among a run's metrics and its version, or (None, 0)."""
    matches = [match for match in map(_RESULT.fullmatch, metrics) if match]
    if not matches:
        return None, 0
    latest = max(matches, key=lambda match: (int(match[2]), match[0]))
    attempt, version, phase, cause = latest.groups()
    prefix = f"{_PREFIX}{attempt}.v{version}."
    names = sorted(name.removeprefix(prefix) for name in metrics if name.startswith(prefix))
    items = [name.removeprefix("unmet.").partition("=") for name in names if name.startswith("unmet.")]
    result = AttemptResult(
        attempt=int(attempt),
        phase=phase,
        cause="" if cause == _NO_MISS else cause,
        time_ns=_ns(metrics[latest[0]]),
        unmet={item: actual for item, _, actual in items},
        has_message="message" in names,
    )
    return result, int(version)


def failed_at(metrics: Mapping[str, str]) -> int:
    """Return the metric `FAILED_AT` in ns, or 0 if the run does not have it."""
    return _ns(metrics.get(FAILED_AT, ""))


def _ns(milliseconds: str) -> int:
    return min(int(milliseconds) * 10**6, MAX_TIME) if milliseconds.isdigit() else 0

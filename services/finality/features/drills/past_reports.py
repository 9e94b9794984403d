"""Lists the reports of earlier drills, with their verdicts and regressions."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Any

REPORTS = Path(".finality/drills")
WATCHED = ("recovery_ms", "certified_ms", "stranded", "missed", "pause_ms")
_KIND = ("scenario", "real", "rate")
_BEFORE = 10  # earlier drills of the same scenario to compare with
_WORSE = 1.5


def past_drills(folder: Path) -> list[dict[str, Any]]:
    """Return one row for each report, oldest first.

    `real` marks a drill in the production namespace. `worse` lists the metrics that are more than 50% above the median
    of the last ten drills of the same scenario and rate; production drills are compared only with each other. A report
    that cannot be read has the `verdict` "unreadable".
    """
    rows: list[dict[str, Any]] = []
    for path in sorted(folder.glob("*/report.json")):
        row = _row_of(path)
        before = [other for other in rows if all(other[name] == row[name] for name in _KIND)][-_BEFORE:]
        row["worse"] = [name for name in WATCHED if _is_worse(row[name], [other[name] for other in before])]
        rows.append(row)
    return rows


def _row_of(path: Path) -> dict[str, Any]:
    row = {"report": str(path.parent), "at": 0, "scenario": "", "real": False, "verdict": "unreadable"}
    row |= dict.fromkeys(("format", "rate", *WATCHED))
    try:
        document = json.loads(path.read_bytes())
        takeovers = [_as_defined_now(one, document["format"]) for one in document["takeovers"]]
        return row | {
            **{name: _greatest([one[name] for one in takeovers]) for name in WATCHED if name != "pause_ms"},
            "at": document["began"],
            "scenario": document["scenario"]["name"],
            "rate": document["scenario"].get("rate"),
            "real": document["ground"]["real"],
            "verdict": document["verdict"],
            "format": document["format"],
            "pause_ms": document.get("pause_ms"),
        }
    except OSError, ValueError, KeyError, TypeError:
        return row


def _as_defined_now(takeover: dict[str, Any], report_format: int) -> dict[str, Any]:
    """Return a takeover without the figures that its report's format defines differently.

    Formats 1 and 2 do not show when outcomes were published. In format 1, `certified_ms` omits the command's start-up.
    """
    if report_format == 1:
        counts = [takeover["missed"], takeover["unread"] if takeover["kind"] == "forced" else 0]
        takeover = takeover | {"certified_ms": None, "stranded": None if None in counts else sum(counts)}
    return takeover | {"recovery_ms": None} if report_format < 3 else takeover


def _greatest(values: Sequence[int | None]) -> int | None:
    known = [value for value in values if value is not None]
    return max(known) if known and len(known) == len(values) else None


def _is_worse(value: int | None, before: Sequence[int | None]) -> bool:
    known = [one for one in before if one is not None]
    return value is not None and bool(known) and value > _WORSE * median(known)

"""Lists the reports of earlier drills, with their verdicts and regressions."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Any

REPORTS = Path(".finality/drills")
WATCHED = ("recovery_ms", "certified_ms", "stranded", "missed")
_BEFORE = 10  # earlier drills of the same scenario to compare with
_WORSE = 1.5


def past_drills(folder: Path) -> list[dict[str, Any]]:
    """Return one row for each report, oldest first.

    `real` marks a drill in the production namespace. `worse` lists the metrics that are more than 50% above the median
    of the last ten drills of the same scenario; production drills are compared only with each other. A report that
    cannot be read has the `verdict` "unreadable".
    """
    rows: list[dict[str, Any]] = []
    for path in sorted(folder.glob("*/report.json")):
        row = _row_of(path)
        kind = (row["scenario"], row["real"])
        before = [other for other in rows if (other["scenario"], other["real"]) == kind][-_BEFORE:]
        row["worse"] = [name for name in WATCHED if _is_worse(row[name], [other[name] for other in before])]
        rows.append(row)
    return rows


def _row_of(path: Path) -> dict[str, Any]:
    row = {"report": str(path.parent), "at": 0, "scenario": "", "real": False, "verdict": "unreadable"}
    try:
        document = json.loads(path.read_bytes())
        takeovers = [one if "recovery_ms" in one else _corrected(one) for one in document["takeovers"]]
        row |= {name: document[name] for name in ("verdict",)}
        row |= {"at": document["began"], "scenario": document["scenario"]["name"]}
        row |= {"real": document["ground"]["real"]}
        return row | {name: _greatest([one[name] for one in takeovers]) for name in WATCHED}
    except OSError, ValueError, KeyError, TypeError:
        return row | dict.fromkeys(WATCHED)


def _corrected(takeover: dict[str, Any]) -> dict[str, int | None]:
    """Return what a takeover in a report of format 1 tells about the current measurements.

    Its `certified_ms` omits the command's start-up and checks. They are part of its `fault_ms`, if it has one.
    """
    times = [takeover["fault_ms"], takeover["certified_ms"]]
    counts = [takeover["missed"], takeover["unread"] if takeover["kind"] == "forced" else 0]
    return {
        "recovery_ms": None if None in times else sum(times),
        "certified_ms": None,
        "stranded": None if None in counts else sum(counts),
        "missed": takeover["missed"],
    }


def _greatest(values: Sequence[int | None]) -> int | None:
    known = [value for value in values if value is not None]
    return max(known) if known and len(known) == len(values) else None


def _is_worse(value: int | None, before: Sequence[int | None]) -> bool:
    known = [one for one in before if one is not None]
    return value is not None and bool(known) and value > _WORSE * median(known)

"""Parses and validates a contract's cross-run requirements and its objective in the refold."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

from finality.core.cel import compile_predicate
from finality.verify.refold.requirements.quantities import duration
from finality.verify.refold.strict_json import BadJson


def terms_of(spec: dict[str, Any]) -> dict[str, str]:
    """Return the expected text of each of a contract's cross-run requirements, by item name."""
    found = {}
    for name, row in spec.get("relative", {}).items():
        bounds = [sign + row[key] for key, sign in (("atLeast", ">= "), ("atMost", "<= ")) if key in row]
        usual = f"median of the last {row.get('last', 10)} runs" if row["of"] == "median" else "previous run"
        found["relative." + name] = " and ".join(bounds) + " the " + usual
    for row in spec.get("after", []):
        period = "within " + row["within"] if "within" in row else "in the same " + row.get("period", "day")
        found[_item("after.", row)] = "SATISFIED before this run, " + period
    return found | {_item("followedBy.", row): "follows within " + row["within"] for row in spec.get("followedBy", [])}


def wait_of(spec: dict[str, Any]) -> int:
    """Return how long a job waits for the validator's cross-run results, in ns."""
    windows = [duration(row["within"]) for row in spec.get("followedBy", [])]
    return duration(spec.get("evidenceWait", "10m")) + max([0, *windows])


def check_terms(spec: dict[str, Any], size: int, version: int) -> None:
    """Raise `ValueError` if a contract's cross-run requirements or objective are invalid under this fold version.

    `size` is the canonical contract's size in bytes.
    """
    if version < 3 and spec.keys() & {"relative", "after", "followedBy", "objective"}:
        raise BadJson("relative, after, followedBy and objective need fold version 3")
    if version < 4 and any("tenant" in row for row in spec.get("after", ())):
        raise BadJson("the tenant of an upstream series needs fold version 4")
    relative = spec.get("relative", {}).values()
    after = spec.get("after", [])
    followed = spec.get("followedBy", [])
    for row in followed:
        if "when" in row:
            compile_predicate(row["when"])
    count = len(relative) + len(after) + len(followed)
    wrong = [
        any(not row.keys() & {"atMost", "atLeast"} for row in relative),
        any(row["of"] == "previous" and row.keys() & {"last", "minRuns"} for row in relative),
        any(row.get("minRuns", 1) > row.get("last", 10) for row in relative),
        any("within" in row and row.keys() & {"period", "zone"} for row in after),
        len(terms_of(spec)) < count,
        sum(len(_item("", row)) for row in [*after, *followed]) > 2_048,
        size > 16_384 if count else "evidenceWait" in spec,
        not duration("1h") <= duration(spec.get("objective", {}).get("over", "1h")) <= duration("366d"),
    ]
    if any(wrong):
        raise BadJson("the terms across runs or the objective are invalid")


def _item(group: str, row: dict[str, Any]) -> str:
    return (
        group + quote(row["series"], safe=":/").replace("~", "%7E") + ("@" + row["tenant"] if "tenant" in row else "")
    )

"""Finds mistakes in cross-run terms that the fold accepts, for `contracts check` and `apply` to report."""

from __future__ import annotations

import re
from decimal import Decimal
from zoneinfo import ZoneInfo

from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.quantity import Bound, format_number

__all__ = ["term_faults_alone"]

_WORDS = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_SHARES = {"rate", "ratio", "share", "percent", "percentage", "pct", "fraction", "usage", "utilization", "coverage"}
_AMOUNTS = {"rows", "records", "lines", "files", "events", "messages", "items", "bytes", "size", "seconds", "duration"}
_TOTALS = {"count", "total", "bytes", "seconds", "ms", "written", "read", "affected"}


def term_faults_alone(contract: Contract) -> list[Fault]:
    """Check a contract for unknown time zones, and for percentages that were meant as a change from earlier runs."""
    found = [fault for name, bound in contract.bounds.items() if (fault := _percent_fault(name, bound))]
    for number, term in enumerate(contract.terms.upstream if contract.terms else ()):
        try:
            ZoneInfo(term.zone or "UTC")
        except (KeyError, OSError, ValueError):
            reason = f"is {term.zone!r}, which is not a known time zone"
            found.append(Fault(("spec", "after", number, "zone"), reason, "use a name such as Europe/Zurich or UTC"))
    return found


def _percent_fault(name: str, bound: Bound) -> Fault | None:
    """Return a fault if a percentage bounds a metric that is a plain number.

    Metrics have no units, so this is inferred from the name. `rows` is a plain number; `null_rows` may be one.
    """
    words = [word.lower() for word in _WORDS.findall(name)]
    if bound.base != "%" or not words or _SHARES.intersection(words) or words[-1] not in _AMOUNTS | _TOTALS:
        return None
    share = Decimal(format_number(bound.limit)) / 100
    bounds = {"atLeast": 1 - share, "atMost": 1 + share} if bound.comparator[0] == "<" else {"atLeast": share}
    spelled = ", ".join(f"{field}: {factor.normalize():f}x" for field, factor in bounds.items() if factor > 0)
    return Fault(
        ("spec", "targetState", "metrics", name),
        f"compares the value itself with {format_number(bound.limit)}, not its change from earlier runs",
        f"write relative: {{metrics.{name}: {{{spelled}, of: previous}}}} under spec, or remove the % sign",
        warning=len(words) > 1 and words[-1] not in _TOTALS,
    )

"""Compares a run's duration or metric with earlier runs of the same series member, such as the same instance."""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction
from statistics import median

from finality.core.contracts.across_runs import baseline_runs
from finality.core.contracts.document import Relative
from finality.core.contracts.quantity import format_duration
from finality.core.log.cross_run_evidence import Finding
from finality.core.plurals import counted
from finality.index.runs import History, Run

__all__ = ["MOST_SCANNED", "relative_finding"]

MOST_SCANNED = 1_000  # earlier runs


def relative_finding(run: Run, quantity: str, term: Relative, target: str, history: History) -> Finding:
    """Check a run's duration or metric against the median of earlier runs that ended in the phase `target`."""
    value = _value(run, quantity)
    if value is None:
        return Finding("MISSING", "", "UNKNOWN")
    if not run.group:
        return Finding("the job has neither a series nor a name", "", "UNKNOWN")
    last, least = baseline_runs(term)
    earlier = list(_earlier(run, quantity, target, history, last + 3))
    if len(earlier) < last:  # Most series need only the short query.
        earlier = list(_earlier(run, quantity, target, history, MOST_SCANNED))
    earlier = earlier[:last]
    shown, oldest = _shown(quantity, value), earlier[-1][0] if earlier else ""
    if len(earlier) < least:
        return Finding(f"{shown}; {len(earlier)} of {counted(least, 'earlier run')} known", oldest, "NO_HISTORY")
    usual = median(number for _, number in earlier)
    is_low = term.at_least is not None and value < usual * Fraction(term.at_least[:-1])
    is_high = term.at_most is not None and value > usual * Fraction(term.at_most[:-1])
    baseline = "the previous run" if term.of == "previous" else f"the median of {counted(len(earlier), 'run')}"
    factor = f"{float(value / usual):.3g}x" if usual else "compared with"
    text = f"{shown}, {factor} {baseline} ({_shown(quantity, usual)})"
    return Finding(text, oldest, "UNMET" if is_low or is_high else "MET")


def _earlier(run: Run, quantity: str, target: str, history: History, limit: int) -> Iterator[tuple[str, Fraction]]:
    """Yield the key and value of each earlier run that counts for the baseline.

    A run that ended after this one does not count, so overlapping runs do not change each other's baselines.
    """
    for other in history.member_runs(run.tenant, run.group, run.member, (run.began, 0), limit):
        is_earlier = (other.began, other.job) < (run.began, run.job)
        has_ended_before = None in (run.reported_end_ns, other.reported_end_ns) or int(other.end) <= int(run.end)
        has_succeeded = other.phase == target and other.actual.get("phase") != "CONFLICT"
        if is_earlier and has_ended_before and has_succeeded and (value := _value(other, quantity)) is not None:
            yield other.job, value


def _value(run: Run, quantity: str) -> Fraction | None:
    if quantity.startswith("metrics."):
        text = run.metrics.get(quantity.removeprefix("metrics."))
        return None if text is None else Fraction(text)
    begin, end = run.start if quantity == "runTime" else run.created, run.reported_end_ns
    return Fraction(end - int(begin)) if begin and end is not None and end >= int(begin) else None


def _shown(quantity: str, value: Fraction) -> str:
    if quantity.startswith("metrics."):
        return f"{float(value):.12g}"
    unit = 10**9 if value >= 60 * 10**9 else 10**6 if value >= 10**7 else 1
    return format_duration(round(value / unit) * unit)

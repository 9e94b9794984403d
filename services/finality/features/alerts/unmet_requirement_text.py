"""Puts a run's unmet requirements into words, each with the value that missed.

The expected and actual values are those of the certified entry, such as `<= 1m30s` and `1m30s324ms`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from urllib.parse import unquote

from finality.core.contracts.format_durations import exact_duration, rounded_duration
from finality.core.contracts.quantity import parse_duration
from finality.core.event import ENDED
from finality.core.plurals import counted
from finality.features.alerts.time_format import Wording, to_minute, to_second, written

NO_ENDING = "it has not reported an ending"
_TIME_LIMITS = ("deadline", "finishBy", "runTime", "latency")
_NO_VALUE = {
    "MISSING": "was not reported",
    "CONFLICT": "has contradictory values",
    "UNREADABLE": "was not a number",
    "ERROR": "could not be evaluated",
    "unknown": "is unknown",
}
_COMPARATORS = {">": "more than", ">=": "at least", "<": "less than", "<=": "at most", "==": "exactly"}
_COMPARATOR = re.compile(r"(?:[<>]=?|[=!]=)(?= )")
_NUMBER = re.compile(r"(-?\d+)(\.\d+)?")
_WRITTEN_ROWS = ("rows", "rows_written", "output_rows")
_SUBJECTS = {
    "runTime": "its run time",
    "latency": "its total time",
    "finishBy": "its end time",
    "retries": "its number of attempts",
}
_PHASES = {
    "FAILED": "",  # The state says so already.
    "SKIPPED": "it was skipped",
    "CANCELLED": "it was cancelled",
    "CONFLICT": "its reports contradict each other",
    "INCONCLUSIVE": "its ending did not say whether it succeeded",
}
_UPSTREAM = {
    "VIOLATED": "had failed",
    "FAILED": "had failed",
    "EXPIRED": "had timed out",
    "UNPROVEN": "has an unknown result",
    "CANCELLED": "was cancelled",
    "its scheduled run never started": "had missed its slot",
    "had not ended when this run started": "had not ended when this run started",
}
_PRECISE_NS = 120 * 10**9  # A deadline that was missed by less is shown with its seconds.


def unmet_in_words(expected: Mapping[str, str], actual: Mapping[str, str]) -> list[str]:
    """Return the clauses of `unmet_wordings` for a run whose deadline is not known as a time."""
    return list(map(written, unmet_wordings(expected, actual)))


def not_ended_by(deadline_ns: int) -> Wording:
    """Describe a run that was still open at its deadline."""
    return "had not ended by its ", to_second("deadline", deadline_ns), " deadline"


def unmet_wordings(expected: Mapping[str, str], actual: Mapping[str, str], deadline_ns: int = 0) -> list[Wording]:
    """Describe each unmet requirement as a readable clause, the most important first.

    Requirements that are unmet only as a consequence of another are left out. `deadline_ns` is when the run had to end,
    or 0 if that is unknown.
    """
    phase = actual.get("phase", "")
    values = {item: actual.get(item, "MISSING") for item in expected}
    clauses = [_clause(item, expected[item], values[item], phase, deadline_ns) for item in _causes(values)]
    return [(clause,) if isinstance(clause, str) else clause for clause in clauses if clause]


def _causes(values: Mapping[str, str]) -> list[str]:
    """Return the unmet requirements that do not follow from another.

    A run that failed or has not ended also lacks its metrics, and a late run exceeds several limits.
    """
    measured = [item for item, value in values.items() if value not in _NO_VALUE]
    late = [item for item in _TIME_LIMITS if item in measured][:1]
    if "phase" in values:
        is_open = values["phase"] not in _PHASES and values["phase"] not in ENDED
        return late if late and is_open else [*late, "phase"]
    others = [item for item in measured if item not in _TIME_LIMITS]
    return [*late, *others] or list(values)


def _clause(item: str, expected: str, actual: str, phase: str, deadline_ns: int) -> str | Wording:
    group, _, name = item.partition(".")
    if item == "phase":
        return _phase(expected, actual)
    if group == "predicates":
        verdict = "was false" if actual == "false" else "could not be evaluated"
        return f"the condition {name} {verdict}; the contract requires {expected}"
    if group in ("after", "followedBy"):
        return _neighbour(group, unquote(name), expected, actual)
    if actual in _NO_VALUE:
        subject = f"the metric {name}" if group == "metrics" else _SUBJECTS.get(name or item, name or item)
        return f"{subject} {_NO_VALUE[actual]}; the contract requires {_bound(item, expected)}"
    with suppress(ValueError):
        if item in _TIME_LIMITS and actual.startswith("-"):  # A wrong clock can give a negative duration.
            actual = "-" + rounded_duration(parse_duration(actual[1:].removesuffix(" late")))
        elif item in _TIME_LIMITS:
            return _lateness(item, expected, actual, phase, deadline_ns)
        if item == "retries":
            return f"needed {counted(int(actual), 'retry', 'retries')}; the contract allows {_bound(item, expected)}"
    if item == "stage":
        reached = "no stage" if actual == "NONE" else f"only the stage {actual}"
        return f"reached {reached}; the contract requires {expected}"
    if group == "metrics" and name in _WRITTEN_ROWS:
        found = f"wrote {_number(actual, expected)} {'row' if actual == '1' else 'rows'}"
    else:
        found = f"{_SUBJECTS.get(name or item, name or item)} was {_number(actual, expected)}"
    return f"{found}; the contract requires {_bound(item, expected)}"


def _phase(expected: str, actual: str) -> str:
    if actual in _PHASES:
        return _PHASES[actual]
    if actual in ENDED:
        return f"it ended as {actual}; the contract requires {expected}"
    return NO_ENDING


def _neighbour(group: str, series: str, expected: str, actual: str) -> str:
    if actual.startswith("no run followed"):
        return f"no run of {series}{actual.removeprefix('no run')}"
    if group == "followedBy":
        return f"it is not known whether {series} {expected}" + ("" if actual in _NO_VALUE else f" ({actual})")
    if actual.startswith("no run "):
        return f"it depends on {series}, which had {actual}"
    if actual in _UPSTREAM:
        return f"it depends on {series}, which {_UPSTREAM[actual]}"
    return f"it depends on {series}, whose success is not known" + ("" if actual in _NO_VALUE else f" ({actual})")


def _lateness(item: str, expected: str, actual: str, phase: str, deadline_ns: int) -> str | Wording:
    if item == "finishBy":
        return _ended_late(parse_duration(actual.removesuffix(" late")), deadline_ns, expected)
    if actual == "late":  # The run waits for an action, and only its outcome will say how late it was.
        return "ended after its deadline"
    limit = parse_duration(expected.removeprefix("<= "))
    took = parse_duration(actual)
    allowed = exact_duration(limit)
    has_ended = not phase or phase in ENDED or phase == "CONFLICT"
    if item == "deadline" and has_ended and took > limit:
        return _ended_late(took - limit, deadline_ns, allowed)
    if item == "deadline":
        return not_ended_by(deadline_ns) if deadline_ns else f"had not ended by its {allowed} deadline"
    if not has_ended and (item != "runTime" or phase == "RUNNING"):
        state = "running" if item == "runTime" else "open"
        return f"has been {state} for more than the {allowed} that the contract allows"
    verb = "ran" if item == "runTime" else "took"
    if rounded_duration(took) == rounded_duration(limit):
        return f"{verb} {rounded_duration(took - limit)} longer than the {allowed} that the contract allows"
    return f"{verb} {rounded_duration(took)}; the contract allows {allowed}"


def _ended_late(late_ns: int, deadline_ns: int, limit: str) -> Wording:
    to_time = to_second if late_ns < _PRECISE_NS else to_minute
    deadline = to_time("deadline", deadline_ns) if deadline_ns else limit
    return f"ended {rounded_duration(late_ns)} after its ", deadline, " deadline"


def _bound(item: str, expected: str) -> str:
    if item in ("runTime", "latency"):
        with suppress(ValueError):
            return f"at most {exact_duration(parse_duration(expected.removeprefix('<= ')))}"
    if item == "finishBy":
        return f"an end by {expected}"
    words = _COMPARATOR.sub(lambda found: _COMPARATORS.get(found[0], "anything but"), expected)
    return _NUMBER.sub(lambda found: f"{_grouped(found[1])}{found[2] or ''}", words)


def _number(actual: str, expected: str) -> str:
    """Format a value with thousands separators, and with three more decimals than its limit so that the two differ."""
    found = _NUMBER.match(actual)
    if found is None:
        return actual
    places = max((len(limit[2] or ".") for limit in _NUMBER.finditer(expected)), default=1) + 3
    fraction = found[2] or ""
    if fraction[places - 3 : places].strip("0"):
        fraction = fraction[:places]
    return f"{_grouped(found[1])}{fraction}{actual[found.end() :]}"


def _grouped(digits: str) -> str:
    return f"{int(digits):,}" if len(digits) > 3 else digits

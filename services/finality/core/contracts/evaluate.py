"""Evaluates a job's evidence against the requirements of its contract.

Each item of `contract.expected` gets an *actual* text, and each item that is not met also gets a verdict:

- UNMET: the value is known and does not meet the requirement.
- UNKNOWN: the evidence is missing or contradictory.
- ERROR: the value cannot be computed.

Missing evidence never meets a requirement. An actual text is a phase, a duration such as `1h30m`, an integer for
retries, a decimal with the bound's base unit for a metric (`0.8 s`), `true` or `false` for a predicate, or the last
stage reached (NONE before the first). If there is no value, it is MISSING, CONFLICT (contradictory evidence),
UNREADABLE or ERROR. A negative duration is shown but UNKNOWN, because it means that two clocks disagree.

The texts are hashed, so all arithmetic uses integers and scaled integers. Only predicates use doubles, and only their
boolean result is kept.

This module does not decide when an item is due or which outcome follows.
"""

from __future__ import annotations

import msgspec

from finality.core.cel import Facts
from finality.core.contracts.across_runs import GROUPS
from finality.core.contracts.contract import Contract
from finality.core.contracts.finish_time import finish_verdict
from finality.core.contracts.quantity import MetricBounds, format_duration, parse_number
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import UNREADABLE

_MISSING = ("MISSING", "UNKNOWN")
_CONFLICT = ("CONFLICT", "UNKNOWN")
_ERROR = ("ERROR", "ERROR")
_PREDICATE = {
    "true": ("true", ""),
    "false": ("false", "UNMET"),
    "MISSING": _MISSING,
    "CONFLICT": _CONFLICT,
    "ERROR": _ERROR,
}


class Evidence(msgspec.Struct, gc=False):
    """The known facts about a job. Times are in ns, and None means unknown.

    - `phase` comes from the event with the highest order key. `conflict` means that two different endings have that
      key.
    - `start` and `end` are those of the last attempt. `attempts` is 0 if unknown.
    - `metrics` holds decimal strings, or None for contradictory values.
    - `stages` counts the contract's stages that were reached in sequence, and `parts` counts finished sub-results.
    - `fenced` means that a job lease expired.
    - `findings` has the actual text and the verdict that the validator reported for each term across runs.
    """

    phase: str
    conflict: bool = False
    start: int | None = None
    end: int | None = None
    created: int | None = None
    attempts: int = 0
    metrics: dict[str, str | None] = {}
    labels: dict[str, str] = {}
    name: str = ""
    reason: str = ""
    word: str = ""
    stages: int = 0
    parts: int = 0
    fenced: bool = False
    findings: dict[str, tuple[str, str]] = {}


def evaluate(contract: Contract, evidence: Evidence) -> tuple[dict[str, str], dict[str, str]]:
    """Return (actual, delta): the actual text of every item in `contract.expected`, and the verdict of each unmet item.

    Both are sorted by item. They may be shared between calls, so callers must not modify them.
    """
    verdicts = contract.verdicts
    if verdicts is not None:
        return verdicts["CONFLICT" if evidence.conflict else evidence.phase]
    actual: dict[str, str] = {}
    delta: dict[str, str] = {}
    facts: Facts | None = None
    for item, group, name in contract.items:
        if group == "metrics":
            text, verdict = _metric(contract.bounds[name], name, evidence)
        elif group == "predicates":
            facts = facts or _facts(evidence)
            text, verdict = _PREDICATE[contract.predicates[name].judge(facts)]
        elif group in GROUPS:
            text, verdict = evidence.findings.get(item, _MISSING)
            verdict = "" if verdict in ("MET", "NO_HISTORY") else verdict
        else:
            text, verdict = _plain(contract, item, evidence)
        actual[item] = text
        if verdict:
            delta[item] = verdict
    return actual, delta


def _plain(contract: Contract, item: str, evidence: Evidence) -> tuple[str, str]:
    if item == "phase":
        if evidence.conflict:
            return _CONFLICT
        if not evidence.phase:
            return _MISSING
        return evidence.phase, "" if evidence.phase in contract.target_phases else "UNMET"
    if item == "runTime":
        return _duration(contract.run_time, evidence.start, evidence.end)
    if item == "latency":
        return _duration(contract.latency, evidence.created, evidence.end)
    if item == "finishBy":
        return finish_verdict(evidence.metrics.get(FINISH_METRIC), evidence.end)
    if item == "retries":
        if evidence.attempts < 1 or contract.retries is None:
            return _MISSING
        retries = evidence.attempts - 1
        return str(retries), "" if retries <= contract.retries else "UNMET"
    if item == "stage":
        reached = evidence.stages
        shown = contract.stages[reached - 1] if reached else "NONE"
        return shown, "" if reached >= len(contract.stages) else "UNMET"
    raise AssertionError(f"no rule for item {item}")


def _duration(limit: int | None, begin: int | None, end: int | None) -> tuple[str, str]:
    if limit is None or begin is None or end is None:
        return _MISSING
    length = end - begin
    if length < 0:
        return format_duration(length), "UNKNOWN"
    return format_duration(length), "" if length <= limit else "UNMET"


def _metric(bounds: MetricBounds, name: str, evidence: Evidence) -> tuple[str, str]:
    if name not in evidence.metrics:
        return _MISSING
    text = evidence.metrics[name]
    if text is None:
        return _CONFLICT
    if text == UNREADABLE:
        return "UNREADABLE", "UNKNOWN"
    try:
        measured = parse_number(text)
    except ValueError:
        return _ERROR
    return bounds.show(measured), "" if bounds.holds(measured) else "UNMET"


def _facts(evidence: Evidence) -> Facts:
    texts = {"name": evidence.name, "phase": evidence.phase, "reason": evidence.reason, "word": evidence.word}
    numbers: dict[str, float] = {"parts": float(evidence.parts)}
    if evidence.attempts > 0:
        numbers["attempts"] = float(evidence.attempts)
        numbers["retries"] = float(evidence.attempts - 1)
    for name, begin in (("run_time_ms", evidence.start), ("latency_ms", evidence.created)):
        if begin is not None and evidence.end is not None and evidence.end >= begin:
            numbers[name] = (evidence.end - begin) / 1_000_000
    metrics: dict[str, float] = {}
    contested: set[str] = set()
    for name, text in evidence.metrics.items():
        if text is None or text == UNREADABLE:
            contested.add(name)
            continue
        try:
            number = parse_number(text)
        except ValueError:
            continue
        metrics[name] = number.digits / 10**number.places
    return Facts(texts, numbers, evidence.fenced, evidence.labels, metrics, evidence.conflict, frozenset(contested))

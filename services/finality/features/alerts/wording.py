"""Says what happened to a run in the dashboard's words, and makes users' text fit for a notification."""

from __future__ import annotations

import re

from finality.core.error_excerpt import end_with_error
from finality.core.error_line import in_original_order
from finality.core.event import MAX_MESSAGE
from finality.index.runs import Run

__all__ = ["excerpt", "one_line", "what_happened"]

_MISSED = re.compile(r"no run (\w+) by \d{4}-\d\d-\d\d.(\d\d:\d\d)")
_VERBS = {"ended": "end", "succeeded": "succeed"}
_PHASES = {"FAILED": "failed", "SKIPPED": "was skipped", "CANCELLED": "was cancelled"}


def what_happened(run: Run) -> str:
    """The predicate of a sentence about a miss."""
    if run.reason == "NEVER_BEGAN":
        found = _MISSED.match(run.word)
        return f"did not {_VERBS.get(found[1], 'start')} by {found[2]} UTC" if found else "did not start on time"
    if run.miss == "EXPIRED":
        return "did not finish in time"
    if run.miss == "UNPROVEN":
        return "ended without proof that it met its contract"
    if run.phase in _PHASES:
        return _PHASES[run.phase]
    if run.delta and all(item.startswith("after.") for item in run.delta):
        return "ran before its upstream job had succeeded"
    return "took too long" if run.delta and run.delta.keys() <= {"runTime", "latency"} else "did not meet its contract"


def one_line(text: str, longest: int) -> str:
    """The beginning of a text, without control characters."""
    short = text[:longest]
    short = short if short.isprintable() else "".join(letter if letter.isprintable() else " " for letter in short)
    return short if len(text) <= longest else short[:-1] + "…"


def excerpt(message: str) -> str:
    """The part of an error message that an alert keeps: printable lines in their original order, with the error."""
    lines = in_original_order(message).expandtabs(4).strip("\n").split("\n")
    text = "\n".join(one_line(line, MAX_MESSAGE).rstrip() for line in lines).rstrip()
    return end_with_error(text, MAX_MESSAGE)

"""Internal. Finds the column that says whether a schedule started a run."""

from __future__ import annotations

import re
from collections.abc import Sequence

from finality.sources.declared.tables import plain_name
from finality.sources.suggesting.columns import Column, quoted

__all__ = ["trigger_entry"]

_COLUMN = re.compile(
    "trigger|(run|execution|launch|start|invocation)(type|mode|reason)|invokedby|startedby|cause|origin"
)
_SCHEDULED = re.compile(
    "(auto)?schedul(e|ed|er)(trigger|run)?|cron|timer(trigger)?|timetable|periodic|tumblingwindow.*"
)
_MANUAL = re.compile("manual(ly)?(trigger(ed)?|run)?|user|ui|web|adhoc|ondemand|onetime|runnow|workflowdispatch")
_MOST_VALUES = 12


def _meaning(text: str) -> str:
    word = plain_name(text)
    if _SCHEDULED.fullmatch(word):
        return "scheduled"
    if _MANUAL.fullmatch(word):
        return "manual"
    return "backfill" if word.startswith("backfill") else ""


def trigger_entry(columns: Sequence[Column]) -> str:
    """The YAML for the label `trigger`, or "" if no column names a schedule as the cause of some runs."""
    for column in columns:
        texts = column.texts
        if _COLUMN.search(plain_name(column.path)) and len(texts) <= _MOST_VALUES:
            known = {
                text: _meaning(text) for text in texts if text.isprintable() and "*" not in text and len(text) < 64
            }
            if "scheduled" in known.values():
                table = "".join(f"{quoted(text)}: {meaning}, " for text, meaning in known.items() if meaning)
                return (
                    f'trigger: {{from: {quoted(column.path)}, map: {{{table}"*": event}}}}  # CHECK: list every value '
                    "that means a schedule. In a series with such runs, others fill no slot."
                )
    return ""

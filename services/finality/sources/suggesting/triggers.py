"""Finds the column that says whether a schedule started a run."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from finality.sources.declared.csv_tables import plain_name
from finality.sources.suggesting.columns import Column, quoted

__all__ = ["Trigger", "find_trigger"]

_COLUMN = re.compile(
    "trigger|(run|execution|launch|start|invocation)reason|(type|mode|kind)$|cause|origin"
    "|(invoked|started|launched|initiated|scheduled)(by|from)|^(build|run)?(reason|source|event)$"
)
_SCHEDULED = re.compile(
    "(auto)?schedul(e|ed|er)(trigger|run)?|cron|timer(trigger)?|timetable|periodic|tumblingwindow.*"
)
_MANUAL = re.compile("manual(ly)?(trigger(ed)?|run)?|user|ui|web|adhoc|ondemand|onetime|runnow|workflowdispatch")
_MOST_VALUES = 12


class Trigger(NamedTuple):
    """The column with the cause of a run, and the YAML for the label `trigger`."""

    column: Column
    entry: str


def _meaning(text: str) -> str:
    word = plain_name(text)
    if _SCHEDULED.fullmatch(word):
        return "scheduled"
    if _MANUAL.fullmatch(word):
        return "manual"
    return "backfill" if word.startswith("backfill") else ""


def find_trigger(columns: Sequence[Column]) -> Trigger | None:
    """The trigger, or None if no column names a schedule as the cause of some runs."""
    for column in columns:
        texts = column.texts
        if _COLUMN.search(plain_name(column.path)) and len(texts) <= _MOST_VALUES:
            known = {
                text: _meaning(text) for text in texts if text.isprintable() and "*" not in text and len(text) < 64
            }
            if "scheduled" in known.values():
                table = "".join(f"{quoted(text)}: {meaning}, " for text, meaning in known.items() if meaning)
                entry = (
                    f'trigger: {{from: {quoted(column.path)}, map: {{{table}"*": event}}}}  # CHECK: list every value '
                    "that means a schedule. In a series with such runs, others fill no slot."
                )
                return Trigger(column, entry)
    return None

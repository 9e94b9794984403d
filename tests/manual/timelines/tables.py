"""Turns played stories into tables, and puts them between their markers in the manual's pages."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING

from support.tree import ROOT

if TYPE_CHECKING:
    from manual.timelines.night import Minute
    from manual.timelines.story import Story

COMMAND = "PYTHONPATH=tests .venv/bin/python -m manual.timelines"
TIMELINE = re.compile(r"^<!-- timeline: ([\w-]+) -->\n(.*?)^<!-- end -->$", re.M | re.S)


def pages_with_timelines() -> list[Path]:
    return [path for path in sorted((ROOT / "docs").rglob("*.md")) if TIMELINE.search(path.read_text("utf-8"))]


def timeline(story: Story, minutes: list[Minute]) -> str:
    """The story's contracts, and a row for each minute that has a step, a message or a change."""
    rows = [["Time", "Event", *story.columns, "Message"]]
    rows.append(["---"] * len(rows[0]))
    previous = [""] * len(story.columns)
    for minute in minutes:
        step = story.step_at(minute.at)
        if step or minute.messages or minute.cells != previous:
            rows.append([minute.at, step.text if step else "", *minute.cells, "<br>".join(minute.messages)])
        previous = minute.cells
    terms = [
        f"The contract of `{series}` has `{spec[1:-1]}`." for series, spec in story.contracts.items() if spec != "{}"
    ]
    table = "\n".join(f"| {' | '.join(row)} |".replace("|  |", "| |") for row in rows)
    return "".join(f"\n{block}\n" for block in (*terms, table)) + "\n"


def with_timelines(page: str, timelines: dict[str, str]) -> str:
    return TIMELINE.sub(lambda found: f"<!-- timeline: {found[1]} -->\n{timelines[found[1]]}<!-- end -->", page)

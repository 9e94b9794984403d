"""The Markdown that all generated reference pages share."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Sequence

COMMAND = "PYTHONPATH=tests .venv/bin/python tests/manual/references.py"
NOTICE = f"<!-- Generated from the code. Do not edit; run {COMMAND} -->"

_WIDTH = 140


def page(*blocks: str) -> str:
    return "\n\n".join([NOTICE, *blocks]) + "\n"


def table(headings: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |" for line in lines)


def paragraphs(text: str | None) -> list[str]:
    return [" ".join(part.split()) for part in re.split(r"\n\s*\n", text or "") if part.strip()]


def escaped(text: str) -> str:
    """Plain text in which Markdown finds no emphasis or HTML. Spans between backticks stay as they are."""
    parts = re.split(r"(`[^`]*`)", text)
    return "".join(part if number % 2 else re.sub(r"([*<])", r"\\\1", part) for number, part in enumerate(parts))


def wrapped(text: str) -> str:
    return textwrap.fill(" ".join(text.split()), _WIDTH, break_long_words=False, break_on_hyphens=False)

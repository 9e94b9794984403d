"""Finds the invisible character behind a YAML error: a tab, or a space that is not a normal space.

The parsers report these as unexpected tokens, often on a later line, and the C parser and the pure one word it
differently. This module looks at the text instead.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from finality.core.unusual_spaces import ODD_SPACES, name_of_space

__all__ = ["Cause", "cause_of_error", "odd_space_in"]

# In the indentation, after a list item's dash, or after a key's colon. Elsewhere it is part of a value.
_MISPLACED = re.compile(rf"(?:[ -]*|[ -]*[\w./\"'-]+:)([{ODD_SPACES}])")
_TAB = re.compile(r"[ -]*\t")


class Cause(NamedTuple):
    """What is wrong on a line (counted from 1), and how to fix it."""

    line: int
    reason: str
    suggestion: str


def odd_space_in(text: str, line: int) -> Cause | None:
    """Return the cause if `text`, which starts on `line`, has an unusual space where YAML needs a normal one."""
    found = _MISPLACED.match(text)
    return Cause(line, f"contains {name_of_space(found[1])}", "replace it with a normal space") if found else None


def cause_of_error(text: str, line: int) -> Cause | None:
    """Return the invisible character that explains a syntax error on `line`, or None if there is none."""
    lines = text.split("\n")[:line]
    if len(lines) == line and _TAB.match(lines[-1]):
        return Cause(line, "is indented with a tab", "YAML allows only spaces for indentation")
    for number, content in reversed(list(enumerate(lines, 1))):
        if cause := odd_space_in(content, number):
            return cause
    return None

"""Glob patterns for job names, which mean the same as in `fnmatch.fnmatchcase`.

Since Python 3.11, `fnmatch` never backtracks over an earlier star, so matching a name of n characters costs at most n
times the pattern's length.
"""

from __future__ import annotations

import re
from fnmatch import fnmatchcase, translate

_MAGIC = frozenset("*?[")
_ITEM = re.compile(r"\[!?+\]?+[^\]]*+\]|.", re.DOTALL)  # A whole set, or one character. An unclosed `[` is a literal.
_USUAL = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/@ "


def is_exact(pattern: str) -> bool:
    """Whether a pattern has no wildcard, so that it matches only itself."""
    return _MAGIC.isdisjoint(pattern)


class Glob:
    """A compiled pattern. `literal` counts its literal characters, and `exact` is true if it has no wildcards."""

    __slots__ = ("_match", "exact", "literal", "pattern")

    def __init__(self, pattern: str) -> None:
        self.pattern = pattern
        self.exact = is_exact(pattern)
        self.literal = sum(len(item) == 1 and item not in _MAGIC for item in _ITEM.findall(pattern))
        # The expression is kept here, because a site can have more patterns than the cache of `fnmatch` holds.
        self._match = None if self.exact else re.compile(translate(pattern)).match

    def matches(self, name: str) -> bool:
        """True when the whole name fits the pattern."""
        return name == self.pattern if self._match is None else self._match(name) is not None

    def literals(self) -> list[str]:
        """Return the literal substrings that every matching name contains, in order.

        A name starts with the first substring and ends with the last one. Substrings may be empty.
        """
        runs = [""]
        for item in _ITEM.findall(self.pattern):
            if len(item) == 1 and item not in "*?":
                runs[-1] += item
            else:
                runs.append("")
        return runs

    def example(self) -> str:
        """Return a short matching name. It may not match if a set in the pattern accepts only unusual characters."""
        return "".join(_one(item) for item in _ITEM.findall(self.pattern) if item != "*")


def _one(item: str) -> str:
    """Return a sample character that matches `?`, a set or a literal character."""
    if item == "?":
        return "x"
    if len(item) == 1:
        return item
    return next((char for char in _USUAL if fnmatchcase(char, item)), "x")

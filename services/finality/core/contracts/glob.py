"""Glob patterns for job names, which mean the same as in `fnmatch.fnmatchcase`.

`fnmatch` never backtracks over an earlier star, so matching a name of n characters costs at most n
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


def literal_pattern(name: str) -> str:
    """Return the pattern that matches only this name."""
    return "".join(f"[{char}]" if char in _MAGIC else char for char in name)


def only_name(pattern: str) -> str:
    """Return the one name that a pattern matches, or "" if it has a wildcard. `[*]` only escapes its character."""
    if is_exact(pattern):
        return pattern
    items = _ITEM.findall(pattern)
    if any(item in ("*", "?") or len(item) > len("[*]") for item in items):
        return ""
    return "".join(item if len(item) == 1 else item[1] for item in items)


class Glob:
    """A compiled pattern. `name` is the only name that it matches, or "" if it has a wildcard.

    `literal` counts its literal characters, and `exact` is true if it has neither wildcards nor escapes. These two rank
    selectors in the fold. To ask whether a pattern stands for one name, use `name`.
    """

    __slots__ = ("_match", "exact", "literal", "name", "pattern")

    def __init__(self, pattern: str) -> None:
        self.pattern = pattern
        self.exact = is_exact(pattern)
        self.name = only_name(pattern)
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
        """Return a short matching name. It may not match if a set in the pattern excludes all usual characters."""
        return "".join(_one(item) for item in _ITEM.findall(self.pattern) if item != "*")


def _one(item: str) -> str:
    """Return a sample character that matches `?`, a set or a literal character."""
    if item == "?":
        return "x"
    if len(item) == 1:
        return item
    return next((char for char in _USUAL + item if fnmatchcase(char, item)), "x")

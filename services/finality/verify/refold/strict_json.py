"""The refold's strict JSON parser, built on the standard library, which can also return the raw text of each value.

The logs contain JSON as RFC 8259 defines it: UTF-8, without NaN, lone surrogates or trailing data. Of two duplicate
keys the last one wins, but both values must be valid, so `shaped` checks every pair.

Raw bytes matter for a block's entries, which are hashed as stored, and for a command's contract document, whose size is
limited. `spans` extracts them without a hand-written parser.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping
from typing import Any

_SPACE = " \t\n\r"
_LONGEST = 4000  # the most digits of a number; longer ones are out of every range here

Shape = Callable[[Any], Any]  # validates and converts a value; raises BadJson


class BadJson(ValueError):
    """The bytes are not valid JSON, or do not have the expected shape."""


class Pairs(list[tuple[str, Any]]):
    """The key-value pairs of one JSON object, including duplicate keys."""


def document_of(value: bytes) -> Any:
    """The document with its objects as `Pairs`. Raises `BadJson`."""
    try:
        text = value.decode("utf-8")
        tree = _DOCUMENTS.decode(text)
    except RecursionError:
        raise BadJson("nested too deeply") from None
    except ValueError as error:
        raise BadJson(str(error)) from None
    if "\\u" in text:
        _no_halves(tree)
    return tree


def _refuse(word: str) -> Any:
    raise BadJson(f"{word} is no JSON")


def _whole(text: str) -> int | float:
    return int(text) if len(text) <= _LONGEST else float("inf")


_DOCUMENTS = json.JSONDecoder(object_pairs_hook=Pairs, parse_constant=_refuse, parse_int=_whole)
_ENTRIES = json.JSONDecoder(parse_constant=_refuse)
_BLOCK_START = re.compile(r'\{"chain":"[0-9a-f]{64}","entries":\[')
_ROW_START = re.compile(r"\[(0|[1-9][0-9]{0,18}),(0|[1-9][0-9]{0,18}),")
_PARTS = json.JSONDecoder(parse_int=_whole)


def _no_halves(tree: Any) -> None:
    rest = [tree]
    while rest:
        item = rest.pop()
        if isinstance(item, list | tuple):
            rest.extend(item)
        elif isinstance(item, str):
            try:
                item.encode()
            except UnicodeEncodeError:
                raise BadJson("half a character") from None


def last_of_equals(tree: Any) -> Any:
    """The tree without the pairs that a later one with the same key replaces."""
    if isinstance(tree, Pairs):
        return Pairs([(key, last_of_equals(item)) for key, item in dict(tree).items()])
    if isinstance(tree, list):
        return [last_of_equals(item) for item in tree]
    return tree


def depth(tree: Any) -> int:
    """Return the maximum nesting depth of lists and objects."""
    level = [tree]
    deepest = 0
    while level := [item for item in level if isinstance(item, list)]:
        deepest += 1
        level = [part[1] if isinstance(item, Pairs) else part for item in level for part in item]
    return deepest


# -- shapes --------------------------------------------------------------------------------------


def is_text(value: Any) -> str:
    """Return the value if it is a string, and otherwise raise `BadJson`."""
    if not isinstance(value, str):
        raise BadJson("is no text")
    return value


def is_whole(value: Any) -> int:
    """Return the value if it is an integer, and not a boolean or a float. Otherwise raise `BadJson`."""
    if isinstance(value, bool) or not isinstance(value, int):
        raise BadJson("is no whole number")
    return value


def is_truth(value: Any) -> bool:
    """Return the value if it is a boolean, and otherwise raise `BadJson`."""
    if not isinstance(value, bool):
        raise BadJson("is no truth value")
    return value


def is_list(value: Any) -> list[Any]:
    """Return the value if it is a list, and otherwise raise `BadJson`."""
    if not isinstance(value, list) or isinstance(value, Pairs):
        raise BadJson("is no list")
    return value


def list_of(shape: Shape) -> Shape:
    """Return a validator for a list whose items match `shape`."""
    return lambda value: [shape(item) for item in is_list(value)]


def map_of(shape: Shape) -> Shape:
    """Return a validator for an object with any keys, whose values match `shape`."""

    def check(value: Any) -> dict[str, Any]:
        if not isinstance(value, Pairs):
            raise BadJson("is no object")
        return {key: shape(item) for key, item in value}

    return check


def maybe(shape: Shape) -> Shape:
    """Return a validator that accepts null or `shape`."""
    return lambda value: None if value is None else shape(value)


def shaped(
    value: Any, needed: Mapping[str, Shape], extra: Mapping[str, Shape] | None, strict: bool = True
) -> dict[str, Any]:
    """Validate an object that has all `needed` keys and any of the `extra` keys. With `strict`, others are rejected."""
    if not isinstance(value, Pairs):
        raise BadJson("is no object")
    known = {**needed, **extra} if needed and extra else extra or needed
    found: dict[str, Any] = {}
    for key, item in value:
        if (shape := known.get(key)) is not None:
            found[key] = item if shape is is_text and type(item) is str else shape(item)
        elif strict:
            raise BadJson(f"unknown key {key[:40]!r}")
    for key in needed:
        if key not in found:
            raise BadJson(f"lacks {key!r}")
    return found


# -- raw text of values -------------------------------------------------------------------------


def spans(text: str) -> list[tuple[str | None, str]]:
    """Split a list or object that `document_of` has accepted into (key or None, raw text of the value) pairs."""
    at = _skip(text, 0)
    is_object = text[at] == "{"
    parts: list[tuple[str | None, str]] = []
    at = _skip(text, at + 1)
    while text[at] not in "]}":
        key: str | None = None
        if is_object:
            key, at = _PARTS.raw_decode(text, at)
            at = _skip(text, _skip(text, at) + 1)  # Skip the colon.
        _, end = _PARTS.raw_decode(text, at)
        parts.append((key, text[at:end]))
        at = _skip(text, end)
        if text[at] == ",":
            at = _skip(text, at + 1)
    return parts


def entry_rows(value: bytes) -> tuple[bytes, list[tuple[int, int, bytes]]] | None:
    """Parse a block's entries in one pass, if it has the layout that leaders write.

    Return the block with an empty entry list, and (position, ordinal, bytes) for each entry. None only means that this
    fast path does not apply, and `document_of` and `spans` must parse the block.
    """
    try:
        text = value.decode("utf-8")
        if (start := _BLOCK_START.match(text)) is None:
            return None
        rows = []
        at = start.end()
        while (row := _ROW_START.match(text, at)) is not None:
            _, end = _ENTRIES.raw_decode(text, row.end())
            entry = text[row.end() : end]
            after = text[end : end + 2]
            if "\\u" in entry:
                document_of(entry.encode())
            rows.append((int(row[1]), int(row[2]), entry.encode()))
            if after == "]]":
                return (start[0] + text[end + 1 :]).encode(), rows
            if after != "],":
                break
            at = end + 2
    except ValueError, RecursionError:
        pass
    return None


def _skip(text: str, at: int) -> int:
    while text[at] in _SPACE:
        at += 1
    return at

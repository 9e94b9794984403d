"""Parses untrusted bytes into plain values, within size and depth limits.

For any input, parsing takes linear time and either returns a value or raises `Rejected`. A JSON object with a duplicate
key is rejected, because parsers disagree on which value wins. Common non-standard JSON is still accepted; see
`lenient_json.py`.

The duplicate-key check needs a second pass only if the document differs from its own re-encoding, because an encoder
never writes a key twice.

Rejection codes: TOO_LARGE, NOT_UTF8, BAD_JSON (malformed or truncated), TOO_DEEP, DUPLICATE_KEY, NOT_AN_OBJECT,
BAD_FIELD (a field has the wrong type). The limits are in `limits.py`.

Source: RFC 8259; RFC 7493 section 2.3 (names are unique).
"""

from __future__ import annotations

import json
import re
from contextvars import ContextVar
from decimal import Decimal
from math import isfinite
from typing import Any

import msgspec
import orjson

from finality.accelerator import ACCELERATOR
from finality.core.errors import Rejected
from finality.sources.reading.lenient_json import lenient_value, unique
from finality.sources.reading.limits import MAX_BYTES, MAX_DEPTH, MAX_FILE_BYTES, MAX_PARTS, size_text
from finality.sources.reading.split_records import read_json, read_lines

__all__ = [
    "MAX_BYTES",
    "MAX_DEPTH",
    "MAX_FILE_BYTES",
    "UNCUT",
    "PartReader",
    "clip",
    "count_of",
    "decimal_text",
    "json_object",
    "json_value",
    "number_text",
    "object_at",
    "read_json",
    "read_lines",
    "text_at",
]

_SMALL = 65_536  # the largest document, in bytes, whose depth is checked with `_is_shallow`
_EXACT = 2**53  # A double represents every integer below this exactly.
# The original of each text that `clip` has cut in the current record, so that the scrubber can see all of it.
UNCUT: ContextVar[dict[str, str] | None] = ContextVar("uncut", default=None)
_NO_TEXT = re.compile("[\ud800-\udfff]")  # the lone surrogates that `decode_record` makes of invalid UTF-8


def json_value(value: bytes) -> Any:
    """Parse one JSON document. Raises `Rejected`."""
    if len(value) > MAX_BYTES:
        raise Rejected("TOO_LARGE", f"{size_text(len(value))}, at most {size_text(MAX_BYTES)} a record")
    if len(value) > MAX_PARTS and value.count(b",") > MAX_PARTS:
        raise Rejected("TOO_LARGE", f"more than {MAX_PARTS:,} values, at most that many a record")
    try:
        parsed = orjson.loads(value)
    except orjson.JSONDecodeError as error:
        parsed = lenient_value(value, str(error))
        _check_depth(parsed)
        return parsed
    if value.count(b"{") + value.count(b"[") > MAX_DEPTH and not (len(value) <= _SMALL and _is_shallow(parsed)):
        _check_depth(parsed)
    ours = orjson.dumps(parsed)
    if ours != value:
        _check_keys(value, ours)
    return parsed


def json_object(value: bytes) -> dict[str, Any]:
    """Parse one JSON document that must be an object. Raises `Rejected`."""
    parsed = json_value(value)
    if type(parsed) is not dict:
        raise Rejected("NOT_AN_OBJECT", "the document must be a JSON object")
    return parsed


class PartReader:
    """Reads JSON objects like `json_object`, with the same checks, but may leave out members that are not wanted.

    `wanted` maps a member's name to None for all of its value, or to what is wanted of that object or of each object in
    that list. An object that had members is never empty. With the name `*`, it keeps the names of all its members.
    `parts` is the accelerator's reader, or None.
    """

    def __init__(self, wanted: dict[str, Any]) -> None:
        parts = getattr(ACCELERATOR.module, "Parts", None)
        self.parts = None if parts is None else parts(wanted, MAX_DEPTH, MAX_PARTS)

    def read(self, value: bytes) -> dict[str, Any]:
        """Parse one JSON object. Raises `Rejected`."""
        found = None if self.parts is None else self.parts.read(value)
        return json_object(value) if found is None else found


def _is_shallow(parsed: Any) -> bool:
    """Check the depth quickly by serializing with indentation and looking for a line indented `MAX_DEPTH` levels."""
    try:
        return b"  " * MAX_DEPTH not in orjson.dumps(parsed, option=orjson.OPT_INDENT_2)
    except orjson.JSONEncodeError:
        return False


def _check_depth(parsed: Any) -> None:
    level = [parsed] if type(parsed) is dict or type(parsed) is list else []
    for _ in range(MAX_DEPTH):
        level = [
            item
            for box in level
            for item in (box.values() if type(box) is dict else box)
            if type(item) is dict or type(item) is list
        ]
        if not level:
            return
    raise Rejected("TOO_DEEP", f"more than {MAX_DEPTH} levels")


def _check_keys(value: bytes, ours: bytes) -> None:
    """Reject duplicate keys in a document that differs from its re-encoding, `ours`."""
    if ours == msgspec.json.format(value, indent=-1):
        return  # The documents differ only in whitespace.
    json.loads(value, object_pairs_hook=unique, parse_int=len, parse_float=len)


def clip(text: str, limit: int = 512) -> str:
    """Truncate a text to `limit` characters to keep events small, and replace invalid characters with U+FFFD."""
    if not text.isascii():
        text = _NO_TEXT.sub("\ufffd", text)
    if len(text) <= limit:
        return text
    cut = text[: limit - 1] + "…"
    if (originals := UNCUT.get()) is not None:
        originals[cut] = text
    return cut


def object_at(box: dict[str, Any], *path: str) -> dict[str, Any]:
    """Return the object at a path of field names, or {} if it is missing or is not an object."""
    for name in path:
        inner = box.get(name)
        if type(inner) is not dict:
            return {}
        box = inner
    return box


def text_at(box: dict[str, Any], *path: str) -> str:
    """Return the string at a path of field names, or "" if it is missing or is not a string."""
    inner: Any = box
    for name in path:
        if type(inner) is not dict:
            return ""
        inner = inner.get(name)
    return inner if type(inner) is str else ""


def number_text(value: Any) -> str:
    """Return an external ID or count, given as digits or as a whole number, as a decimal string. Otherwise return "".

    `8001.0`, as spreadsheets and pandas write it, is 8001. A float of 2**53 or more may have lost digits, and gives "".
    """
    if type(value) is int:
        return str(value) if value >= 0 else ""
    if type(value) is str and value.isascii() and value.isdigit() and len(value) <= 40:
        return value
    if type(value) is float and 0 <= value < _EXACT and value.is_integer():
        return str(int(value))
    return ""


def count_of(value: Any, most: int = 10**9) -> int:
    """Parse an integer from 0 to `most` in any form that `number_text` accepts. Return -1 for anything else."""
    if type(value) is not int:
        value = int(number_text(value) or -1)
    return value if 0 <= value <= most else -1


def decimal_text(value: Any) -> str:
    """Format an integer or float measurement as a plain decimal string. Return "" for other or out-of-range values.

    A float is written with the fewest digits that parse back to the same double.
    """
    if type(value) is int or type(value) is float:
        text = f"{Decimal(repr(value)):f}" if isfinite(value) else ""
        return text if len(text) <= 40 else ""
    return ""

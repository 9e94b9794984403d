r"""Gives cheap access to a record's top-level JSON fields, which every `looks_like` uses to detect its source.

Finding a substring in the raw bytes proves little: a CloudEvent can wrap a CDEvent, a facet may quote any key, and some
encoders write `\/` for `/`. (The absence of a name is conclusive, and quick to check.) This module therefore parses the
outermost object and decodes each value only on demand. All sources inspect the same record in turn, so the last result
is cached.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Any

import msgspec

from finality.core.errors import Rejected
from finality.sources.reading.limits import MAX_BYTES
from finality.sources.reading.payload import json_value

_NAME = re.compile(rb'"([A-Za-z_@-][A-Za-z0-9_@-]{0,63})"\s*:')
_HEAD = 65_536  # leading bytes of a malformed document that are searched for field names
_object = msgspec.json.Decoder(dict[str, msgspec.Raw])
_text = msgspec.json.Decoder(str)


class Members:
    """The top-level fields of a record. It is empty if the record is not a JSON object."""

    __slots__ = ("_values",)

    def __init__(self, values: dict[str, Any]) -> None:
        self._values = values

    def __contains__(self, name: str) -> bool:
        return name in self._values

    def __bool__(self) -> bool:
        return bool(self._values)

    def has(self, *names: str) -> bool:
        """Return whether all of these fields are present."""
        return all(name in self._values for name in names)

    def among(self, names: Collection[str]) -> bool:
        """Return whether the record has no fields other than these."""
        return all(name in names for name in self._values)

    def inner(self, name: str) -> Members:
        """Return the fields of a nested object. The result is empty if the value is not an object."""
        value = self._values.get(name)
        if type(value) is msgspec.Raw:
            return Members(_open(value))
        return Members(value if type(value) is dict else {})

    def text(self, name: str) -> str:
        """Return a string field, or "" if it is missing or has another type."""
        value = self._values.get(name)
        if type(value) is msgspec.Raw:
            try:
                value = _text.decode(value)
            except msgspec.DecodeError, UnicodeDecodeError:
                return ""
        return value if type(value) is str else ""

    def is_list(self, name: str) -> bool:
        """Return whether a field is a list."""
        value = self._values.get(name)
        return bytes(memoryview(value)[:1]) == b"[" if type(value) is msgspec.Raw else type(value) is list


_NONE = Members({})
_latest: tuple[bytes, Members] = (b"", _NONE)


def members(value: bytes) -> Members:
    """Return the top-level fields of a record. Never raises."""
    global _latest
    known, found = _latest
    if known is not value:
        found = _read(value)
        _latest = value, found
    return found


def _open(value: Any) -> dict[str, Any]:
    try:
        return _object.decode(value)
    except msgspec.DecodeError, RecursionError, UnicodeDecodeError:
        return {}


def _read(value: bytes) -> Members:
    if value[:1] != b"{" and value[:64].lstrip(b" \t\r\n\xef\xbb\xbf")[:1] != b"{":
        return _NONE
    if len(value) > MAX_BYTES:
        return _NONE
    if found := _open(value):
        return Members(found)
    try:
        whole = json_value(value)
    # The record is truncated or malformed. Field names near its start still identify the source for the dead letter.
    except Rejected:
        whole = {name.decode(): None for name in _NAME.findall(value, 0, _HEAD)}
    return Members(whole if type(whole) is dict else {})

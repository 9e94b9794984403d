"""Converts the values that a mapping finds into the types of an event's fields.

Identity and order must be right, so a bad id, attempt or revision rejects the record. A bad metric becomes unreadable
and a bad condition is left out. Both are counted as unknown, and the job keeps its ending. Free text is cut to fit.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from decimal import Context, Decimal
from typing import Any

from finality.core.errors import Rejected
from finality.core.event import MAX_METRIC, MAX_REASON, UNREADABLE
from finality.sources.canonical_parsing.key import shown
from finality.sources.declared.missing_values import PLACEHOLDERS, is_missing
from finality.sources.declared.paths import embedded, scalar_text
from finality.sources.declared.schema import Take
from finality.sources.reading.descriptions import url_of
from finality.sources.reading.limits import MAX_ENTRIES
from finality.sources.reading.payload import clip

Convert = Callable[[Any, list[str]], Any]  # Gives the converted value or None, and notes what is unknown.

_NUMBER = re.compile(r"[-+]?(?:[0-9]{1,40}(?:\.[0-9]{0,40})?|\.[0-9]{1,40})(?:[eE][-+]?[0-9]{1,3})?", re.ASCII)
_THOUSANDS = re.compile(r"[-+]?[1-9][0-9]{0,2}(?:,[0-9]{2,3}){0,12},[0-9]{3}(?:\.[0-9]+)?", re.ASCII)
_ROUNDED = re.compile(r"[0-9](?:[.,][0-9]+)?[eE]\+[0-9]{2}", re.ASCII)
_NO_CODE = re.compile(r"[^A-Z0-9]+", re.ASCII)
_EXACT = Context(prec=30)  # The thread's own context could differ between processes.
_FLAGS = {"true": True, "1": True, "false": False, "0": False}


def id_text(value: Any, field: str) -> str:
    """The text of an id. Raises `Rejected` for one that is missing or has lost digits."""
    found = scalar_text(value)
    if value is None or found == "":
        raise Rejected(
            "KEY_EMPTY", f"the record has no value for {field}; correct its path, or filter with where", field
        )
    if found is None:
        raise Rejected("BAD_FIELD", field=field, found=shown(value), wanted="an id is a string or a number")
    if (type(value) is float and abs(value) >= 2**53) or ("+" in found and _ROUNDED.fullmatch(found)):
        raise Rejected(
            "BAD_EVENT", field=field, found=shown(value), wanted="the number was rounded; export ids as text"
        )
    return found


def text(limit: int) -> Convert:
    """Free text of at most `limit` characters. An object or a list becomes its JSON."""

    def convert(value: Any, unknown: list[str]) -> str:
        if type(value) is str and len(value) <= limit and value.isascii():
            return value
        found = scalar_text(value)
        if found is None:
            found = json.dumps(value, ensure_ascii=False, separators=(",", ":"), sort_keys=True)
        return clip(found, limit)

    return convert


def reason_code(value: Any, unknown: list[str]) -> str:
    """Convert a value to a reason code of capital letters, digits and underscores."""
    return _NO_CODE.sub("_", (scalar_text(value) or "")[:1024].upper()).strip("_")[:MAX_REASON]


def link(value: Any, unknown: list[str]) -> str:
    """An HTTP or HTTPS URL; anything else is left out."""
    return url_of(value) if type(value) is str else ""


def part_list(value: Any, unknown: list[str]) -> list[str]:
    """The ids of finished parts, from a list or a single value."""
    items = embedded(value)
    items = items if type(items) is list else [items]
    if len(items) > MAX_ENTRIES:
        raise Rejected("BAD_EVENT", field="parts", found=f"{len(items)} entries", wanted=f"at most {MAX_ENTRIES}")
    return [clip(part) for part in map(scalar_text, items) if part]


def flag(field: str) -> Convert:
    """Return a converter to true or false."""

    def convert(value: Any, unknown: list[str]) -> bool | None:
        found = _FLAGS.get((scalar_text(value) or "").lower())
        if found is None:
            unknown.append(f"{field} is neither true nor false")
        return found

    return convert


def _number(value: Any, take: Take, decimal: str) -> Decimal | None:
    written = "" if type(value) is bool else (scalar_text(value) or "").strip()
    if decimal == "," and type(value) is str:
        written = "" if "." in written else written.replace(",", ".")
    if not _NUMBER.fullmatch(written):
        return None
    number = Decimal(written)
    if take.scale is not None:
        number = _EXACT.normalize(_EXACT.multiply(number, Decimal(repr(take.scale))))
    return number if take.add is None else _EXACT.add(number, Decimal(repr(take.add)))


def has_thousands_commas(text: str) -> bool:
    """Whether the commas in a number can be read as separators of thousands, as in `5,100`."""
    return _THOUSANDS.fullmatch(text) is not None


def _comma_advice(text: str, decimal: str) -> str:
    """Return a hint for a number with commas.

    Decimal commas are advised only if `5,100` would not silently become 5.1.
    """
    if has_thousands_commas(text):
        return "; its commas may separate thousands, so export the numbers without separators"
    if decimal == "," and "." in text and has_thousands_commas(text.partition(",")[0].replace(".", ",")):
        return "; its dots may separate thousands, so export the numbers without separators"
    is_decimal = decimal != "," and "." not in text and _NUMBER.fullmatch(text.replace(",", "."))
    return "; for decimal commas, set csv.decimal" if is_decimal and "," in text else ""


def metric(take: Take, field: str, decimal: str) -> Convert:
    """Return a converter to exact decimal text. `decimal` is the decimal separator of numbers written as text."""
    is_plain = take.scale is None and take.add is None

    def convert(value: Any, unknown: list[str]) -> str | None:
        if is_plain and type(value) is int and -(2**64) < value < 2**64:
            return str(value)
        if is_plain and type(value) is float and 1e-4 <= value < 1e15:
            return repr(value).removesuffix(".0")
        number = _number(value, take, decimal)
        written = "" if number is None else f"{number:f}"
        if written and len(written) <= MAX_METRIC:
            return written
        if not is_missing(value, PLACEHOLDERS):
            hint = _comma_advice(value.strip(), decimal) if type(value) is str else ""
            unknown.append(f"{field} is not a plain number of at most {MAX_METRIC} digits{hint}")
            return UNREADABLE
        return None

    return convert


def whole(take: Take, field: str, most: int, kind: type, decimal: str) -> Convert:
    """Return a converter to a whole number from 0 to `most`, as `kind` (int or str)."""
    is_plain = take.scale is None and take.add is None

    def convert(value: Any, unknown: list[str]) -> Any:
        if is_plain and type(value) is int and 0 <= value <= most:
            return kind(value)
        if is_missing(value, PLACEHOLDERS):
            return None
        number = _number(id_text(value, field) if type(value) in (str, float) else value, take, decimal)
        if number is None or not 0 <= number <= most or number != int(number):
            raise Rejected("BAD_EVENT", field=field, found=shown(value), wanted=f"use a whole number from 0 to {most}")
        return kind(int(number))

    return convert

"""Reads the times of a declared source.

Without a `format` or `unit`, only spellings with one possible meaning are read: ISO 8601, those of
`non_iso_times.py`, and numbers whose length tells their unit. Anything else rejects the record, which can be replayed
once the mapping is corrected.

A valid local time that has no zone, or that a clock change makes ambiguous, is left out of the event and counted as
unknown.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import tzinfo
from functools import lru_cache
from typing import Any

from msgspec.structs import replace

from finality.core.errors import Rejected
from finality.core.event import MAX_TIME
from finality.core.unusual_spaces import ODD_SPACES
from finality.sources.canonical_parsing.key import shown
from finality.sources.declared.missing_values import PLACEHOLDERS
from finality.sources.declared.paths import scalar_text
from finality.sources.declared.schema import Take
from finality.sources.reading.non_iso_times import MONTH_NUMBERS, as_iso
from finality.sources.reading.payload import clip
from finality.sources.reading.times import UNKNOWN_TIME, is_iso, iso, zone_of

TimeReader = Callable[[Any, list[str]], tuple[str, str]]  # Gives nanoseconds and precision, and notes what is unknown.

_POWERS = {"s": 9, "ms": 6, "us": 3, "ns": 0}
_BY_LENGTH = {10: "s", 13: "ms", 16: "us", 19: "ns"}
_FINER = ("s", "ms", "ms", "ms", "us", "us", "us", "ns", "ns", "ns")
_COUNT = re.compile(r"([0-9]{1,19})(?:\.([0-9]{1,30}))?", re.ASCII)
_USUAL = re.compile(r"(2[01]\d\d-\d\d-\d\dT\d\d):([0-5]\d):([0-5]\d)(?:\.(\d{1,9}))?(Z|[-+]\d\d:\d\d)", re.ASCII)
_UNSET = (*PLACEHOLDERS, "0", "-1", "0.0", "0001-01-01T00:00:00Z", "0000-00-00 00:00:00")
_PLAIN_SPACES = str.maketrans(dict.fromkeys(ODD_SPACES, " "))  # Browsers put a narrow space before AM and PM.
_DAY_NUMBER = re.compile(r"[3-6][0-9]{4}(?:[.,][0-9]+)?")  # Spreadsheets count the days since 1900.
_EXPORT_AS_TEXT = "it looks like a spreadsheet's day number; export the times as text, such as 2026-05-04 17:30:00"
_DIRECTIVES = {
    "Y": r"(?P<Y>[0-9]{4})",
    "y": r"(?P<Y>[0-9]{2})",
    **{letter: rf"(?P<{letter}>[0-9]{{1,2}})" for letter in "mdH"},
    **{letter: rf"(?P<{letter}>[0-9]{{2}})" for letter in "MS"},
    "I": r"(?P<H>0?[1-9]|1[0-2])",
    **dict.fromkeys("bB", r"(?P<m>[A-Za-z]{3,9})"),
    **dict.fromkeys("aA", r"[A-Za-z]{3,9}"),
    "f": r"(?P<f>[0-9]{1,9})",
    "p": r"(?P<p>[AaPp][Mm])",
    **dict.fromkeys("zZ", r"(?P<z>Z|UTC|GMT|[-+][0-9]{2}(?::?[0-9]{2})?)"),
    "%": "%",
}


def compile_pattern(pattern: str) -> Callable[[str], str]:
    """The function that rewrites a time in a strftime pattern as ISO 8601, or gives "" if it does not match.

    `strptime` is not used, because its month names and `%Z` depend on the machine. Raises ValueError.
    """
    pieces = re.split(r"%(.?)", pattern)
    letters = pieces[1::2]
    for letter in letters:
        if letter not in _DIRECTIVES:
            raise ValueError(f"has the unknown directive %{letter}; use {' '.join('%' + one for one in _DIRECTIVES)}")
    if ("I" in letters) != ("p" in letters):
        raise ValueError("has only one of %I and %p; use both for a 12-hour clock, or %H")
    parts = [_DIRECTIVES[piece] if at % 2 else re.escape(piece) for at, piece in enumerate(pieces)]
    for at in range(1, len(pieces), 2):  # Numbers without a separator between them need their leading zeros.
        if (at > 1 and not pieces[at - 1]) or (at + 2 < len(pieces) and not pieces[at + 1]):
            parts[at] = parts[at].replace("{1,2}", "{2}")
    try:
        shape = re.compile("".join(parts).replace("\\ ", " {1,2}"), re.ASCII)
    except re.error:
        raise ValueError("names one part of the time twice; remove one") from None
    if not {"Y", "m", "d"} <= shape.groupindex.keys():
        raise ValueError("lacks the year, month or day; write rfc3339 or a pattern such as '%d.%m.%Y %H:%M:%S'")

    def rewritten(text: str) -> str:
        match = shape.fullmatch(text) or shape.fullmatch(text.translate(_PLAIN_SPACES))
        if match is None:
            return ""
        part = {"H": "0", "M": "00", "S": "00", "f": "", "z": "", "p": "", **match.groupdict()}
        hour = int(part["H"]) % 12 + 12 * (part["p"].lower() == "pm") if part["p"] else int(part["H"])
        day = f"{part['Y'].rjust(4, '_').replace('__', '20')}-{MONTH_NUMBERS.get(part['m'].lower(), part['m']):0>2}"
        fraction = f".{part['f']}" if part["f"] else ""
        return f"{day}-{part['d']:0>2}T{hour:02}:{part['M']}:{part['S']}{fraction}{part['z']}"

    return rewritten


def time_reader(take: Take, field: str, default_zone: str) -> TimeReader:
    """The function that reads one field's times. Raises ValueError or `UsageError` for invalid options."""
    if take.unit and take.format:
        raise ValueError("has both format and unit; use unit for numbers and format for text")
    zone = zone_of(take.zone or default_zone)
    unit = take.unit or ""
    take = replace(take, format="") if take.format == "auto" else take
    rewritten = compile_pattern(take.format) if take.format not in ("", "rfc3339") else None
    wanted = f"it does not match the format {take.format}" if take.format else "set its format or unit in the mapping"
    wanted = f"it is not a valid number of {unit} since 1970; correct the unit in the mapping" if unit else wanted

    def read(value: Any, unknown: list[str]) -> tuple[str, str]:
        if type(value) is int and 10**12 <= value < 9 * 10**12 and unit in ("", "ms") and not take.format:
            return f"{value}000000", "ms"
        if type(value) is str and rewritten is None and (usual := _USUAL.fullmatch(value)):
            hour, minutes, seconds, fraction, offset = usual.groups("")
            if begin := _hour_in_seconds(hour, offset):
                return f"{begin + int(minutes) * 60 + int(seconds)}{fraction.ljust(9, '0')}", _FINER[len(fraction)]
        text = (scalar_text(value) or "").strip()
        if type(value) is dict and value.keys() <= {"seconds", "nanos"}:  # Protobuf's Timestamp.
            found = _count(f"{value.get('seconds')}.{value.get('nanos', 0)!s:0>9}", "s")
        else:
            written = rewritten(text) if rewritten else text
            if not take.format and not is_iso(text):
                written = as_iso(text)
            found = iso(written, zone)
            if not found[0] and _is_valid(written):
                unknown.append(_uncertain(field, text, zone))
                return UNKNOWN_TIME
            if not found[0] and not take.format:
                found = _count(text, unit)
        if not found[0] and text not in _UNSET:
            advice = _EXPORT_AS_TEXT if _DAY_NUMBER.fullmatch(text) else wanted
            raise Rejected("BAD_EVENT", field=field, found=shown(value), wanted=advice)
        return found

    return read


@lru_cache(4_096)
def _hour_in_seconds(hour: str, offset: str) -> int:
    """The start of an hour, or 0 if it is invalid. Neighbouring records share it, which saves most of the parsing."""
    return int(iso(f"{hour}:00:00{offset}")[0] or 0) // 10**9


def _is_valid(written: str) -> bool:
    """Whether a text would be a valid time if it had a zone."""
    return is_iso(written) and bool(iso(written + "Z")[0])


def _uncertain(field: str, text: str, zone: tzinfo | None) -> str:
    if zone is None:
        return f"{field} has no time zone; set zone in the mapping, or name it with --zone"
    return f"{field} {clip(text, 40)} falls into a clock change"


def _count(text: str, unit: str) -> tuple[str, str]:
    """Parse a count since 1970. A result before 1973 means that the real unit is coarser, so it is not accepted."""
    match = _COUNT.fullmatch(text)
    if match is None:
        return UNKNOWN_TIME
    whole = match[1]
    fraction = match[2] or ""
    unit = unit or _BY_LENGTH.get(len(whole), "")
    if not unit:
        return UNKNOWN_TIME
    power = _POWERS[unit]
    stamp = int(whole + fraction[:power].ljust(power, "0"))
    if not 10**17 <= stamp <= MAX_TIME:
        return UNKNOWN_TIME
    return str(stamp), _FINER[min(9 - power + len(fraction), 9)]

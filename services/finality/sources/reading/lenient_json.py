"""A fallback parser for non-standard JSON that the strict parser rejects.

Python writes NaN and Infinity, and lone surrogates for undecodable file names. Windows programs write non-UTF-8 bytes
and a byte order mark. None of these may cause the outcome in the same record to be lost. Numbers keep their value.
Invalid bytes become lone surrogates, which `clip` replaces with U+FFFD and job keys reject (KEY_NOT_TEXT).

This parser is slower than the strict one, but still takes linear time. It uses the same rejection codes as `payload`.

Source: RFC 8259 section 8.2 (unpaired surrogates), PEP 383 (bytes as surrogates); Python's json, "Infinite and NaN".
"""

from __future__ import annotations

import json
from typing import Any, NoReturn

from finality.core.errors import Rejected
from finality.formats.text_files import decode_record
from finality.sources.reading.limits import MAX_DEPTH


def lenient_value(value: bytes, why: str) -> Any:
    """Parse one document. `why` is the strict parser's error message. Raises `Rejected`."""
    try:
        return json.loads(decode_record(value), object_pairs_hook=unique, parse_int=_whole)
    except (ValueError, RecursionError) as error:
        # The depth at which `json` gives up depends on the size of the stack, and the code must not.
        if isinstance(error, RecursionError) or why.startswith("depth limit exceeded"):
            raise Rejected("TOO_DEEP", f"more than {MAX_DEPTH} levels") from None
        _refuse(value, why)


def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build an object from its pairs.

    Raises `Rejected` for a duplicate key, since parsers disagree on which one wins.
    """
    members = dict(pairs)
    if len(members) != len(pairs):
        seen: set[str] = set()
        for name, _ in pairs:
            if name in seen:
                raise Rejected("DUPLICATE_KEY", f"{name[:80]!a} stands twice in one object; name it once")
            seen.add(name)
    return members


def _whole(digits: str) -> int | float:
    """Parse an integer as the strict parser does: one that exceeds 64 bits becomes a float."""
    number = int(digits) if len(digits) <= 20 else 2**64
    return number if -(2**63) <= number < 2**64 else float(digits)


def _refuse(value: bytes, why: str) -> NoReturn:
    try:
        value.decode()
    except UnicodeDecodeError as error:
        raise Rejected("NOT_UTF8", f"byte {error.start} is not UTF-8, and the record is no JSON") from None
    raise Rejected("BAD_JSON", why[:120])

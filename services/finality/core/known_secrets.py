"""Finds and masks secrets whose values are known.

`finality exec` uses this module too, so it needs only the standard library and must run on Python 3.9.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from urllib.parse import quote

MASK = "***"
Span = tuple[int, int]


def spellings(secret: str) -> tuple[str, ...]:
    """Return the forms in which a secret can appear: unchanged, URL-encoded, and quoted by JSON, Python or a shell."""
    encoded = quote(secret, "", errors="replace")
    return secret, encoded, json.dumps(secret)[1:-1], repr(secret)[1:-1], secret.replace("'", "'\\''")


def spans_of(secrets: Iterable[bytes], data: bytes) -> Iterator[Span]:
    """Yield the span of each occurrence of a secret. No secret may be empty."""
    for secret in secrets:
        end = 0
        while (start := data.find(secret, end)) >= 0:
            end = start + len(secret)
            yield start, end


def masked(data: bytes, spans: Iterable[Span]) -> bytes:
    """Replace the spans with `MASK`. Spans that touch or overlap share one mask."""
    pieces: list[bytes] = []
    end = 0
    for start, stop in sorted(spans):
        if stop > max(start, end):
            if start > end or not pieces:
                pieces += (data[end:start], MASK.encode())
            end = stop
    return b"".join((*pieces, data[end:]))

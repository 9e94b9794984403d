"""Whether an address that somebody else wrote, or that a job's values are part of, may be asked."""

from __future__ import annotations

import re
from collections.abc import Sequence
from urllib.parse import SplitResult, unquote, urlsplit

__all__ = ["is_allowed"]

_PORTS = {"http": 80, "https": 443}


def _place(parts: SplitResult) -> tuple[str, str, int | None]:
    return parts.scheme, (parts.hostname or "").rstrip("."), parts.port or _PORTS.get(parts.scheme)


def is_allowed(url: str, allowed: Sequence[str]) -> bool:
    """An address of the list begins it: the same scheme, host and port, and a path at or below its own."""
    try:
        asked = urlsplit(url)
        if asked.username is not None or not {".", ".."}.isdisjoint(re.split(r"[/\\]", unquote(asked.path))):
            return False
        for row in map(urlsplit, allowed):
            folder = row.path.rstrip("/")
            if _place(row) == _place(asked) and (asked.path == folder or asked.path.startswith(f"{folder}/")):
                return True
    except ValueError:  # a port that is none
        pass
    return False

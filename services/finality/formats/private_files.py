"""Creates files that only their owner can read, for the unmasked records of jobs."""

from __future__ import annotations

import os


def private(path: str, flags: int) -> int:
    """The `opener` for `open`. A file that exists already keeps its mode."""
    return os.open(path, flags, 0o600)

"""Returns freed memory to the operating system.

glibc keeps what each thread has freed. After a backlog, that is about half of a service's resident memory.
"""

from __future__ import annotations

import ctypes
import sys
import time

__all__ = ["FREED_MEMORY", "FreedMemory"]

_EVERY_S = 15.0


class FreedMemory:
    """Any thread may call `release`. It does nothing where the C library lacks `malloc_trim`."""

    def __init__(self) -> None:
        self._trim = getattr(ctypes.CDLL(None), "malloc_trim", None) if sys.platform == "linux" else None
        self._due = 0.0

    def release(self) -> None:
        """Return the free pages, unless that was done a moment ago."""
        if self._trim is not None and (now := time.monotonic()) >= self._due:
            self._due = now + _EVERY_S
            self._trim(ctypes.c_size_t(0))


FREED_MEMORY = FreedMemory()

"""Keeps the beginning and the end of an output of any length, for the wrapper and for the body of a ping."""

from __future__ import annotations

from typing import NamedTuple

from finality.core.error_excerpt import tail_of

# The API keeps less than this, but it needs the text around its cut to recognize secrets.
_HEAD_BYTES = 65_536
_TAIL_BYTES = 131_072  # Java prints up to 1,024 stack frames below its error.


class CapturedText(NamedTuple):
    """An output without the `omitted` bytes in its middle. If that is 0, `head` is all of it."""

    head: str
    omitted: int = 0
    tail: str = ""


class Capture:
    """Collects an output in a fixed amount of memory. `size` counts all of its bytes."""

    def __init__(self) -> None:
        self.size = 0
        self._head = b""
        self._tail = bytearray()

    def add(self, chunk: bytes) -> None:
        """Append the next bytes."""
        self._head += chunk[: _HEAD_BYTES - len(self._head)]
        self._tail += chunk
        del self._tail[:-_TAIL_BYTES]
        self.size += len(chunk)

    def followed_by(self, chunk: bytes) -> Capture:
        """Return a copy to which `chunk` is appended."""
        copy = Capture()
        copy.size = self.size
        copy._head = self._head
        copy._tail = self._tail[:]
        copy.add(chunk)
        return copy

    def last_lines(self) -> str:
        """Return the end of the output, without a line that has lost its start."""
        kept = self._tail[-_TAIL_BYTES:]
        text = kept.decode(errors="replace")
        return tail_of(text, len(text) - 1) if len(kept) == _TAIL_BYTES else text

    def text(self) -> CapturedText:
        """Return all that was kept."""
        tail = self._tail[-_TAIL_BYTES:]
        before = max(0, self.size - len(tail))
        if before <= _HEAD_BYTES:
            return CapturedText((self._head[:before] + tail).decode(errors="replace"))
        return CapturedText(self._head.decode(errors="replace"), before - _HEAD_BYTES, tail.decode(errors="replace"))

"""Rejects compression bombs before their content is parsed."""

from __future__ import annotations

from collections.abc import Iterator
from io import BufferedReader
from pathlib import Path

from finality.core.errors import UsageError
from finality.sources.reading.unsupported_formats import shown_path

__all__ = ["CountedReader", "within_ratio"]

MAX_RATIO = 500  # Job events compress 10 to 100 times, and gzip's own maximum is about 1,000.
_ALLOWED = 2 << 20  # Consecutive bytes that may exceed the ratio.
_STEP = 512


class CountedReader(BufferedReader):
    """Counts the compressed bytes. It hands them out in small steps, so that the count is close to what was used."""

    count = 0

    def read(self, size: int | None = -1) -> bytes:
        """Read at most `size` bytes."""
        piece = super().read(_STEP if size is None or size < 0 else min(size, _STEP))
        self.count += len(piece)
        return piece


def within_ratio(path: Path, packed: CountedReader, pieces: Iterator[bytes]) -> Iterator[bytes]:
    """Yield decompressed chunks, holding them back while the ratio is exceeded. Raises `UsageError` for a bomb."""
    held: list[bytes] = []
    size = begin = 0
    for piece in pieces:
        held.append(piece)
        size += len(piece)
        if size <= (packed.count - begin) * MAX_RATIO:
            yield from held
            held, size, begin = [], 0, packed.count
        elif size > _ALLOWED:
            raise UsageError(
                f"{shown_path(path)}: it expands more than {MAX_RATIO} times, like a compression bomb; if you trust "
                "the file, unpack it first"
            )
    yield from held

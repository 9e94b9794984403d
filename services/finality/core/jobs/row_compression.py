"""Compresses batches of about a hundred rows, so that millions of rows fit in memory.

Rows of one kind are very similar, and compress to a sixth of their size. The compressed bytes are only ever
cached, so their format may change in any release. It also differs if Python was built without Zstandard.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

try:
    from compression import zstd as packer
except ImportError:
    import zlib as packer  # type: ignore[no-redef]


_compress: Callable[[bytes, int], bytes] = packer.compress
_decompress: Callable[[bytes], bytes] = packer.decompress
_encode = msgspec.msgpack.Encoder().encode
_LEVEL = 1  # the fastest level; it compresses such rows as well as slower ones


class Packing[Rows]:
    """Packs and unpacks rows of one type."""

    def __init__(self, rows: type[Rows]) -> None:
        self._decode = msgspec.msgpack.Decoder(rows).decode

    def pack(self, rows: Rows) -> bytes:
        """Encode and compress rows."""
        return _compress(_encode(rows), _LEVEL)

    def unpack(self, packed: bytes) -> Rows:
        """Decompress and decode rows into new objects."""
        return self._decode(_decompress(packed))

"""The refold's canonical JSON and hashes, reimplemented from the specification.

Canonical JSON has sorted keys, no spaces and no unnecessary escapes. A hash is SHA-256 over a tag, fixed-width
big-endian fields, and one variable-length part at the end. The state digest sums the SHAKE-128 hashes of all items.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Iterable, Sequence
from hashlib import sha256, shake_128
from typing import Any

ZERO = b"\0" * 32
_ENCODER = json.JSONEncoder(
    ensure_ascii=False, sort_keys=True, separators=(",", ":"), allow_nan=False, check_circular=False
)
_INDEX = struct.Struct(">Q").pack
_PLACE = struct.Struct(">QII").pack


def canonical(value: Any) -> bytes:
    """Canonical JSON of a plain value."""
    return _ENCODER.encode(value).encode("utf-8")


def _number(value: int, width: int) -> bytes:
    return value.to_bytes(width, "big", signed=False)


def stream_of(genesis: bytes, partition: int) -> bytes:
    """Return the ID of a partition's history."""
    return sha256(b"finality/stream/1" + _number(partition, 4) + genesis).digest()


def chain_start(stream: bytes) -> bytes:
    """Chain value at index 0."""
    return sha256(b"finality/chain/1" + stream).digest()


def extend_chain(
    stream: bytes, index: int, before: bytes, position: int, ordinal: int, version: int, entry: bytes
) -> bytes:
    """Chain value at `index`."""
    place = _PLACE(position, ordinal, version)
    hashed = sha256(b"finality/entry/1" + entry).digest()
    return sha256(b"".join((b"finality/chain/1", stream, _INDEX(index), before, place, hashed))).digest()


def extend_input(
    before: bytes, position: int, key: bytes | None, value: bytes | None, headers: Sequence[tuple[str, bytes | None]]
) -> bytes:
    """Return the rolling input hash after one more record. `headers` must not include the copy header."""
    packed = b"".join(
        [_number(len(name.encode()), 4) + _size(body) + name.encode() + (body or b"") for name, body in headers]
    )
    sizes = _number(len(headers), 4) + _size(key) + _size(value) + _number(len(packed), 4)
    body = packed + (key or b"") + (value or b"")
    return sha256(b"finality/input/1" + before + _number(position, 8) + sizes + body).digest()


def _size(part: bytes | None) -> bytes:
    return b"\xff\xff\xff\xff" if part is None else _number(len(part), 4)


def digest_of(items: Iterable[bytes]) -> tuple[str, int]:
    """Digest over all items of a state, and their number."""
    total = ItemSum()
    for item in items:
        total.change(None, item)
    return total.digest()


class ItemSum:
    """The sum of the hashes of a state's items."""

    def __init__(self) -> None:
        self._total = 0
        self._count = 0

    def change(self, before: bytes | None, after: bytes | None) -> None:
        """Replace an item. None stands for an item that does not exist."""
        for sign, item in ((-1, before), (1, after)):
            if item is not None:
                self._total += sign * int.from_bytes(shake_128(b"finality/item/1" + item).digest(256), "big")
                self._count += sign

    def digest(self) -> tuple[str, int]:
        """Return the digest over the items, and their number."""
        return sha256((self._total % 2**2048).to_bytes(256, "big")).hexdigest(), self._count

"""Verifies the Ed25519 signatures of votes. This module wraps the cryptography library for that purpose.

Without signatures, readers trust the leader's list of voters in a certificate. If a site's voters have public keys,
every reader checks that each listed voter signed exactly this fact, so one faulty leader cannot fake a quorum. The keys
are stored in the log (in the genesis record and in voters commands), so all readers use the same ones.

The fold and the refold share this module, as they share the CEL engine, and it imports nothing else from Finality. The
library is optional (`pip install 'finality[signatures]'`) and is imported only if keys are configured.
"""

from __future__ import annotations

from functools import lru_cache
from struct import pack
from typing import Any

_TAG = b"finality/vote/1"


def statement(stream: bytes, index: int, chain: bytes, position: int, input_chain: bytes) -> bytes:
    """Return the bytes that a voter signs: tag, stream, index (8 bytes), chain hash, position (8 bytes), input hash."""
    return _TAG + stream + pack(">Q", index) + chain + pack(">Q", position) + input_chain


def is_key(text: str) -> bool:
    """Whether the text is a public key in the log's format: 64 lower-case hex digits."""
    return len(text) == 64 and not text.strip("0123456789abcdef")


@lru_cache(4_000)
def is_signed(key: str, signature: str, message: bytes) -> bool:
    """Whether `signature` (128 hex digits) is valid for the message and the public key (64 hex digits).

    Raises `ModuleNotFoundError` if the cryptography library is not installed.
    """
    try:
        found = bytes.fromhex(signature)
    except ValueError:
        return False
    if len(found) != 64 or found.hex() != signature:
        return False
    from cryptography.exceptions import InvalidSignature

    try:
        _public(key).verify(found, message)
    except InvalidSignature, ValueError:
        return False
    return True


@lru_cache(1_000)
def _public(key: str) -> Any:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    return Ed25519PublicKey.from_public_bytes(bytes.fromhex(key))

"""The position up to which the job index has read a partition of the certified log."""

from __future__ import annotations

import msgspec

from finality.core.log.accept_blocks import LogTip


class Checkpoint(msgspec.Struct, frozen=True):
    """The next offset to read, and the log's hash-chain position there.

    `build` is always "". It belongs to the stored format of the index.
    """

    build: str
    offset: int
    tip: LogTip


_decoder = msgspec.json.Decoder(Checkpoint)
_encoder = msgspec.json.Encoder()


def encode_checkpoint(mark: Checkpoint) -> bytes:
    """Encode a checkpoint for storage."""
    return _encoder.encode(mark)


def decode_checkpoint(text: bytes, stream: bytes) -> Checkpoint | None:
    """Decode a stored checkpoint. Return None if it is invalid, or from another history than `stream`."""
    try:
        mark = _decoder.decode(text)
    except msgspec.DecodeError, ValueError:
        return None
    return mark if mark.tip.stream == stream else None

"""Decodes the files that users write, and the records of their jobs.

`json.detect_encoding` recognizes UTF-8, UTF-16 and UTF-32 by a byte order mark, or by the zero bytes at the start.
"""

from __future__ import annotations

import json
from pathlib import Path

from finality.core.errors import UsageError

MAX_BYTES = 4 << 20


class NotText(UsageError):
    """A file is binary or has another encoding. `line` is the first line that shows it."""

    reason = "is not text in UTF-8 or UTF-16"
    suggestion = "save it as UTF-8, or use another file"

    def __init__(self, where: object, text_before: str) -> None:
        self.line = text_before.count("\n") + 1
        super().__init__(f"{where}:{self.line}: the file {self.reason}; {self.suggestion}")


def read_text_file(path: Path | str) -> str:
    """Read a file as `decode_file` does. Raises `OSError`, and `UsageError` if it is too large or is not text."""
    with open(path, "rb") as file:
        content = file.read(MAX_BYTES + 1)
    if len(content) > MAX_BYTES:
        raise UsageError(f"{path} is larger than {MAX_BYTES >> 20} MiB; use a smaller file")
    return decode_file(content, path)


def decode_file(content: bytes, where: object) -> str:
    """Return a file's text with LF line endings. `where` names the file in messages. Raises `NotText`."""
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeDecodeError as error:
        raise NotText(where, error.object[: error.start].decode(error.encoding, "replace")) from None
    if "\0" in text:  # Binary content can happen to decode.
        raise NotText(where, text.partition("\0")[0])
    return text.replace("\r\n", "\n").replace("\r", "\n")


def record_codec(head: bytes) -> tuple[str, str]:
    """Return the encoding of records that start with `head`, and an error handler with which any bytes decode.

    Each invalid byte of UTF-8 becomes a lone surrogate, so that it can be restored.
    """
    encoding = json.detect_encoding(head)
    if encoding.endswith(("-be", "-le")):
        # Records in UTF-8 can also start with zero bytes: a schema registry's header, or the gap in a truncated log.
        start = head[:8].decode(encoding, "replace")[:2]
        if len(start) < 2 or not all("\0" < char <= "\xff" for char in start):
            encoding = "utf-8"
    return encoding, "surrogateescape" if encoding.startswith("utf-8") else "replace"


def decode_record(value: bytes) -> str:
    """Decode any bytes, so that a stray byte costs no more than one character."""
    return value.decode(*record_codec(value))

"""Splits a file into records, as they would appear on a Kafka topic: lines, or JSON documents in any layout.

A JSON file may contain one document per line, one multi-line document, concatenated documents (as printed by `kubectl
get -w -o json` and paged API calls), an array of documents, or YAML. Blank lines, commas and the brackets of an
enclosing array are ignored, so each array entry is a record. A malformed or truncated document ends at the first line
that no comma joins to it. Reading resumes there, so that every valid record is still read.

An API response may wrap its records in a list, and the source passes the names of such fields. An entry of a `pages`
field is a record by itself, while an entry of a `lists` field needs the enclosing document. Both are yielded one entry
at a time, because a whole list may exceed the broker's message size limit.

Source: RFC 7464 (record separators), ndjson.org; the JSON output of kubectl and of the GitHub command line.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from io import BufferedIOBase
from itertools import accumulate
from json import JSONDecodeError, JSONDecoder
from pathlib import Path
from typing import Any

import msgspec

from finality.core.errors import UsageError
from finality.sources.base import Reading
from finality.sources.reading.input_file import InputFile, fetch
from finality.sources.reading.limits import MAX_BYTES, MAX_FILE_BYTES, size_text
from finality.sources.reading.unsupported_formats import shown_path
from finality.sources.reading.yaml_documents import is_yaml, read_yaml

_BLANK = b" \t\r\n\x00\x1a\x1e"
_OUTSIDE = _BLANK + b"[],"  # bytes that may appear between the records of an array
_BETWEEN = re.compile(r"[\s,\[\]\x1a\x1e\x00\ufeff]*")
# Ends at the closing quote, or at the end of the text: every opening quote matches, so that time stays linear.
_QUOTED = re.compile(rb'"(?:[^"\\]++|\\.)*+(?:"|\\?\Z)', re.DOTALL)
_JSON_START = re.compile(rb'[\s\x1a\x1e]*+[][{},:"]')
_KEPT = 512  # Enclosing fields of up to this many bytes are always copied to each list entry.
_REPEATED = 16 << 20  # A longer field is copied only if all its copies fit into this many bytes.
_scan = JSONDecoder().raw_decode
_array = msgspec.json.Decoder(list[msgspec.Raw])
_object = msgspec.json.Decoder(dict[str, msgspec.Raw])
_any = msgspec.json.Decoder(msgspec.Raw)


def read_lines(path: Path, skip_blank: bool = True) -> Iterator[Reading]:
    """Yield the lines of a file without line endings. A line over the size limit is truncated and carries an error.

    Raises `DependencyError` if the file cannot be opened, and `UsageError` for an unsupported compression or archive
    format.
    """
    file = _opened(path)
    with file.content() as content:
        for number, line, size in _lines(file, content, MAX_BYTES):
            line = line.rstrip(b"\r\n")
            if (line and not line.isspace()) or not skip_blank:
                yield Reading(line, (), f"{path.name}:{number}", too_large(size))


def read_json(path: Path, pages: Sequence[str] = (), lists: Sequence[str] = ()) -> Iterator[Reading]:
    """Yield the records of a JSON or YAML file, as the module docstring describes.

    Raises the same errors as `read_lines`, and `UsageError` for a document larger than `MAX_FILE_BYTES`.
    """
    names = [f'"{name}"'.encode() for name in (*pages, *lists)]
    for reading in _opened(path).shared(_documents):
        if any(name in reading.value for name in names):
            yield from _entries(reading, pages, lists)
        else:
            yield reading


def read_documents(path: Path, limit: int) -> Iterator[Reading]:
    """Like `read_json`, with a lower limit on the bytes of one document."""
    return _documents(_opened(path), limit)


def _opened(path: Path) -> InputFile:
    if isinstance(path, InputFile):
        return path
    file = InputFile(path)
    file.settle()
    return file


def _lines(file: InputFile, content: BufferedIOBase, limit: int) -> Iterator[tuple[int, bytes, int]]:
    """Yield the number, content and full size of each line. A line that is too long is counted, but cut short.

    Only a line that can be a part of a JSON document may be longer than a record, up to `limit`.
    """
    number = 0
    first_limit = min(limit, MAX_BYTES)
    while line := fetch(file, lambda: content.readline(first_limit + 2)):
        number += 1
        if len(line) > first_limit and not line.endswith(b"\n"):
            yield number, *_rest_of_line(file, content, line, limit if _JSON_START.match(line) else 0)
        else:
            yield number, line, len(line)


def _rest_of_line(file: InputFile, content: BufferedIOBase, start: bytes, limit: int) -> tuple[bytes, int]:
    """Return a line with its size, or only its start if it is longer than `limit`."""
    parts = [start]
    size = len(start)
    while more := fetch(file, lambda: content.readline(1 << 20)):
        size += len(more)
        parts.append(more)
        if size > limit + 2:
            del parts[1:]
        if more.endswith(b"\n"):
            break
    return b"".join(parts), size


def too_large(size: int) -> str:
    """Return why a record of this size is rejected, or "" if it is within the limit."""
    return f"{size_text(size)}, at most {size_text(MAX_BYTES)} a record" if size > MAX_BYTES + 1 else ""


class _Open:
    """Accumulates a multi-line document. `depth` counts the unclosed brackets, and is 0 if no document is open."""

    def __init__(self) -> None:
        self.depth = self.size = self.number = 0
        self.parts: list[bytes] = []

    def add(self, part: bytes, number: int) -> None:
        """Append a line."""
        if not self.parts:
            self.number = number
        bare = _QUOTED.sub(b"", part)
        self.depth += bare.count(b"{") + bare.count(b"[") - bare.count(b"}") - bare.count(b"]")
        self.size += len(part) + 1
        self.parts.append(part)

    def goes_on(self, part: bytes) -> bool:
        """Return whether the line can continue the document. Two values need a comma or colon between them."""
        return self.parts[-1][-1:] in b"{[,:" or part[:1] in b"}],:"

    def take(self) -> bytes:
        """Return the accumulated document and reset the buffer."""
        whole = b"\n".join(self.parts)
        self.parts.clear()
        self.depth = self.size = 0
        return whole


def _documents(file: InputFile, limit: int = 0) -> Iterator[Reading]:
    """Yield the documents of a file, however they are split across lines."""
    limit = limit or MAX_FILE_BYTES
    with file.content() as content:
        begun = False
        document = _Open()
        for number, line, size in _unframed(_lines(file, content, limit)):
            if size > MAX_BYTES + 1 and not _JSON_START.match(line):
                yield from _broken(document, file.name) if document.parts else ()
                yield Reading(line[:_KEPT], (), f"{file.name}:{number}", too_large(size))
                continue
            if size > max(limit, len(line)) and _JSON_START.match(line):
                raise UsageError(_no_end(file, limit))
            part = line.strip(_BLANK)
            if not part or (not begun and part[:1] == b"#"):
                continue
            if not begun and is_yaml(part):
                yield from read_yaml(file, b"\n" * (number - 1) + line, content)
                return
            begun = True
            if document.parts and not document.goes_on(part):
                yield from _broken(document, file.name)
            if not document.parts:
                if part[:1] not in b"{[]," or (part[:1] == b"{" and _is_json(part)):
                    yield Reading(part, (), f"{file.name}:{number}")
                    continue
                if part[:1] == b"[" and (entries := _array_of(part)) is not None:
                    for place, entry in enumerate(entries):
                        yield Reading(bytes(entry), (), f"{file.name}#{place}")
                    continue
                part = part.lstrip(_OUTSIDE)
                if not part:
                    continue
            document.add(part, number)
            if document.size + size > limit:
                raise UsageError(_no_end(file, limit))
            if document.depth <= 0:
                number = document.number
                yield from _split(document.take(), file.name, number)
        if document.parts:
            yield from _broken(document, file.name)


def _unframed(lines: Iterator[tuple[int, bytes, int]]) -> Iterator[tuple[int, bytes, int]]:
    """Strip the five-byte prefix (a zero and the schema ID) that Confluent's serializers put before JSON.

    A byte of the schema ID may be a newline.
    """
    begun = b""
    for number, line, size in lines:
        if begun or line[0] == 0:
            whole = begun + line
            begun = b""
            if whole.startswith(b"\0\0") and len(whole) <= 5:
                begun = whole
                continue
            if whole.startswith(b"\0\0") and whole[5:6] in (b"{", b"["):
                line = whole[5:]
        yield number, line, size


def _no_end(file: InputFile, most: int) -> str:
    limit = size_text(most)
    size = size_text(file.plain_size) if file.plain_size > most else f"more than {limit}"
    return (
        f"{shown_path(file)}: a single document of {size} exceeds the limit of {limit}; write one record per line, "
        "for example with jq -c '.items[]' FILE"
    )


def _is_json(value: bytes) -> bool:
    try:
        _any.decode(value)
    except msgspec.DecodeError, RecursionError, UnicodeDecodeError:
        return False
    return True


def _array_of(value: bytes) -> list[msgspec.Raw] | None:
    try:
        return _array.decode(value)
    except msgspec.DecodeError, RecursionError, UnicodeDecodeError:
        return None


def _broken(document: _Open, name: str) -> Iterator[Reading]:
    """Salvage an unterminated document: yield each line that is a complete record, and the text between those lines."""
    number = document.number
    rest: list[bytes] = []
    for place, part in enumerate(document.take().split(b"\n"), number):
        alone = part.rstrip(_OUTSIDE)
        if part[:1] != b"{" or not _is_json(alone):
            rest.append(part)
            continue
        if rest:
            yield from _split(b"\n".join(rest), name, place - len(rest))
            rest.clear()
        yield Reading(alone, (), f"{name}:{place}")
    if rest:
        yield from _split(b"\n".join(rest), name, number)


def _split(whole: bytes, name: str, line: int) -> Iterator[Reading]:
    """Split a text into one or more documents. A malformed one extends to where the next one appears to begin."""
    alone = whole.rstrip(_OUTSIDE)
    if _is_json(alone):
        yield Reading(alone, (), f"{name}:{line}")
        return
    text = whole.decode("utf-8", "surrogateescape")
    place = counted = 0
    while True:
        match = _BETWEEN.match(text, place)
        place = match.end() if match else place
        if place == len(text):
            return
        line += text.count("\n", counted, place)
        counted = place
        try:
            _, end = _scan(text, place)
        except JSONDecodeError as error:
            end = text.find("}{", error.pos) + 1 or len(text)
        except RecursionError:
            end = len(text)  # The nesting is too deep, which the source reports when it maps the record.
        yield Reading(text[place:end].encode("utf-8", "surrogateescape").rstrip(), (), f"{name}:{line}")
        place = end


def _shortened(field: msgspec.Raw, most: int) -> msgspec.Raw | None:
    """Return a field if it has at most this many bytes. A longer object keeps its shortest members, and any other value
    gives None.
    """
    if len(memoryview(field)) <= most:
        return field
    try:
        members = _object.decode(field)
    except msgspec.DecodeError, RecursionError, UnicodeDecodeError:
        return None
    sizes = {name: len(name) + len(memoryview(value)) for name, value in members.items()}
    names = sorted(sizes, key=sizes.__getitem__)
    totals = accumulate(sizes[name] + len('"":,') for name in names)
    kept = {name: members[name] for name, total in zip(names, totals, strict=True) if total <= most}
    return msgspec.Raw(msgspec.json.encode(kept)) if kept else None


def _entries(reading: Reading, pages: Sequence[str], lists: Sequence[str]) -> Iterator[Reading]:
    """Yield one record per entry of the document's list, or the document itself if there is nothing to split."""
    try:
        box: dict[str, Any] = _object.decode(reading.value)
    except msgspec.DecodeError, RecursionError, UnicodeDecodeError:
        box = {}
    name = next((name for name in (*pages, *lists) if bytes(memoryview(box.get(name, b""))[:1]) == b"["), "")
    entries = _array.decode(box.pop(name)) if name else []
    if len(entries) < (1 if name in pages else 2):
        yield reading
        return
    most = max(_KEPT, _REPEATED // len(entries))
    around = {other: kept for other, part in box.items() if (kept := _shortened(part, most)) is not None}
    for place, part in enumerate(entries):
        value = bytes(part) if name in pages else msgspec.json.encode({**around, name: [part]})
        yield Reading(value, (), f"{reading.where}#{place}")

"""The records of a file, as a topic would carry them: lines, or JSON documents however they are laid out.

A JSON file may hold one document a line, one over many lines, several one behind the other (as `kubectl get -w -o json`
and paged API calls print them), an array of them, or YAML. Blank lines, commas and the brackets of an array around
documents mean nothing: the entries of an array are records. A document that is broken or cut off ends where no comma
joins it to the next line; reading goes on there, so that each sound record still counts.

An answer of an API may wrap its records in a list, and a source says under which names: `pages` where each entry is a
record by itself, `lists` where an entry needs the document around it. Both are given entry by entry, for a broker takes
no message as long as a list may be.

Source: RFC 7464 (record separators), ndjson.org; the JSON output of kubectl and of the GitHub command line.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from io import BufferedIOBase
from json import JSONDecodeError, JSONDecoder
from pathlib import Path
from typing import Any

import msgspec

from finality.core.errors import UsageError
from finality.sources.base import Reading
from finality.sources.reading.input_file import InputFile, fetch
from finality.sources.reading.limits import MAX_BYTES, MAX_FILE_BYTES, size_text
from finality.sources.reading.other_forms import shown_path
from finality.sources.reading.yaml_documents import is_yaml, read_yaml

__all__ = ["read_documents", "read_json", "read_lines"]

_BLANK = b" \t\r\n\x00\x1a\x1e"
_OUTSIDE = _BLANK + b"[],"  # between the records of an array
_BETWEEN = re.compile(r"[\s,\[\]\x1a\x1e\x00\ufeff]*")
# Ends at the closing quote, or at the end of the text: every opening quote matches, so that time stays linear.
_QUOTED = re.compile(rb'"(?:[^"\\]++|\\.)*+(?:"|\\?\Z)', re.DOTALL)
_KEPT = 512  # bytes of a member that is repeated around each entry of any list
_REPEATED = 16 << 20  # bytes that one longer member may take, around all entries together
_scan = JSONDecoder().raw_decode
_array = msgspec.json.Decoder(list[msgspec.Raw])
_object = msgspec.json.Decoder(dict[str, msgspec.Raw])
_any = msgspec.json.Decoder(msgspec.Raw)


def read_lines(path: Path, skip_blank: bool = True) -> Iterator[Reading]:
    """The lines of a file without their ends. One over the limit is yielded cut, with its fault.

    Raises `DependencyError` when the file cannot be opened, `UsageError` when it is packed in a way that is not read.
    """
    file = _opened(path)
    with file.content() as content:
        for number, line, size in _lines(file, content, MAX_BYTES):
            line = line.rstrip(b"\r\n")
            if (line and not line.isspace()) or not skip_blank:
                yield Reading(line, (), f"{path.name}:{number}", _too_large(size))


def read_json(path: Path, pages: Sequence[str] = (), lists: Sequence[str] = ()) -> Iterator[Reading]:
    """The records of a JSON or YAML file, see above. Errors as `read_lines`, and `UsageError` for a document over the
    limit of a file."""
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
    """Number, content and true size of each line; what is over the limit is counted and dropped."""
    number = 0
    while line := fetch(file, lambda: content.readline(limit + 2)):
        number += 1
        size, end = len(line), line[-1:]
        while size > limit and end != b"\n" and (more := fetch(file, lambda: content.readline(1 << 20))):
            size, end = size + len(more), more[-1:]
        yield number, line, size


def _too_large(size: int) -> str:
    return f"{size_text(size)}, at most {size_text(MAX_BYTES)} a record" if size > MAX_BYTES + 1 else ""


class _Open:
    """A document that goes on over the next lines. depth: of brackets that are not closed yet; 0 = none is open."""

    def __init__(self) -> None:
        self.depth = self.size = self.number = 0
        self.parts: list[bytes] = []

    def add(self, part: bytes, number: int) -> None:
        """One more line."""
        if not self.parts:
            self.number = number
        bare = _QUOTED.sub(b"", part)
        self.depth += bare.count(b"{") + bare.count(b"[") - bare.count(b"}") - bare.count(b"]")
        self.size += len(part) + 1
        self.parts.append(part)

    def goes_on(self, part: bytes) -> bool:
        """False for a line that cannot follow: between two values stands a comma, at the one end or the other."""
        return self.parts[-1][-1:] in b"{[,:" or part[:1] in b"}],:"

    def take(self) -> bytes:
        """All of it; then none is open."""
        whole = b"\n".join(self.parts)
        self.parts.clear()
        self.depth = self.size = 0
        return whole


def _documents(file: InputFile, limit: int = 0) -> Iterator[Reading]:
    """The documents of a file, whatever lines they stand on."""
    limit = limit or MAX_FILE_BYTES
    with file.content() as content:
        begun = False
        document = _Open()
        for number, line, size in _unframed(_lines(file, content, limit)):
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
    """Lines without the five bytes that Confluent's serializers put before JSON: a zero and the schema's id. One of the
    id's bytes may be a line break."""
    begun = b""
    for number, line, size in lines:
        if begun or line[0] == 0:
            whole, begun = begun + line, b""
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
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        return False
    return True


def _array_of(value: bytes) -> list[msgspec.Raw] | None:
    try:
        return _array.decode(value)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        return None


def _broken(document: _Open, name: str) -> Iterator[Reading]:
    """What was begun and has no end: the lines in it that are records by themselves, and what lies between them."""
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
    """The records of a text: one document, or several. What is broken goes on to where the next one seems to begin."""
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
            end = len(text)  # deeper than any record: whoever maps it says so
        yield Reading(text[place:end].encode("utf-8", "surrogateescape").rstrip(), (), f"{name}:{line}")
        place = end


def _entries(reading: Reading, pages: Sequence[str], lists: Sequence[str]) -> Iterator[Reading]:
    """The records of a list in a document, or the document as it is."""
    try:
        box: dict[str, Any] = _object.decode(reading.value)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        box = {}
    name = next((name for name in (*pages, *lists) if bytes(memoryview(box.get(name, b""))[:1]) == b"["), "")
    entries = _array.decode(box.pop(name)) if name else []
    if len(entries) < (1 if name in pages else 2):
        yield reading
        return
    most = max(_KEPT, _REPEATED // len(entries))
    around = {other: part for other, part in box.items() if len(memoryview(part)) <= most}
    for place, part in enumerate(entries):
        value = bytes(part) if name in pages else msgspec.json.encode({**around, name: [part]})
        yield Reading(value, (), f"{reading.where}#{place}")

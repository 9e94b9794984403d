"""Saves every record of a drill's topics next to its report, and reads them back to compute its metrics.

There is one file for each topic and site; see `docs/internals/DRILL-REPORT.md`. Writing and reading both stream one
record at a time.
"""

from __future__ import annotations

import gzip
import json
from collections.abc import Iterable, Iterator, Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from finality.core.names import Names
from finality.core.records import Headers, Record
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import describe, end_offsets, read_to_end
from finality.kafka.setup.whole_namespace import topic_names

_KINDS = ("control", "input", "log", "raw", "outcomes")
_encoder = msgspec.json.Encoder()


def _text(content: bytes | None) -> str | None:
    return None if content is None else content.decode("latin-1")


def _bytes(text: str | None) -> bytes | None:
    return None if text is None else text.encode("latin-1")


class Written(NamedTuple):
    """The number of lines written, and their size in bytes before compression."""

    lines: int = 0
    size: int = 0


def write_rows(path: Path, rows: Iterable[Any]) -> Written:
    """Write one JSON value a line, gzipped."""
    path.parent.mkdir(parents=True, exist_ok=True)
    count = size = 0
    with gzip.GzipFile(path, "wb", compresslevel=3, mtime=0) as file:
        for row in rows:
            size += file.write(_encoder.encode(row) + b"\n")
            count += 1
    return Written(count, size)


def row_of(record: Record) -> Any:
    """Convert a record to a row of a raw file."""
    headers = [(name, _text(content)) for name, content in record.headers]
    return record.partition, record.offset, record.timestamp, _text(record.key), _text(record.value), headers


def keep_topics(settings: KafkaSettings, names: Names, folder: Path) -> dict[str, str]:
    """Save a namespace's topics at a site. Return their IDs by name without the namespace. Empty ones get no file."""
    ids = {}
    prefix = f"{names.namespace}."
    for topic in topic_names(settings, prefix):
        short = topic.removeprefix(prefix)
        if short.partition(".")[0] not in _KINDS:
            continue
        ends = end_offsets(settings, topic, isolation="read_committed")
        ids[short] = describe(settings, topic)[0]
        if any(ends.values()):
            write_rows(folder / f"{short}.ndjson.gz", committed_rows(settings, topic, {}, ends))
    return ids


def committed_rows(
    settings: KafkaSettings, topic: str, starts: Mapping[int, int], ends: Mapping[int, int]
) -> Iterator[Any]:
    """Yield the rows of a topic's committed records up to `ends`, from `starts` or else from offset 0."""
    for partition, end in sorted(ends.items()):
        start = starts.get(partition, 0)
        if start < end:
            yield from map(row_of, read_to_end(settings, topic, partition, start, "read_committed", upto=end))


def hashes_of(folder: Path) -> dict[str, str]:
    """SHA-256 of each raw file, by its path in the report's folder."""
    return {
        path.relative_to(folder).as_posix(): sha256(path.read_bytes()).hexdigest()
        for path in sorted((folder / "raw").rglob("*"))
        if path.is_file()
    }


class Raw:
    """Reads the topic dumps and other files in a report's `raw/` folder."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder / "raw"

    def has(self, name: str) -> bool:
        """Whether a file that belongs to no site was saved."""
        return (self._folder / name).exists()

    def sites(self) -> list[str]:
        """Return the sites whose records were saved."""
        return sorted(path.name for path in self._folder.iterdir() if path.is_dir())

    def topics(self, site: str, kind: str) -> list[str]:
        """Return the sorted names of a site's saved topics of one kind, such as `input` or `log`."""
        found = (path.name.removesuffix(".ndjson.gz") for path in (self._folder / site).glob("*.ndjson.gz"))
        return sorted(name for name in found if name.partition(".")[0] == kind)

    def rows(self, site: str, name: str) -> Iterator[Any]:
        """The JSON value of each line of a file. There are none if the file is missing."""
        path = self._folder / site / name
        if path.exists():
            with gzip.open(path, "rb") as file:
                yield from map(json.loads, file)

    def records(self, site: str, topic: str) -> Iterator[Record]:
        """All records of a topic, by partition and offset."""
        for partition, offset, timestamp, key, value, headers in self.rows(site, f"{topic}.ndjson.gz"):
            pairs: Headers = [(name, _bytes(content)) for name, content in headers]
            yield Record(partition, offset, _bytes(key), _bytes(value), pairs, timestamp)

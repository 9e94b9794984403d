"""What only the old site's input holds behind the place where two histories part, and what became of each record.

A record is known by where its writer read it: topic, partition, offset, and which of the events that this record gave.
The new site's ingest reads the old site's sources from there on and so gives the same record again. Whether that one
counted is decided as its fold does it: each source partition has a mark, and only what follows on it is new.

| fate | the new site |
| --- | --- |
| OFFERED | has it, at `position` |
| REPEAT | had it before, at `position`, 0 where that is long ago: the old site had it twice |
| OPEN | does not have it yet |
| TICK | needs no clock record of another site |
| COMMAND | has a command that says the same, or a later one on the same matter: (epoch, number) |

Pure. It holds one record of either site at a time, and of the orphans a list without their bytes, up to a length: a
site that was cut off may have gone on for hours. Those behind are counted, by the marks that the new site came to.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from hashlib import sha256

import msgspec

from finality.core.errors import Rejected
from finality.core.log.copying import InputTail
from finality.core.log.packs import single_records
from finality.core.log.source_places import Marks, move_mark
from finality.core.records import (
    COMMAND,
    COPY,
    EVENT,
    KIND,
    REJECTED,
    SOURCE,
    TICK,
    Coordinate,
    Headers,
    Record,
    decode_copy,
    decode_place,
)
from finality.site.fork.partition import Partition

__all__ = ["FATES", "Beyond", "Orphan", "find_earlier", "orphans_of"]

FATES = ("OFFERED", "REPEAT", "OPEN", "TICK", "COMMAND")

_NOWHERE = Coordinate(-1, -1)
_CHUNK, _CHUNKS = 10_000, 10  # how far back an earlier copy is looked for

Source = tuple[tuple[str, int], Coordinate]


class Orphan(msgspec.Struct, gc=False):
    """One record. counted: the old site had accepted it; else it lay behind that site's end. at: ms.

    source: where it was read, None for what no source gave. position: at the new site, 0 = none or not known. command:
    see the table. value: of a command only.
    """

    partition: int
    offset: int
    kind: str
    job: str
    length: int
    sha256: str
    at: int
    counted: bool
    source: Source | None
    fate: str = "OPEN"
    position: int = 0
    command: tuple[int, int] | None = None
    value: bytes = b""


class _Job(msgspec.Struct):
    job: str = ""


_job_decoder = msgspec.json.Decoder(_Job)


def orphans_of(
    inputs: Partition, tail: InputTail, start: int, keep: Callable[[Orphan, Record], None]
) -> Iterator[Orphan]:
    """The records of the old site from an offset on. tail: acceptance there. keep: sees each with its bytes.

    Copies are left out: they come from the new site. So are records without a kind, which no service writes.
    """
    for whole in inputs.read(start, inputs.end):
        counted = not tail.take(whole)
        for record in single_records((whole,)):
            orphan = _orphan_of(record, counted)
            if orphan is not None:
                keep(orphan, record)
                yield orphan


def _orphan_of(record: Record, counted: bool) -> Orphan | None:
    headers = dict(record.headers)
    kind = headers.get(KIND) or b""
    if COPY in headers or kind not in (EVENT, REJECTED, TICK, COMMAND):
        return None
    value = record.value or b""
    return Orphan(
        record.partition,
        record.offset,
        kind.decode(),
        _job_of(value) if kind == EVENT else "",
        len(value),
        sha256(value).hexdigest(),
        record.timestamp,
        counted,
        _source_of(record.headers),
        fate="TICK" if kind == TICK else "OPEN",
        value=value if kind == COMMAND else b"",
    )


def _job_of(value: bytes) -> str:
    try:
        return _job_decoder.decode(value).job
    except (msgspec.DecodeError, UnicodeDecodeError):
        return ""


def _source_of(headers: Headers) -> Source | None:
    content = next((content for name, content in headers if name == SOURCE), None)
    try:
        place, at, _ = decode_place(content or b"")
    except Rejected:
        return None
    return place, at


class Beyond:
    """All orphans of a partition. listed: the first `most`, and every command. counted: how many the old site had
    accepted, last_at: when the last of these came, ms. sourced: how many a source gave. fates: how many of each, once
    `settle` was called."""

    def __init__(self, inputs: Partition, most: int) -> None:
        self.listed: list[Orphan] = []
        self.counted = self.sourced = 0
        self.last_at = -1
        self.fates: Counter[str] = Counter()
        self._inputs = inputs
        self._most = most
        self._reach: Marks = {}  # how far each source partition goes
        self._rest = inputs.end  # offset of the first one that is not listed
        self._listed = -1  # offset of the last one that is

    def add(self, orphan: Orphan) -> None:
        """Take the next one."""
        self.counted += orphan.counted
        self.last_at = max(self.last_at, orphan.at if orphan.counted else -1)
        if orphan.source is not None:
            self.sourced += 1
            place, at = orphan.source
            self._reach[place] = max(at, self._reach.get(place, at))
        if orphan.value or orphan.offset == self._listed:  # a pack is listed as a whole
            self.listed.append(orphan)
        elif self._rest == self._inputs.end and len(self.listed) < self._most:
            self.listed.append(orphan)
            self._listed = orphan.offset
        else:
            self._rest = min(self._rest, orphan.offset)

    def find_fates(self, marks: Marks, inputs: Partition, tail: InputTail, start: int) -> None:
        """What became of those that a source gave. marks: of the new site's fold where the histories part.

        inputs, tail, start: of the new site, behind its epoch command. It is read no further than it takes.
        """
        wanted: dict[Source, list[Orphan]] = {}
        for orphan in self.listed:
            if orphan.source is None:
                continue
            place, at = orphan.source
            if place in marks and at <= marks[place]:
                orphan.fate = "REPEAT"
            else:
                wanted.setdefault(orphan.source, []).append(orphan)
        is_all = self._rest == self._inputs.end
        late = {} if is_all else {place: at for place, at in self._reach.items() if at > marks.get(place, _NOWHERE)}
        now = dict(marks)
        for whole in inputs.read(start, inputs.end) if wanted or late else ():
            for record in () if tail.take(whole) else single_records((whole,)):
                source = move_mark(record.headers, now)
                if source is None:
                    continue
                for orphan in wanted.pop(source, ()):
                    orphan.fate, orphan.position = "OFFERED", tail.place
                if late.get(source[0], _NOWHERE) <= source[1]:
                    late.pop(source[0], None)
            if not wanted and not late:
                break
        self._count_rest(marks, now)

    def _count_rest(self, before: Marks, now: Marks) -> None:
        """Fates of those that are not listed. before, now: marks of the new site."""
        for record in single_records(self._inputs.read(self._rest, self._inputs.end)):
            headers = dict(record.headers)
            kind = headers.get(KIND)
            if COPY in headers or kind not in (EVENT, REJECTED, TICK):
                continue
            source = _source_of(record.headers)
            if kind == TICK or source is None:
                self.fates["TICK" if kind == TICK else "OPEN"] += 1
                continue
            place, at = source
            had, has = (at <= marks.get(place, _NOWHERE) for marks in (before, now))
            self.fates["REPEAT" if had else "OFFERED" if has else "OPEN"] += 1

    def settle(self) -> None:
        """Count the listed ones, too."""
        self.fates.update([orphan.fate for orphan in self.listed])


def find_earlier(orphans: Iterable[Orphan], inputs: Partition, before: int) -> None:
    """Look for what the new site had before: where a repeat was first, and commands that lay twice.

    inputs: of the new site. before: offset of its epoch command.
    """
    wanted: dict[Source | bytes, list[Orphan]] = {}
    for orphan in orphans:
        if orphan.fate == "REPEAT" and orphan.source is not None:
            wanted.setdefault(orphan.source, []).append(orphan)
        elif orphan.fate == "OPEN" and orphan.value:
            wanted.setdefault(orphan.value, []).append(orphan)
    for _ in range(_CHUNKS):
        first = max(inputs.start, before - _CHUNK)
        for record in single_records(inputs.read(first, before)) if wanted else ():
            mark = decode_copy(next((content for name, content in record.headers if name == COPY), None))
            known = _source_of(record.headers) or record.value or b""
            for orphan in wanted.pop(known, ()) if mark is not None else ():
                orphan.fate, orphan.position = "REPEAT", mark.position if mark is not None else 0
        before = first

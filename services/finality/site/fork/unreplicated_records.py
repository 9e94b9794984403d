"""Lists the input records that only the old site has after the histories diverge, and whether each was recovered.

A record is identified by its source position: topic, partition, offset, and its ordinal among that source record's
events. The new site's ingest reads the old site's source topics from there on, and so produces the same record again.
Whether it was accepted is decided as in the state machine: each source partition has a mark, and only what follows that
mark is new.

| fate | at the new site |
| --- | --- |
| OFFERED | The record was recovered, at `position`. |
| REPEAT | It is a duplicate of the record at `position`, which is 0 if that was long ago. |
| OPEN | It has not been recovered yet. |
| TICK | It is a clock tick, which another site does not need. |
| COMMAND | An equal or later command on the same subject exists, at (epoch, number). |

A site that was cut off may have run on for hours, so memory is bounded. This holds one record of each site at a time,
and a limited list of orphans without their bytes. Further orphans are only counted, using the marks that the new site
has reached. All I/O goes through the `Partition` objects that are passed in.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from hashlib import sha256

import msgspec

from finality.core.errors import Rejected
from finality.core.log.packs import single_records
from finality.core.log.partition_copy import InputTail
from finality.core.log.source_offsets import Marks, move_mark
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
from finality.site.fork.partition_reader import Partition

FATES = ("OFFERED", "REPEAT", "OPEN", "TICK", "COMMAND")

_NOWHERE = Coordinate(-1, -1)
# These limit how far back an earlier copy is searched for.
_CHUNK = 10_000
_CHUNKS = 10

Source = tuple[tuple[str, int], Coordinate]


class Orphan(msgspec.Struct, gc=False):
    """A record that only the old site has.

    `counted` is true if the old site accepted it. `at` is its timestamp in ms. `source` is its source position, or None
    if it did not come from a source. `position` is its position at the new site, or 0 if it has none or that is
    unknown. `command` belongs to the fate COMMAND, and `value` is kept only for commands.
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
    """Yield the input records that only the old site has (orphans), starting at offset `start`.

    `tail` is the validation state at that offset, and `keep` receives each orphan with its record. Replicated records
    are skipped, because they come from the new site. So are records without a kind, which no service writes.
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
    except msgspec.DecodeError, UnicodeDecodeError:
        return ""


def _source_of(headers: Headers) -> Source | None:
    content = next((content for name, content in headers if name == SOURCE), None)
    try:
        place, at, _ = decode_place(content or b"")
    except Rejected:
        return None
    return place, at


class Beyond:
    """Collects the input records of one partition that only the old site has (orphans).

    `listed` has the first `most` orphans, and every command. `counted` is the number that the old site accepted, and
    `last_at` the time of the last of those in ms. `sourced` is the number that came from a source. `fates` has the
    totals by recovery status once `settle` has been called.
    """

    def __init__(self, inputs: Partition, most: int) -> None:
        self.listed: list[Orphan] = []
        self.counted = self.sourced = 0
        self.last_at = -1
        self.fates: Counter[str] = Counter()
        self._inputs = inputs
        self._most = most
        self._reach: Marks = {}  # The last position of each source partition.
        self._rest = inputs.end  # The offset of the first orphan that is not listed.
        self._listed = -1  # The offset of the last orphan that is listed.

    def add(self, orphan: Orphan) -> None:
        """Add the next record that only the old site has."""
        self.counted += orphan.counted
        self.last_at = max(self.last_at, orphan.at if orphan.counted else -1)
        if orphan.source is not None:
            self.sourced += 1
            place, at = orphan.source
            self._reach[place] = max(at, self._reach.get(place, at))
        if orphan.value or orphan.offset == self._listed:  # A pack is listed as a whole.
            self.listed.append(orphan)
        elif self._rest == self._inputs.end and len(self.listed) < self._most:
            self.listed.append(orphan)
            self._listed = orphan.offset
        else:
            self._rest = min(self._rest, orphan.offset)

    def find_fates(self, marks: Marks, inputs: Partition, tail: InputTail, start: int) -> None:
        """Determine for each unreplicated source record whether the new site has recovered it or already had it.

        `marks` has the new site's last ingested position in each source partition at the point of divergence. `inputs`,
        `tail` and `start` locate the new site's input after its epoch command, which is read only as far as needed.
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
        """Count the unreplicated records that exceed the list's limit, by recovery status.

        `before` and `now` are the new site's last ingested source positions at the point of divergence and at present.
        """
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
        """Add the listed unreplicated records to the totals by recovery status in `fates`."""
        self.fates.update([orphan.fate for orphan in self.listed])


def find_earlier(orphans: Iterable[Orphan], inputs: Partition, before: int) -> None:
    """Search the new site's earlier input for the originals of duplicate events and commands.

    `inputs` is the new site's input, and `before` is the offset of its epoch command.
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

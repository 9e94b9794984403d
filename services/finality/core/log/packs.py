"""Encodes and decodes packs: input records that hold many events of one source partition.

| part | content |
| --- | --- |
| `fn-kind` | `pack` |
| `fn-src` | as on an event record: the first event's source coordinate and its predecessor |
| `fn-steps` | for each further event, its offset minus the previous event's: `N`, or `N.ORDINAL` (default 0) |
| `fn-traces` | each event's `traceparent`, or `-`; present only if a source record had one |
| value | the events, one on each line, encoded as in single records |

A pack is equivalent to its events as single records, each naming the previous one as its predecessor. Code that needs
single events can call `single_records` and ignore packs.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, repeat
from typing import NamedTuple

from msgspec.structs import replace

from finality.accelerator import ACCELERATOR
from finality.core.errors import Rejected
from finality.core.log.arrival_header import ARRIVALS, arrivals_header, read_arrivals
from finality.core.records import (
    EVENT,
    KIND,
    PACK,
    SOURCE,
    TRACE,
    Coordinate,
    Headers,
    Record,
    SourceMark,
    decode_source,
    encode_source,
)

STEPS = "fn-steps"
TRACES = "fn-traces"
_STEP = rb"[0-9]{1,18}(?:\.[0-9]{1,9})?"
_STEPS = re.compile(rb"(?:%b(?: %b)*)?" % (_STEP, _STEP))
_SHORT = {b"%d" % step: step for step in range(1_000)}  # steps that need neither that pattern nor parsing
_WRITTEN = tuple(_SHORT)
_TRACE = re.compile(rb"[!-~]+")
_NO_TRACE = b"-"
_MAX_OFFSET = 10**18  # offsets have at most 18 digits

Place = tuple[int, int]  # as `Coordinate`


class Pack(NamedTuple):
    """The decoded content of a pack, an input record with many events.

    `first` is the first event's source header. `places` and `values` hold each event's source position and bytes.
    `traces` has each event's `traceparent` (b"" for none), or is empty.
    """

    first: SourceMark
    places: Sequence[Place]
    values: Sequence[bytes]
    traces: Sequence[bytes] = ()


class UsualPack(NamedTuple):
    """A pack whose events are in the order of their source records. `last` is the last event's source position."""

    first: SourceMark
    last: Coordinate
    values: Sequence[bytes]


def is_packable_trace(trace: bytes) -> bool:
    """Whether a `traceparent` can be stored in the space-separated `fn-traces` header."""
    return trace != _NO_TRACE and _TRACE.fullmatch(trace) is not None


def encode_pack(pack: Pack) -> tuple[bytes, Headers]:
    """Encode a pack, an input record with many events, as a Kafka value and headers."""
    headers = [(KIND, PACK), (SOURCE, encode_source(pack.first)), *pack_headers(pack.places, pack.traces)]
    return b"\n".join(pack.values), headers


def pack_headers(places: Sequence[Place], traces: Sequence[bytes]) -> list[tuple[str, bytes]]:
    """Encode the source positions and the traces of a pack's events as headers."""
    steps = []
    last = places[0][0]
    for offset, ordinal in places[1:]:
        step = offset - last
        last = offset
        steps.append(b"%d.%d" % (step, ordinal) if ordinal else _WRITTEN[step] if 0 <= step < 1_000 else b"%d" % step)
    headers = [(STEPS, b" ".join(steps))]
    if any(traces):
        headers.append((TRACES, b" ".join([trace or _NO_TRACE for trace in traces])))
    return headers


def read_pack(value: bytes | None, headers: Headers) -> Pack:
    """Decode a pack record. Raises `Rejected` (BAD_PACK) if it is malformed."""
    known = dict(reversed(headers))  # Of duplicate headers, the first one wins.
    steps = known.get(STEPS) or b""
    traces = known.get(TRACES)
    values = (value or b"").split(b"\n")
    try:
        first = decode_source(known.get(SOURCE) or b"")
    except Rejected:
        raise Rejected("BAD_PACK", "its first place is none") from None
    places = _places(first.at, steps) if len(values) == (steps.count(b" ") + 2 if steps else 1) else None
    if places is None:
        raise Rejected("BAD_PACK", "its places are not as many as its events")
    if places[-1][0] >= _MAX_OFFSET:
        raise Rejected("BAD_PACK", "a place is too great")
    if traces is None:
        return Pack(first, places, values)
    parents = traces.split(b" ")
    if len(parents) != len(values):
        raise Rejected("BAD_PACK", "its traces are not as many as its events")
    return Pack(first, places, values, [b"" if trace == _NO_TRACE else trace for trace in parents])


def read_usual_pack(value: bytes | None, headers: Headers) -> UsualPack | None:
    """Read a pack in the accelerator, which must be in use. Return None if `read_pack` has to read it."""
    known = dict(reversed(headers))
    found = ACCELERATOR.module.PackedEvents.read(value or b"", known.get(STEPS) or b"")
    if found is None:
        return None
    values, distance = found
    if (traces := known.get(TRACES)) is not None and traces.count(b" ") + 1 != len(values):
        return None
    try:
        first = decode_source(known.get(SOURCE) or b"")
    except Rejected:
        return None
    last = Coordinate(first.at.offset + distance, 0)
    return UsualPack(first, last, values) if last.offset < _MAX_OFFSET else None


def _places(first: Coordinate, steps: bytes) -> list[Place] | None:
    """Expand the `fn-steps` header into each event's source position (offset, ordinal), or return None if it is
    malformed.
    """
    if not steps:
        return [first]
    try:
        offsets = accumulate(map(_SHORT.__getitem__, steps.split(b" ")), initial=first.offset)
        return [first, *list(zip(offsets, repeat(0)))[1:]]
    except KeyError:
        if _STEPS.fullmatch(steps) is None:
            return None
    places: list[Place] = [first]
    for step in steps.split(b" "):
        offsets_on, _, ordinal = step.partition(b".")
        places.append((places[-1][0] + int(offsets_on), int(ordinal or 0)))
    return places


def events_in(record: Record) -> int:
    """Return an upper bound on the events in an input record, which is one unless it is a pack (a multi-event
    record).
    """
    if (KIND, PACK) not in record.headers:
        return 1
    steps = next((content for name, content in record.headers if name == STEPS), None)
    return steps.count(b" ") + 2 if steps else 1


def single_records(records: Iterable[Record]) -> Iterator[Record]:
    """Yield the records with each pack expanded into event records, which have the pack's offset and no key.

    A malformed pack is yielded unchanged.
    """
    for record in records:
        if (KIND, PACK) not in record.headers:
            yield record
            continue
        try:
            pack = read_pack(record.value, record.headers)
        except Rejected:
            yield record
            continue
        copied = [pair for pair in record.headers if pair[0] not in (KIND, SOURCE, STEPS, TRACES, ARRIVALS)]
        arrivals = read_arrivals(record.headers, len(pack.values))
        before = pack.first.before
        for number, (place, value) in enumerate(zip(pack.places, pack.values, strict=True)):
            mark = encode_source(pack.first._replace(at=Coordinate(*place), before=before))
            before = Coordinate(*place)
            trace = pack.traces[number] if pack.traces else b""
            headers = [(KIND, EVENT), (SOURCE, mark), *([(TRACE, trace)] if trace else []), *copied]
            headers += [arrivals_header([arrivals[number]])] if arrivals else []
            yield replace(record, key=None, value=value, headers=headers)

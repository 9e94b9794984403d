"""A pack says what its events say one by one."""

from __future__ import annotations

import random
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from finality.core.errors import Rejected
from finality.core.log.accept_input import Home
from finality.core.log.packs import STEPS, TRACES, Pack, encode_pack, read_pack, single_records
from finality.core.quorum.replica import Replica
from finality.core.records import KIND, PACK, SOURCE, Coordinate, Record, SourceMark
from support.histories.drawn import HOME, History, HistoryOptions, build
from support.histories.effort import search_settings

TRACE = b"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def told(history: History, records: list[Record]) -> tuple[list[dict[str, Any]], list[bytes]]:
    """What a fold says, without places and digests, and its state without the header."""
    replica = Replica(history.genesis, 0, Home(*HOME))
    for record in [*history.all[:1], *records]:
        replica.feed(record)
    said = []
    for row in replica.window:
        entry = msgspec.json.decode(row.entry)
        if entry["kind"] != "digest":
            said.append({name: value for name, value in entry.items() if name not in ("position", "amends")})
    items = [item for item in replica.fold.state.items() if item[:2] in (b"s/", b"m/", b"b/", b"c/")]
    return said, sorted(items)


@pytest.mark.parametrize("seed", range(60))
def test_pack_folds_like_its_individual_events(seed: int) -> None:
    rng = random.Random(seed)
    history = build(
        rng, [rng.randrange(2**32) for _ in range(50)], HistoryOptions(plain=seed % 2 == 0, malformed=False)
    )
    document = msgspec.json.decode(history.genesis)
    document["parameters"] |= {"digest_every": 1_000_000, "max_finished": 10**6, "memory": str(10**18)}
    history.genesis = msgspec.json.encode(document, order="sorted")
    alone = list(single_records(history.records))
    assert len(alone) > len(history.records)
    assert not any((KIND, PACK) in record.headers for record in alone)
    assert told(history, history.records) == told(history, alone)


places = st.tuples(st.integers(0, 5), st.integers(0, 3))
lines = st.binary(max_size=8).map(lambda value: value.replace(b"\n", b" "))


@search_settings(200)
@given(
    st.integers(0, 10**17),
    st.lists(st.tuples(places, lines, st.sampled_from((b"", TRACE))), min_size=1, max_size=9),
    st.booleans(),
)
def test_pack_encoding_round_trips(
    offset: int, rows: list[tuple[tuple[int, int], bytes, bytes]], follows: bool
) -> None:
    at = []
    for (step, ordinal), _, _ in rows:
        offset += step
        at.append(Coordinate(offset, ordinal))
    before = Coordinate(3, 1) if follows else None
    first = SourceMark("topic", 7, -1, at[0], before, -1 if follows else 3)
    traces = [trace for _, _, trace in rows]
    pack = Pack(first, at, [value for _, value, _ in rows], traces if any(traces) else ())
    assert read_pack(*encode_pack(pack)) == pack


@pytest.mark.parametrize(
    ("name", "content"),
    [
        (SOURCE, b"topic"),
        (STEPS, b"1 1"),
        (STEPS, b""),
        (STEPS, b"-1"),
        (STEPS, b"1.x"),
        (STEPS, b"9" * 18),
        (TRACES, b"-"),
        (TRACES, b"- - -"),
    ],
)
def test_inconsistent_pack_headers_are_rejected(name: str, content: bytes) -> None:
    mark = SourceMark("topic", 0, 0, Coordinate(10**17, 0), None, 0)
    value, headers = encode_pack(Pack(mark, [mark.at, Coordinate(10**17 + 1, 0)], [b"a", b"b"], ()))
    headers = [pair for pair in headers if pair[0] != name]
    with pytest.raises(Rejected, match="BAD_PACK"):
        read_pack(value, [*headers, (name, content)])

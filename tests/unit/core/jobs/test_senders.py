"""Both folds give an amendment the sender of its own event, and agree on invalid headers."""

import json

import pytest

from finality.core.jobs.fold import Fold
from finality.core.log.arrival_header import ARRIVALS
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.log.packs import Pack, encode_pack
from finality.core.records import PACK, TICK, Coordinate, SourceMark
from finality.verify.refold.state_machine import Folding

NOBODY = [(None, None)] * 2


def pack(count, header):
    values = [b'{"attempt":%d,"job":"a/b/c/d/e","phase":"SUCCEEDED"}' % (number + 1) for number in range(count)]
    mark = SourceMark("t", 0, 0, Coordinate(0, 0), None, 0)
    value, headers = encode_pack(Pack(mark, [(number, 0) for number in range(count)], values))
    return PACK, value, [*headers, (ARRIVALS, header)]


@pytest.mark.parametrize(
    ("header", "expected"),
    [
        (b"2 5 ann\n1 6 topic raw", [("ann", "5000000"), ("topic raw", "6000000")]),
        (b"0 1 x\n3 05 \xff\r", [("\ufffd\r", "5000000")] * 2),
        *((bad, NOBODY) for bad in (None, b"2 5 a", b"4 5 a", b"3 -5 a", b"3 5 a\n", b"3 5 " + b"a" * 257)),
    ],
)
def test_both_folds_agree_on_the_sender_when_a_pack_starts_with_a_duplicate(header, expected):
    genesis = Genesis(1, "1", "00" * 16, Parameters(), 1, "here", (Voters(1, "here", ("r1",)),), FOLD_VERSION)
    first = Fold(genesis)
    second = Folding(json.loads(encode_genesis(genesis)))
    entries = []
    ticks = [(TICK, b'{"at":"%d"}' % (number * 10**12), []) for number in (1, 2)]
    for position, (kind, value, headers) in enumerate([pack(1, b"1 1 eve"), *ticks, pack(3, header)], 2):
        entries = [made.entry for made in first.step(position, kind, None, value, headers)]
        assert entries == second.fold(position, kind, value, headers)
    assert [(row.get("sender"), row.get("arrived")) for row in map(json.loads, entries)] == expected

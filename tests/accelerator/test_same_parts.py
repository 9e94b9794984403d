"""The accelerator reads the wanted members of a document as Python does, and never one that Python rejects."""

from __future__ import annotations

import json
import os
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from accelerator.plain_jobs import python_alone
from accelerator.test_same_fold import damaged
from finality.accelerator import ACCELERATOR
from finality.core.errors import Rejected
from finality.sources import openlineage
from finality.sources.base import SourceSettings
from finality.sources.reading.limits import MAX_DEPTH, MAX_PARTS
from finality.sources.reading.lineage_facets import WANTED
from finality.sources.reading.payload import PartReader, json_object
from support.records.lineage_samples import lineage_samples, wanted_parts

ROUNDS = 2_000 * (int(os.environ.get("FINALITY_EFFORT", "0")) or 1)
SOME = {"a": None, "b": {"a": None}, "c": {"*": None, "b": {}}}
NAMES = st.sampled_from("abcdé*")
SCALARS = st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.text()
VALUES = st.recursive(SCALARS, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(NAMES, inner))
MANY = b",".join(b'"%d":0' % number for number in range(40))
ODD = [
    *rb"0 -0 - 01 -01 1. .5 1.5 +1 1e 1e+ 1E-2 1e999 -0.0 9223372036854775808 NaN -Infinity tru nul True".split(),
    *rb'"\ud83d" "\ude00" "\ud83d\ude00" "\ud83d\u0041" "\u0041\ude00" "\u00e" "\u+0e9" "\x" "\/" "\u0000" "'.split(),
    *rb'[1,] [,1] [1 [} {] {"x"} {"x":} {"x":1,} {1:1} {"x":1,"x":1} {"x":1,"\u0078":1} {"x":{"x":1},"y":1}'.split(),
    *(b"", b"1 2", b"\x0c1", b'"\t"', b'"\x7f"', b'"\xff"', b'"\xed\xa0\x80"', b"9" * 5_000, b'1} {"z":1', b"1}\0"),
    *(b"{%b}" % MANY, b'{%b,"7":0}' % MANY, b'{"x":1,"y":{"z":1},"x":1}', b'1,"a":1,"b":1,"d":1'),
    *(b"[" * levels + b"]" * levels for levels in (MAX_DEPTH - 1, MAX_DEPTH, 100_000)),
    *(b'{"a":' * levels + b"1" + b"}" * levels for levels in (MAX_DEPTH - 1, MAX_DEPTH)),
]


def is_read(value, wanted):
    """Whether the accelerator reads the document. If it does, it must agree with Python, also in types and order."""
    found = ACCELERATOR.module.Parts(wanted, MAX_DEPTH, MAX_PARTS).read(value)
    if found is not None:
        assert repr(found) == repr(wanted_parts(json_object(value), wanted))
    return found is not None


def mapped(value):
    try:
        return openlineage.OpenLineage(SourceSettings()).map(value, ())
    except Rejected as refusal:
        return str(refusal)


@given(st.dictionaries(NAMES, VALUES), st.booleans(), st.sampled_from((None, 1)))
def test_usual_documents_are_read(document, is_ascii, indent):
    text = json.dumps(document, ensure_ascii=is_ascii, indent=indent).replace('"\\u00e9":', '"é":')
    assert is_read(text.encode(), SOME)


@pytest.mark.parametrize("name", [b"a", b"b", b"d"])
def test_odd_values_are_read_alike_or_left_to_python(name):
    assert 5 < sum(is_read(b'{"%b":%b}' % (name, value), SOME) for value in ODD) < len(ODD) / 2


@pytest.mark.parametrize("value", [b"", b"[]", b"1", b'"a"', b"\xef\xbb\xbf{}", b"{}{}"])
def test_anything_but_one_object_is_left_to_python(value):
    assert not is_read(value, SOME)


def test_a_duplicate_key_in_a_facet_that_is_not_read_is_still_rejected():
    assert "DUPLICATE_KEY" in mapped(b'{"run":{"runId":"1","facets":{"other":{"x":1,"x":2}}}}')


def compare(samples, monkeypatch):
    assert all(is_read(value, WANTED) for value in samples)
    rng = Random(1)
    values = [*samples, *(damaged(rng.choice(samples), rng) for _ in range(ROUNDS))]
    assert len(values) / 10 < sum(is_read(value, WANTED) for value in values) < len(values)
    fast = list(map(mapped, values))
    with python_alone():
        monkeypatch.setattr(openlineage, "_PARTS", PartReader(WANTED))
    assert list(map(mapped, values)) == fast


def test_sound_and_damaged_events_give_the_same_events_and_rejections(monkeypatch):
    compare(lineage_samples(), monkeypatch)


@pytest.mark.outside_data
def test_real_events_give_the_same_events_and_rejections(monkeypatch, outside_data):
    compare((outside_data / "openlineage/events.ndjson").read_bytes().splitlines(), monkeypatch)

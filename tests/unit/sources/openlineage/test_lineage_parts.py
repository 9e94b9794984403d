"""The OpenLineage source reads only the members that it declares, and the quick ways to read agree with the others."""

from __future__ import annotations

import json
from random import Random

import pytest

from finality.core.errors import Rejected
from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from finality.sources.reading.limits import MAX_DEPTH
from finality.sources.reading.lineage_facets import WANTED
from finality.sources.reading.payload import json_object
from finality.sources.reading.times import iso
from support.records.lineage_samples import lineage_samples, wanted_parts


def mapped(document):
    try:
        return OpenLineage(SourceSettings())._map(document)
    except Rejected as refusal:
        return str(refusal)


def test_the_wanted_members_give_the_same_events_as_the_whole_record():
    documents = [json.loads(value) for value in lineage_samples()]
    assert sum(wanted_parts(one, WANTED) != one for one in documents) > 20
    for document in documents:
        assert mapped(wanted_parts(document, WANTED)) == mapped(document)


@pytest.mark.parametrize("inner", [b"[]", b"[1]", b"{}"])
@pytest.mark.parametrize("levels", [MAX_DEPTH, MAX_DEPTH + 1, 300])
def test_the_limit_on_depth_is_exact(levels, inner):
    value = b'{"a":[],"b":' + b"[" * (levels - 2) + inner + b"]" * (levels - 2) + b"}"
    if levels <= MAX_DEPTH:
        assert json_object(value)
    else:
        with pytest.raises(Rejected, match="levels"):
            json_object(value)


def test_a_usual_time_is_read_like_its_other_spellings():
    random = Random(1)
    for _ in range(3_000):
        day = f"20{random.randrange(100):02}-{random.randrange(14):02}-{random.randrange(33):02}"
        clock = ":".join(f"{random.randrange(most):02}" for most in (25, 61, 62))
        clock += f".{random.randrange(10**9):09}"[: random.randrange(11)]
        assert iso(f"{day}T{clock}{random.choice(['Z', '+00:00'])}") == iso(f"{day} {clock} UTC")

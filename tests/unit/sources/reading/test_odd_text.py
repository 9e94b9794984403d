"""A text that is none costs an ending only where it stands in an id: whatever the source, whatever the field."""

import json
from itertools import islice

import pytest

from finality.core.errors import Rejected
from finality.core.event import encode_event
from finality.sources.registry import build
from support.records.truth_tables import SETS

SOURCES = build()
IDS = {"", "KEY_NOT_TEXT", "BAD_FIELD", "NO_ID", "NO_START"}  # of an id, or of what a record is


def texts_in(box, path=()):
    """The places of all texts in a document."""
    inner = box.items() if isinstance(box, dict) else enumerate(box[:3]) if isinstance(box, list) else ()
    for name, item in inner:
        if isinstance(item, str):
            yield (*path, name)
        yield from texts_in(item, (*path, name))


def spoiled(document, path):
    """The document with half a surrogate pair at the end of one of its texts."""
    if not path:
        return document + "\ud800"
    copy = dict(document) if isinstance(document, dict) else list(document)
    copy[path[0]] = spoiled(document[path[0]], path[1:])
    return copy


def code_of(source, value, headers):
    """The code of a refusal; "" for a record whose events can be written."""
    try:
        for event in source.map(value, headers).events:
            encode_event(event)
    except Rejected as refusal:
        return refusal.code
    return ""


@pytest.mark.parametrize("recorded", SETS, ids=lambda recorded: recorded.source)
def test_invalid_unicode_rejects_a_record_only_in_an_id(recorded):
    source = SOURCES[recorded.source]
    readings = [
        row for file in recorded.files for row in islice(source.read(file), 0, 300, 60) if row.value[:1] == b"{"
    ]
    for reading in (row for row in readings if len(row.value) < 50_000):
        document = json.loads(reading.value)
        for path in islice(texts_in(document), 100):
            assert code_of(source, json.dumps(spoiled(document, path)).encode(), reading.headers) in IDS, path

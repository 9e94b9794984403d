"""An ending that waited in Kafka for ingest is marked, so that it is not mistaken for imported history."""

from __future__ import annotations

import json
from collections import Counter

import pytest

from finality.core.event import DELAYED
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import Record
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from finality.workers.ingest.delays import Delays
from finality.workers.ingest.map_batch import BatchMapper, Session

NOW = 1_800_000_000_000
MINUTE = 60_000


@pytest.mark.parametrize(
    ("phase", "ended", "stored", "is_marked"),
    [
        ("FAILED", 301, 300, True),
        ("FAILED", 6, 5, False),
        ("FAILED", 400, 300, False),
        ("RUNNING", 301, 300, False),
    ],
    ids=["ingest was down", "no wait", "imported while ingest was down", "no ending"],
)
def test_only_timely_final_event_delayed_in_kafka_is_marked(phase, ended, stored, is_marked):
    event = {"job": "a/s/i/run/1", "at": str((NOW - ended * MINUTE) * 10**6), "phase": phase, "labels": {"team": "x"}}
    place = SourcePartition("ns.raw.canonical", "A" * 22, 0)
    source = Canonical(SourceSettings())
    raw = RawRecord(place, Record(0, 0, None, json.dumps(event).encode(), (), NOW - stored * MINUTE))
    delays = Delays(lambda: NOW * 10**6)
    mapper = BatchMapper(1, lambda *_: source, {}, 1_000_000, Counter(), None, delays)
    (written,) = mapper.map([raw], {place: Session(0)})
    assert json.loads(written.value)["labels"] == {"team": "x"} | ({DELAYED: "true"} if is_marked else {})

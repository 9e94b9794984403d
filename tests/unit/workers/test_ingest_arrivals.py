"""Ingest records when an old event was stored."""

from __future__ import annotations

import json
from collections import Counter

import pytest

from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import HISTORY, Record
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from finality.workers.ingest.map_batch import BatchMapper, Session

NOW = 1_800_000_000 * 10**9
PLACE = SourcePartition("raw", "id", 0)


def ingested(age_s, headers=(), **fields):
    source = with_rules(source_by_name("canonical"), RuleSettings())
    mapper = BatchMapper(1, lambda *_: source, {}, 10**6, Counter())
    value = json.dumps({"job": "a/b/c/d/e", "at": str(NOW - age_s * 10**9), **fields}).encode()
    (out,) = mapper.map([RawRecord(PLACE, Record(0, 7, None, value, headers, NOW // 10**6))], {PLACE: Session(0)})
    return {name: item for name, item in json.loads(out.value).items() if name not in ("at", "job", "precision")}


@pytest.mark.parametrize("claimed", [{}, {"stored": "5"}])
def test_only_the_source_record_decides_the_arrival_time(claimed):
    assert ingested(59, **claimed) == {}
    assert ingested(61, **claimed) == {"stored": str(NOW + 7)}


def test_a_prompt_report_of_a_queued_run_has_an_arrival_time():
    assert ingested(0, phase="RUNNING", created=str(NOW - 61 * 10**9))["stored"] == str(NOW + 7)
    assert "stored" not in ingested(0, phase="RUNNING", created=str(NOW - 59 * 10**9))
    assert "stored" not in ingested(0, phase="SUCCEEDED", created=str(NOW - 61 * 10**9), end=str(NOW))


def test_a_marked_import_has_an_arrival_time_at_any_age():
    assert ingested(0, ((HISTORY, b"true"),)) == {"history": True, "stored": str(NOW + 7)}


def test_an_unreadable_metric_is_kept():
    metrics = {"loss": "-inf", "rows": "1"}
    assert ingested(0, metrics=metrics) == {"metrics": {"loss": "NaN", "rows": "1"}}

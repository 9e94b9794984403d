"""`finality replay --rate` spreads the records over time, however few they are."""

from __future__ import annotations

import json
from collections import Counter
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.site import replay


@pytest.mark.parametrize(
    ("rate", "records", "batches"),
    [
        (0, 2500, {0.0: 2500}),
        (0.5, 3, {0.0: 1, 2.0: 1, 4.0: 1}),
        (150, 100, {0.0: 30, 0.2: 30, 0.4: 30, 0.6: 10}),
        (10_000, 2500, {0.0: 1000, 0.1: 1000, 0.2: 500}),
    ],
)
def test_records_are_sent_at_the_rate(rate, records, batches, tmp_path, monkeypatch):
    slept = []
    sent_at = Counter()
    appender = Mock(append=lambda *_: sent_at.update([round(sum(slept), 3)]), flush=lambda _: 0, poll=list)
    monkeypatch.setattr(replay, "time", SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append))
    monkeypatch.setattr(replay, "KafkaAppender", Mock(return_value=appender))
    monkeypatch.setattr(replay, "describe", Mock(return_value=("id", 2)))
    events = tmp_path / "events.ndjson"
    events.write_text((json.dumps({"job": "acme/canonical/prod/nightly/1", "phase": "RUNNING"}) + "\n") * records)
    *_, sent = replay.send_files(Mock(), "canonical", [events], rate)
    assert sent == records
    assert sent_at == batches
    assert sum(slept) == pytest.approx(max(batches)), "it does not wait after the last record"

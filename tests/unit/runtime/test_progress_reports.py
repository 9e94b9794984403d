"""The projector's last report must name the end offset after the commit marker, or a restart cannot trust it."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from finality.core.names import Names
from finality.kafka.retention.output_progress import Published
from finality.runtime import report_progress
from finality.runtime.report_progress import ProgressReports

NAMES = Names.of("test")


@pytest.mark.parametrize(("questions_until_marker", "end"), [(0, 8), (1, 8), (5, 8), (10**9, -1)])
def test_the_last_report_waits_for_the_commit_marker(monkeypatch, questions_until_marker, end):
    asked = []
    reports = {}

    def end_offsets(settings, topic, partitions, isolation="read_uncommitted", timeout_s=0):
        asked.append(topic)
        if topic != NAMES.topic("deltas") or asked.count(topic) > questions_until_marker:
            return {0: 8}
        return {0: 7 if isolation == "read_uncommitted" else 5}  # The records are there, but the marker is not.

    monkeypatch.setattr(report_progress, "end_offsets", end_offsets)
    monkeypatch.setattr(report_progress, "_MARKER_S", 0.05 if end < 0 else 60)
    monkeypatch.setattr(report_progress, "append_progress", lambda _, rows: reports.update(rows))
    monkeypatch.setattr(report_progress, "KafkaAppender", lambda *_: SimpleNamespace(flush=lambda _: 0))
    marks = {0: dict.fromkeys(("outcomes", "deltas", "commands", "dead-letters"), 3)}
    projector = SimpleNamespace(marks=marks, drained=lambda: True, publish_rest=lambda: True)
    ProgressReports(SimpleNamespace(kafka=None, names=NAMES), projector).drain()
    assert reports[NAMES.topic("deltas"), 0] == Published(3, end)
    assert reports[NAMES.topic("outcomes"), 0] == Published(3, 8)


@pytest.mark.parametrize(("commit_s", "end"), [(4.0, 8), (60.0, -1)])
def test_the_last_report_waits_a_bounded_time_for_a_slow_transaction(monkeypatch, commit_s, end):
    pauses = []
    reports = {}

    def has_committed():
        return sum(pauses) >= commit_s

    monkeypatch.setattr(report_progress, "monotonic", lambda: sum(pauses))
    monkeypatch.setattr(report_progress, "sleep", pauses.append)
    monkeypatch.setattr(report_progress, "end_offsets", lambda *_, **__: {0: 8})
    monkeypatch.setattr(report_progress, "append_progress", lambda _, rows: reports.update(rows))
    monkeypatch.setattr(report_progress, "KafkaAppender", lambda *_: SimpleNamespace(flush=lambda _: 0))
    marks = {0: dict.fromkeys(("outcomes", "deltas", "commands", "dead-letters"), 3)}
    projector = SimpleNamespace(marks=marks, drained=has_committed, publish_rest=has_committed)
    ProgressReports(SimpleNamespace(kafka=None, names=NAMES), projector).drain()
    assert reports[NAMES.topic("deltas"), 0] == Published(3, end)
    assert sum(pauses) < 10

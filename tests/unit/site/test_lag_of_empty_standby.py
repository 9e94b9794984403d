"""The replication lag of an empty standby spans all records of the active site."""

from finality.core.records import Record
from finality.kafka import copy_lag


def test_the_time_span_starts_at_the_first_record(monkeypatch):
    topics = {"active": [Record(0, second, None, b"tick", (), second * 1_000) for second in range(3_601)], "empty": []}
    monkeypatch.setattr(copy_lag, "last_records", lambda site, topic, partition, count, *_: topics[site][-count:])
    monkeypatch.setattr(copy_lag, "read_to_end", lambda site, topic, partition: iter(topics[site]))
    assert copy_lag.copy_lag("active", "empty", ("input", "input"), 0).age_ms == 3_600_000

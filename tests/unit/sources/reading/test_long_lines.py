"""A line beyond the size limits is named with its size, and is not held in memory."""

import gzip
import json
import tracemalloc

import pytest

from finality.core.errors import UsageError
from finality.sources.files import FileRecords
from finality.sources.reading import split_records

LIMIT = 100_000
EVENT = {"job": "default/canonical/prod/run/1", "phase": "SUCCEEDED", "at": 1_700_000_000}


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    monkeypatch.setattr(split_records, "MAX_BYTES", LIMIT)
    monkeypatch.setattr(split_records, "MAX_FILE_BYTES", 300 * LIMIT)


@pytest.mark.parametrize("byte", [b" ", b"x"])
def test_a_huge_line_that_is_no_json_is_named_and_not_kept(tmp_path, byte):
    file = tmp_path / "events.gz"
    file.write_bytes(gzip.compress(byte * (40 << 20), 1))
    tracemalloc.start()
    try:
        with pytest.raises(UsageError, match="its first line has 40 MiB, at most 100,000 bytes a record"):
            list(FileRecords([file]))
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 10 << 20


def test_a_huge_record_that_no_source_recognises_is_named_with_the_limit(tmp_path):
    file = tmp_path / "events.json"
    file.write_text(json.dumps({"text": "x" * 2 * LIMIT}))
    with pytest.raises(UsageError, match="its first record has 200,012 bytes, at most 100,000 bytes a record"):
        list(FileRecords([file]))


def test_the_records_around_a_huge_line_are_read(tmp_path):
    file = tmp_path / "events.json"
    file.write_text("\n".join([json.dumps(EVENT), "x" * 2 * LIMIT, json.dumps(EVENT)]))
    records = FileRecords([file])
    assert len(list(records)) == 2
    assert records.refused == {"TOO_LARGE": 1}


def test_an_array_in_one_line_may_be_longer_than_a_record(tmp_path):
    file = tmp_path / "events.json"
    file.write_text(json.dumps([EVENT] * 3_000))
    assert len(list(FileRecords([file]))) == 3_000

"""Records on which a source once broke a rule, found by changing real ones at random. They are kept for good."""

from __future__ import annotations

import pytest

from finality.sources.registry import source_by_name
from support.records.sourced import assert_valid_mapping

KEPT = {
    "an end of a command whose success nobody knows": (
        "dbt",
        b'{"info":{"name":"CommandCompleted","invocation_id":"i","ts":"2024-12-17T12:54:01.759654Z"},'
        b'"data":{"completed_at":"2024-12-17T12:54:01.759654Z","success":"True"}}',
    ),
    "a node that finished before it started": (
        "dbt",
        b'{"info":{"name":"NodeFinished","invocation_id":"i","ts":"2024-12-13T11:47:28Z"},"data":{"node_info":{"unique_id":'
        b'"seed.a","node_started_at":"2024-12-13T11:47:27","node_finished_at":"1970-01-01T00:00:00Z"},'
        b'"run_result":{"status":"success"}}}',
    ),
}


@pytest.mark.parametrize(("source", "value"), KEPT.values(), ids=KEPT)
def test_fuzz_regression_input_is_rejected_or_maps_to_valid_events(source: str, value: bytes) -> None:
    assert_valid_mapping(source_by_name(source), value)

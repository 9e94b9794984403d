"""A DAG run whose tasks are cleared reports a second start under the same run ID."""

from __future__ import annotations

import json
from itertools import permutations

import pytest

from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.records.reduce_events import reduce_events
from support.records.scheduled_records import airflow_run


def record(kind: str, time: str, start: str) -> bytes:
    dag_run = {"run_after": "2026-05-04T05:00:00Z", "start_date": f"2026-05-04T{start}:00Z"}
    return json.dumps(airflow_run(kind, f"05-04T{time}", "r", dag_run)).encode()


FAILED = [record("START", "05:00", "05:00"), record("FAIL", "05:10", "05:00")]
AGAIN = record("START", "05:20", "05:20")


@pytest.mark.parametrize(
    ("records", "phase", "attempts"),
    [
        (FAILED, "FAILED", 1),
        ([*FAILED, AGAIN], "RUNNING", 2),
        ([*FAILED, AGAIN, record("FAIL", "05:30", "05:20")], "FAILED", 2),
        ([*FAILED, record("COMPLETE", "05:30", "05:20")], "SUCCEEDED", 2),
        ([AGAIN, record("COMPLETE", "05:19", "05:20")], "SUCCEEDED", 1),
    ],
    ids=["once", "running again", "failed again", "start lost", "slow clock"],
)
def test_each_start_is_an_attempt_and_the_latest_counts(records: list[bytes], phase: str, attempts: int) -> None:
    source = OpenLineage(SourceSettings())
    for order in permutations(records):
        (state,) = reduce_events([source.map(value, {}).events[0] for value in order]).values()
        assert (state.phase, state.attempts) == (phase, attempts)


def test_older_fold_versions_get_the_events_that_they_always_got() -> None:
    (event,) = OpenLineage(SourceSettings()).map_before_3(AGAIN, {}).events
    assert (event.attempt, event.revision) == (1, "")

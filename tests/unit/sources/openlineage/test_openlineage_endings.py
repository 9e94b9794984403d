"""A run of OpenLineage ends by its gravest ending, whatever else its producer says of it, and when."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.records.mapped_files import event_orderings
from support.records.reduce_events import State, reduce_events

SOURCE = OpenLineage(SourceSettings())
SPARK = {"integration": "SPARK", "jobType": "SQL_JOB", "processingType": "BATCH"}


def event(kind: str, time: str = "10:00:00Z", job_type: dict[str, str] | None = None, **facets: Any) -> bytes:
    """An event of run r at a time of one day."""
    job = {"namespace": "shop", "name": "load", "facets": {"jobType": job_type or SPARK}}
    run = {"runId": "r", "facets": facets}
    return json.dumps({"eventType": kind, "eventTime": f"2026-06-01T{time}", "run": run, "job": job}).encode()


def told(*records: bytes) -> State:
    """The state of the run, the same in any order."""
    events: list[Event] = [one for record in records for one in SOURCE.map(record, ()).events]
    found = [reduce_events(mixed) for _, mixed in event_orderings(events)]
    assert all(one == found[0] for one in found)
    (state,) = found[0].values()
    return state


@pytest.mark.parametrize("later", ["10:05:00Z", "10:05:00.004Z", "11:00:00Z"])
def test_failed_spark_query_stays_failed_after_complete_event(later: str) -> None:
    state = told(event("START"), event("FAIL", "10:05:00Z"), event("COMPLETE", later))
    assert (state.phase, state.conflict, state.end) == ("FAILED", False, "1780308300000000000")


def test_failure_overrides_abort_and_abort_overrides_success() -> None:
    assert told(event("ABORT"), event("COMPLETE")).phase == "CANCELLED"
    assert told(event("ABORT"), event("COMPLETE"), event("FAIL")).phase == "FAILED"


@pytest.mark.parametrize("kind", ["COMPLETE", "FAIL", "ABORT"])
@pytest.mark.parametrize("time", ["10:00:00.5", "09:00:00Z", "soon"], ids=["no zone", "earlier", "no time"])
def test_an_ending_without_a_certain_time_still_ends_the_run(kind: str, time: str) -> None:
    command = {"integration": "DBT", "jobType": "JOB"}
    state = told(event("START", job_type=command), event("RUNNING", job_type=command), event(kind, time, command))
    assert state.phase == {"COMPLETE": "SUCCEEDED", "FAIL": "FAILED", "ABORT": "CANCELLED"}[kind]


def test_time_without_zone_is_reported_with_remedy() -> None:
    assert SOURCE.map(event("ABORT", "10:00:00.5"), ()).unknown == (
        "eventTime without a zone: name it with --zone, or in the setting zone",
    )
    assert SOURCE.map(event("ABORT", "soon"), ()).unknown == ("eventTime 2026-06-01Tsoon",)


@pytest.mark.parametrize("kind", ["MODEL", "TEST", "SNAPSHOT", "SEED", None], ids=str)
def test_dbt_node_abort_is_skipped_and_other_is_inconclusive(kind: str | None) -> None:
    node = {"integration": "DBT", "processingType": "BATCH"} | ({"jobType": kind} if kind else {})
    assert told(event("START", job_type=node), event("ABORT", job_type=node)).phase == "SKIPPED"
    assert told(event("START", job_type=node), event("OTHER", job_type=node)).phase == "INCONCLUSIVE"


def test_other_event_does_not_end_a_run_that_is_not_a_dbt_node() -> None:
    command = {"integration": "DBT", "jobType": "JOB"}
    for job_type in (SPARK, command):
        assert told(event("START", job_type=job_type), event("OTHER", job_type=job_type)).phase == "RUNNING"


@pytest.mark.parametrize("name", ["parent", "parentRun"])
def test_the_parent_is_known_under_its_old_name_too(name: str) -> None:
    facet = {"run": {"runId": "p"}, "root": {"run": {"runId": "top"}}}
    (one,) = SOURCE.map(event("START", **{name: facet}), ()).events
    assert one.parent.rpartition("/")[2] == "p"
    assert one.root.rpartition("/")[2] == "top"


def test_a_dag_run_of_airflow_that_was_cleared_runs_again_under_its_id() -> None:
    dag = {"integration": "AIRFLOW", "jobType": "DAG"}
    again = [event("FAIL", "10:05:00Z", dag), event("START", "11:00:00Z", dag), event("COMPLETE", "11:05:00Z", dag)]
    assert told(*again).phase == "SUCCEEDED"

"""The recorded events of real Spark, with and without `finality exec`."""

import json

import pytest

from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.records.mapped_files import event_orderings
from support.records.reduce_events import reduce_events
from support.records.spark_recordings import recording

SOURCE = OpenLineage(SourceSettings("acme", "prod"))


def mapped(records):
    events = [event for record in records for event in SOURCE.map(json.dumps(record).encode(), ()).events]
    return [event for event in events if not event.ends_children]


@pytest.mark.parametrize("name", ["plain-error", "plain-four-writes"])
def test_a_failed_query_outranks_its_applications_complete_in_any_order(name):
    events = mapped(recording(name).events)
    for order, mixed in event_orderings(events):
        application = reduce_events(mixed)[events[0].job]
        assert (application.phase, application.conflict) == ("INCONCLUSIVE", False), order
    (failure,) = [event for event in events if event.phase == "FAILED"]
    assert failure.message.startswith("java.lang.RuntimeException: the ledger does not balance\n")


def test_the_application_and_its_queries_are_children_of_the_launcher():
    records, reports = recording("wrapped-caught")
    events = mapped(records)
    assert {event.parent for event in events if event.phase} == {f"acme/script/default/run/nightly@{reports[0]['id']}"}
    assert reduce_events(events)[events[0].job].phase == "SUCCEEDED"


@pytest.mark.parametrize(("old", "new"), [('"finality-exec"', '"airflow"'), ('"name": "nightly"}', '"name": "a/b"}')])
def test_unrelated_root_is_not_treated_as_launcher(old, new):
    records = json.loads(json.dumps(recording("wrapped-error").events).replace(old, new))
    assert {event.parent.split("/")[1] for event in mapped(records) if event.parent} == {"openlineage"}


def test_a_query_of_a_listener_without_applications_does_not_end_its_parent():
    records = json.loads(json.dumps(recording("plain-error").events).replace("SQL_JOB", "JOB"))
    assert len(mapped(records)) == len(records)


@pytest.mark.parametrize(("has_error", "has_root"), [(True, False), (False, True), (False, False)])
def test_a_failure_counts_for_the_application_if_it_has_its_error_or_its_root(has_error, has_root):
    (record,) = [record for record in recording("plain-error").events if record["eventType"] == "FAIL"]
    facets = record["run"]["facets"]
    if not has_error:
        del facets["spark.exception"]
    if not has_root:
        del facets["parent"]["root"]
    assert [event.phase for event in mapped([record])] == ["FAILED"] + ["INCONCLUSIVE"] * (has_error or has_root)

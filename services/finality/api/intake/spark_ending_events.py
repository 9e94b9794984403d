"""Propagates the result of a `finality exec` run to the Spark application that the run launched.

Spark's listener reports a crashed application as complete, and sends nothing for one that was killed. The application's
terminal event is sent to the OpenLineage topic, so that it gets the same key and partition as the listener's events.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec

from finality.api.intake.request_to_records import Sent
from finality.api.intake.script_runs import ScriptReport, script_key
from finality.core.event import Event, encode_event
from finality.core.spark_launcher_ids import LAUNCHER_NAMESPACE, LAUNCHER_PRODUCER, application_uuid, launcher_uuid
from finality.sources.for_tenant import tenant_header

_EVENT_TYPES = {"SUCCEEDED": "COMPLETE", "FAILED": "FAIL", "CANCELLED": "ABORT"}
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def ends_application(report: ScriptReport) -> bool:
    """Whether the report ends a run that launched a Spark application, whose result Spark's listener does not know."""
    return report.has_application and report.phase in _EVENT_TYPES and bool(report.start and report.end)


def application_records(tenant: str, report: ScriptReport) -> Iterator[Sent]:
    """Yield the OpenLineage events that give the launched Spark application the run's result.

    The parent is set in an event dated at the start, so that the parent from Spark's listener takes precedence.
    """
    launcher = {
        "run": {"runId": launcher_uuid(report.id)},
        "job": {"namespace": LAUNCHER_NAMESPACE, "name": report.name},
    }
    ending = {"parent": {"root": launcher}, "errorMessage": {"message": report.message}}
    yield _record(tenant, report, "OTHER", report.start, {"parent": {**launcher, "root": launcher}})
    yield _record(tenant, report, _EVENT_TYPES[report.phase], report.end, ending)


def query_ending(tenant: str, report: ScriptReport) -> Sent:
    """Return the canonical event that ends the Spark queries that the driver left open."""
    event = Event(at=str(report.end), ends_children=True, job=script_key(tenant, report), precision="ns")
    return Sent(event.job.encode(), encode_event(event), (), (tenant,))


def _record(tenant: str, report: ScriptReport, event_type: str, at_ns: int, facets: dict[str, Any]) -> Sent:
    run_id = application_uuid(report.id)
    event = {
        "eventType": event_type,
        "eventTime": _EPOCH + timedelta(microseconds=at_ns // 1_000),
        "producer": LAUNCHER_PRODUCER,
        "run": {"runId": run_id, "facets": facets},
    }
    return Sent(run_id.encode(), msgspec.json.encode(event), (tenant_header("openlineage", tenant),), (tenant,))
